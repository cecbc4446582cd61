#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "admission/census.h"
#include "admission/write_budget.h"
#include "members/this_member.h"
#include "truss/server/admission_queue.h"

namespace truss::server {

/// The topic under which a member asks its peers for their lightest clients.
inline constexpr const char* kLightClientsTopic = "light-clients";

/// Limits the client writes between proposal and apply, so that a light client finds the log short.
///
/// The limit costs a heavy client about half of its throughput. It is therefore lifted while no
/// member serves a light client. A member that has a heavy writer asks its peers about that, and
/// keeps the limit until all have responded.
///
/// Thread: any.
class WriteAdmission {
 public:
  /// The right of one write to be in flight.
  class Permit {
   public:
    /// Ends the write. Only the latency of a successful one says something about the log.
    void finish(bool succeeded);

   private:
    friend class WriteAdmission;
    struct Timing {
      MonoTime start;
      Duration cost;
      AdmissionQueue::Load load;
    };
    Permit(WriteAdmission& admission, AdmissionQueue::Ticket ticket, std::optional<Timing> timing)
        : admission_(admission), ticket_(std::move(ticket)), timing_(timing) {}

    WriteAdmission& admission_;
    AdmissionQueue::Ticket ticket_;
    std::optional<Timing> timing_;
  };

  /// `executor` runs the periodic check, and must stop before this object is destroyed.
  WriteAdmission(ThisMember& member, Executor& executor);

  /// Calls `start(Result<Permit>)` when an entry of `bytes` may be proposed.
  /// Errors: those of AdmissionQueue::Start.
  template <class Start>
  void admit(const Requester& requester, std::size_t bytes, MonoTime now, Start start) {
    const Duration cost = write_cost(bytes) + requester.work;
    note(requester, cost, now);
    const bool started = queue_.admit(
        requester, cost, bytes,
        [this, cost, now, start = std::move(start)](Result<AdmissionQueue::Ticket> ticket) mutable {
          if (!ticket) return start(Result<Permit>(Unexpected(std::move(ticket).error())));
          start(Result<Permit>(Permit(*this, *std::move(ticket), try_timing(cost, now))));
        });
    if (!started) begin_checks();
  }
  /// Records a linearizable read, which also waits for the writes in flight.
  void note_read(const Requester& requester);

  /// Returns the response to kLightClientsTopic.
  std::string report_lightest() const;
  AdmissionStats stats() const { return queue_.stats(); }

  /// Returns the time that replicating and applying an entry takes, apart from fixed latencies.
  static constexpr Duration write_cost(std::size_t bytes) {
    return std::chrono::microseconds(25) + std::chrono::nanoseconds(15 * bytes);
  }

 private:
  /// The weights of the lightest client and the lightest flow of a member.
  struct Lightest {
    Duration client = Duration::max();
    Duration flow = Duration::max();
  };
  struct Peer {
    bool asked = false;
    Lightest lightest{Duration{}, Duration{}};  ///< until it responds, assume the worst
  };

  void note(const Requester& requester, Duration cost, MonoTime now);
  std::optional<Permit::Timing> try_timing(Duration cost, MonoTime arrival);
  void observe(const WriteBudget::Sample& sample);
  void update_budget();
  void begin_checks();

  // These run on the executor.
  void check();
  void ask_peers();
  void take_response(raft::NodeId peer, const Result<std::string>& response);
  /// Whether one of the accounts in `others` or of this member is light beside its heaviest.
  bool has_light_clients(const Lightest& others) const;
  void decide();

  ThisMember& member_;
  Executor& executor_;
  AdmissionQueue queue_;
  /// One write at a time is timed. Another may be from this time on, in nanoseconds.
  std::atomic<Duration::rep> next_timing_{0};
  std::atomic<bool> checking_{false};

  std::map<raft::NodeId, Peer> peers_;
  std::uint64_t throttled_before_ = 0;
  MonoTime moved_at_{};  ///< when the queue last started a write or was empty
  MonoTime busy_at_{};   ///< when more than the shared budget was last wanted

  mutable std::mutex mutex_;  // guards all below
  Census clients_;
  Census flows_;
  WriteBudget budget_;
  bool alone_ = false;
};

}  // namespace truss::server
