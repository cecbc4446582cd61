#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/executor.h"
#include "truss/replica/node.h"

namespace truss::replica {

/// The waiting calls of one kind. Whoever removes a call from this table gives it its result, so
/// each call gets exactly one. Deadlines and errors run on the `callbacks` executor, which waits
/// neither for the disk nor for the state machine. Thread: any.
class Calls {
 public:
  static constexpr std::size_t kMaxCalls = 65536;
  static constexpr std::size_t kMaxBytes = 32 << 20;

  enum class Stage : std::uint8_t {
    kQueued,    ///< raft has not seen the call
    kSent,      ///< the call depends on the current leader
    kAccepted,  ///< the call no longer depends on the leader
  };
  enum class Effects : bool { kNone, kPossible };
  using Number = std::uint64_t;
  struct Taken {
    std::vector<Number> numbers;
    std::vector<SharedBytes> requests;
  };

  /// `name` is that of one call, for messages. Stop `callbacks` before destroying the table.
  Calls(Executor& callbacks, Clock& clock, std::string name, Effects effects)
      : callbacks_(callbacks), clock_(clock), name_(std::move(name)), effects_(effects) {}

  Number next_number() { return ++numbers_; }
  void add(Number number, SharedBytes request, Duration timeout, Done<std::string> done);
  /// Fails a call that never enters the table.
  void refuse(Done<std::string> done, Error why);

  bool has_queued() const;
  bool contains(Number number) const;
  /// Returns the oldest queued calls, up to the first that exceeds `max_bytes`, and marks them as
  /// sent.
  Taken take(std::size_t max_bytes);
  void mark(std::span<const Number> numbers, Stage stage);

  /// Removes a call, and returns its callback for the caller to run. That is null if the call has
  /// already ended.
  Done<std::string> claim(Number number);
  /// Ends a call on the `callbacks` executor.
  void finish(Number number, Result<std::string> result);
  /// Fails the calls that depend on a lost leader.
  void fail_sent();
  /// Fails all calls, now and in the future.
  void close(const std::string& reason);
  /// Makes refuse() run its callback directly. Call it before stopping `callbacks`.
  void detach();

 private:
  struct Call {
    SharedBytes request;
    MonoTime deadline;
    Done<std::string> done;
    Stage stage = Stage::kQueued;
  };
  using Table = std::map<Number, Call>;

  // These methods require `mutex_`.
  Done<std::string> erase(Table::iterator call);
  void fail_where(const std::function<std::optional<Error>(const Call&)>& error_of);
  void arm(MonoTime deadline);
  Error interruption(Stage stage, Code unknown, const std::string& reason) const;

  void expire();

  Executor& callbacks_;
  Clock& clock_;
  const std::string name_;
  const Effects effects_;
  std::atomic<Number> numbers_{0};
  std::atomic<std::size_t> undelivered_{0};  ///< the results that wait for `callbacks_`
  mutable std::mutex mutex_;                 ///< guards the members below
  Table calls_;
  std::size_t bytes_ = 0;
  std::size_t queued_ = 0;
  Number first_queued_ = 0;  ///< no queued call has a lower number
  TimerId timer_ = TimerId::kNone;
  MonoTime timer_at_ = MonoTime::max();
  std::optional<std::string> closed_;
  bool detached_ = false;
};

}  // namespace truss::replica
