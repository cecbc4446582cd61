#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/server/requester.h"

namespace truss::server {

/// Returns 0 for a cost below 0.25 ms, 1 below 2 ms, 2 below 16 ms, and otherwise 3.
constexpr int cost_class(Duration cost) {
  using std::chrono::microseconds;
  return cost < microseconds(250)      ? 0
         : cost < microseconds(2'000)  ? 1
         : cost < microseconds(16'000) ? 2
                                       : 3;
}

/// Identifies the requests of one client on one connection that have a similar cost. They start in
/// the order of their arrival, while other flows may pass them.
enum class FlowId : std::uint64_t {};

inline constexpr int kCostClasses = 4;

constexpr FlowId flow_of(std::uint64_t client, std::uint64_t connection, int cost_class) {
  constexpr std::uint64_t kMixer = 0x9e3779b97f4a7c15;
  return FlowId{(client * kMixer + connection) * kMixer + static_cast<std::uint64_t>(cost_class)};
}
inline FlowId flow_of(const Requester& requester, Duration cost) {
  return flow_of(requester.client, requester.connection, cost_class(cost));
}

struct AdmissionStats {
  std::uint64_t queued = 0;     ///< requests that are waiting now
  std::uint64_t throttled = 0;  ///< requests that started after a wait
  std::uint64_t rejected = 0;   ///< requests that found their queue full
  Duration throttled_time{0};

  AdmissionStats& operator+=(const AdmissionStats& other) {
    queued += other.queued;
    throttled += other.throttled;
    rejected += other.rejected;
    throttled_time += other.throttled_time;
    return *this;
  }
};

/// Shares one resource among clients by cost, which is the time that a request is expected to take.
///
/// Requests start until their costs fill a budget. Further requests wait, and then start in fair
/// order: clients get equal shares, and so do the flows of each client. A flow that stays within
/// its share of the budget never waits, and the first request in fair order cannot be passed
/// forever. See docs/decisions/0033-fair-admission.md.
///
/// Thread: any. No callback runs under a lock.
class AdmissionQueue {
 public:
  /// A request is rejected if all waiting requests together exceed this size, and those of its own
  /// flow exceed that flow's share of it.
  static constexpr std::size_t kMaxWaitingBytes = 512 << 20;
  /// The memory that a waiting call holds besides its request.
  static constexpr std::size_t kBytesPerCall = 2 << 10;

  /// The part of the budget that a started request holds. It must not outlive the queue.
  class Ticket {
   public:
    Ticket() = default;
    Ticket(Ticket&& other) noexcept
        : queue_(std::exchange(other.queue_, nullptr)), hold_(other.hold_) {}
    Ticket& operator=(Ticket&&) = delete;
    ~Ticket() { finish(); }

    /// Releases the budget, which may start other requests on this thread. If the request `took`
    /// longer than its cost, its flow's waiting requests pay the difference. Idempotent.
    void finish(Duration took = {}) {
      if (queue_ != nullptr) std::exchange(queue_, nullptr)->release(hold_, took);
    }

   private:
    friend class AdmissionQueue;
    struct Hold {
      FlowId flow{};
      Duration cost{0};
      std::uint32_t generation = 0;  ///< see forget_running()
      bool in_turn =
          false;  ///< false if it skipped the queue because its flow was within its share
    };
    Ticket(AdmissionQueue& queue, Hold hold) : queue_(&queue), hold_(hold) {}

    AdmissionQueue* queue_ = nullptr;
    Hold hold_;
  };
  /// Runs once. Errors: too_many_requests, abandoned, timeout, stopped.
  using Start = absl::AnyInvocable<void(Result<Ticket>)>;

  struct Load {
    Duration running{0};  ///< the costs of the started requests
    bool has_waiting = false;
  };

  /// If `max_running` is given, it also limits the number of started requests, and even a flow that
  /// is within its share of the budget waits for its turn.
  AdmissionQueue(Clock& clock, Duration budget,
                 std::optional<std::size_t> max_running = std::nullopt);
  ~AdmissionQueue();

  /// Calls `start` now and returns true, or calls it when it is the request's turn. `bytes` is the
  /// size of the request.
  template <class Callback>
  bool admit(const Requester& requester, Duration cost, std::size_t bytes, Callback&& start) {
    const auto hold = try_start(requester, cost);
    if (hold) {
      start(Ticket(*this, *hold));
    } else {
      enqueue(requester, cost, bytes, std::forward<Callback>(start));
    }
    return hold.has_value();
  }

  void set_budget(Duration budget);
  /// No request of a paused flow starts.
  void set_paused(std::uint64_t client, FlowId flow, bool paused);
  /// Fails the requests that have waited for longer than `timeout`.
  void expire(Duration timeout);
  /// Takes the budget back from the started requests, for when they may never finish.
  void forget_running();
  /// Fails the waiting requests and all later ones.
  void stop();

  Load load() const;
  AdmissionStats stats() const;

 private:
  struct State;

  std::optional<Ticket::Hold> try_start(const Requester& requester, Duration cost);
  void enqueue(const Requester& requester, Duration cost, std::size_t bytes, Start start);
  void release(const Ticket::Hold& hold, Duration took);
  template <class Lock>
  void start_waiting(Lock& lock);

  Clock& clock_;
  const std::unique_ptr<State> state_;
};

}  // namespace truss::server
