#include "drive.h"

#include <atomic>
#include <chrono>
#include <memory>

namespace truss::peertool {
namespace {

using std::chrono::milliseconds;

constexpr auto kTick = milliseconds(200);

/// Waits for the future, calling `tick` meanwhile. False if that wanted to stop.
template <class T>
bool wait_ticking(Rig& rig, std::future<T>& future, Duration expected, const Tick& tick) {
  const MonoTime start = rig.clock().now();
  while (future.wait_for(kTick) != std::future_status::ready) {
    const double done = std::chrono::duration<double>(rig.clock().now() - start) /
                        std::chrono::duration<double>(expected);
    if (tick && !tick(std::min(done, 1.0))) return false;
  }
  return true;
}

}  // namespace

void on_executor(Executor& executor, const std::function<void()>& body) {
  std::promise<void> done;
  auto future = done.get_future();
  executor.post([&body, promise = std::move(done)]() mutable {
    body();
    promise.set_value();
  });
  await(executor, std::move(future));
}

void pause(Executor& executor, Clock& clock, Duration length) {
  std::promise<bool> over;
  auto future = over.get_future();
  executor.post_at(clock.now() + length, [&over] { over.set_value(true); });
  await(executor, std::move(future));
}

std::string channel_name(Channel channel) {
  switch (channel) {
    case Channel::kMessage:
      return "message";
    case Channel::kMsgApp:
      return "msgapp";
    case Channel::kPipeline:
      return "pipeline";
    case Channel::kSnapshot:
      break;
  }
  return "snapshot";
}

namespace {

/// The open loops of one call, on the rig's thread.
struct OpenRun {
  std::vector<std::shared_ptr<measure::OpenLoop>> loops;
  std::vector<std::uint64_t> lines;
  std::size_t running = 0;
  std::promise<void> ended;
};

void add_loop(Rig& rig, const std::shared_ptr<OpenRun>& run, Stream stream) {
  const std::size_t at = run->loops.size();
  std::weak_ptr<OpenRun> weak = run;
  const std::uint64_t line = rig.open_line([weak, at](std::uint64_t index, MonoTime when) {
    if (const auto self = weak.lock()) self->loops[at]->finish(index, when);
  });
  run->lines.push_back(line);
  run->loops.push_back(std::make_shared<measure::OpenLoop>(
      rig.executor(), rig.clock(), stream.spec,
      [&rig, weak, at, line, channel = stream.channel,
       size = std::move(stream.size)](std::uint64_t index) {
        const std::size_t bytes = size ? size(index) : 0;
        if (const auto self = weak.lock())
          self->loops[at]->set_size(index, static_cast<std::uint32_t>(bytes));
        rig.send(channel, line, index, bytes);
      },
      [weak] {
        const auto self = weak.lock();
        if (self && --self->running == 0) self->ended.set_value();
      }));
}

}  // namespace

std::vector<measure::OpenLoopResult> drive_open(Rig& rig, std::vector<Stream> streams,
                                                const Tick& tick) {
  const auto run = std::make_shared<OpenRun>();
  run->running = streams.size();
  Duration expected{};
  for (Stream& stream : streams) {
    expected = std::max(expected, stream.spec.warm_up + stream.spec.duration);
    add_loop(rig, run, std::move(stream));
  }
  auto ended = run->ended.get_future();
  for (const auto& loop : run->loops) loop->begin();
  wait_ticking(rig, ended, expected, tick);
  return on_rig(rig, [&] {
    std::vector<measure::OpenLoopResult> results;
    for (const auto& loop : run->loops) {
      loop->cancel();
      results.push_back(loop->result());
    }
    for (const std::uint64_t line : run->lines) rig.close_line(line);
    return results;
  });
}

ChannelWaits waits_of(Rig& rig, Channel channel) {
  return on_rig(rig, [&] { return rig.waits(channel); });
}

void poll_rig(Rig& rig, const std::function<bool()>& done, const std::function<bool()>& go_on) {
  while (!on_rig(rig, done) && go_on()) pause(rig.executor(), rig.clock(), milliseconds(10));
}

Unexpected nothing_arrived(const Rig& rig, Channel channel) {
  return fail(Code::kUnavailable, rig.subject() + ": nothing arrived on the " +
                                      channel_name(channel) + " channel for 25 s");
}

void set_rate_interval(const Clock& clock, MonoTime from, double seconds, ChannelReport& row) {
  const auto wall = clock.wall() - (clock.now() - from);
  row.rate_from_unix_us =
      static_cast<std::uint64_t>(wall.time_since_epoch() / std::chrono::microseconds(1));
  row.rate_seconds = seconds;
}

void set_open_loop(Rig& rig, Channel channel, const measure::OpenLoopResult& result,
                   ChannelReport& row) {
  const ChannelWaits waits = waits_of(rig, channel);
  row.queue_wait = figures(waits.queue_wait);
  row.head_of_line = figures(waits.head_of_line);
  row.generator_lag = figures(result.lag);
  row.latency = figures(result.latency());
  row.sent = result.started;
  row.answered = result.answered;
  row.unfinished += result.unfinished;
  row.messages_per_second = result.per_second();
  row.mb_per_second = row.messages_per_second * static_cast<double>(row.message_bytes) / 1e6;
}

TransferResult drive_snapshots(Rig& rig, std::uint64_t bytes, std::size_t count, const Tick& tick) {
  TransferResult out;
  for (std::size_t i = 0; i < count; ++i) {
    auto done = std::make_shared<std::promise<bool>>();
    auto future = done->get_future();
    const MonoTime start = rig.clock().now();
    rig.executor().post([&rig, bytes, done] {
      rig.send_snapshot(bytes, [done](bool delivered) { done->set_value(delivered); });
    });
    const auto tell = [&](double) {
      return !tick || tick(static_cast<double>(i) / static_cast<double>(count));
    };
    if (!wait_ticking(rig, future, std::chrono::hours(1), tell)) break;
    if (future.get()) {
      out.took.push_back(rig.clock().now() - start);
      out.from.push_back(start);
    } else {
      ++out.failed;
    }
  }
  return out;
}

}  // namespace truss::peertool
