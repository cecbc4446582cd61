#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "truss/common/await.h"
#include "truss/measure/open_loop.h"
#include "truss/peertool/channels.h"
#include "truss/peertool/rig.h"

/// Ways to drive a rig; each blocks until it is over. *Thread:* any but the rig's.
namespace truss::peertool {

/// Runs `body` on the rig's thread and returns what it returns.
template <class Body>
auto on_rig(Rig& rig, Body body) {
  std::promise<decltype(body())> promise;
  auto future = promise.get_future();
  rig.executor().post([&promise, &body] { promise.set_value(body()); });
  return await(rig.executor(), std::move(future));
}

/// Runs `body` on the executor, and waits for it.
void on_executor(Executor& executor, const std::function<void()>& body);

inline double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

/// Waits, by a timer of the executor.
void pause(Executor& executor, Clock& clock, Duration length);

/// `message`, `msgapp`, `pipeline`, `snapshot`.
std::string channel_name(Channel channel);

/// One open loop on one channel.
struct Stream {
  Channel channel = Channel::kMessage;
  measure::OpenLoopSpec spec;
  /// Payload bytes of message `index`.
  std::function<std::size_t(std::uint64_t index)> size;
};
/// All at once; results in the order given. Stopped early, they hold what came until then.
std::vector<measure::OpenLoopResult> drive_open(Rig& rig, std::vector<Stream> streams,
                                                const Tick& tick);

/// Rig::waits() from another thread.
ChannelWaits waits_of(Rig& rig, Channel channel);

/// Evaluates `done` on the rig's thread until it returns true, or until `go_on` returns false.
void poll_rig(Rig& rig, const std::function<bool()>& done, const std::function<bool()>& go_on);

/// Returns the error for a channel that has stalled.
Unexpected nothing_arrived(const Rig& rig, Channel channel);

/// Records when the row's rate was measured.
void set_rate_interval(const Clock& clock, MonoTime from, double seconds, ChannelReport& row);
/// Fills in the results of an open loop, including the queue waits since Rig::reset_waits(). The
/// row's `message_bytes` must be set.
void set_open_loop(Rig& rig, Channel channel, const measure::OpenLoopResult& result,
                   ChannelReport& row);

struct TransferResult {
  std::vector<Duration> took;  ///< of each, from the call to the answer
  std::vector<MonoTime> from;  ///< the start of each transfer in `took`
  std::uint64_t failed = 0;
};
/// `count` snapshots one after the other.
TransferResult drive_snapshots(Rig& rig, std::uint64_t bytes, std::size_t count, const Tick& tick);

}  // namespace truss::peertool
