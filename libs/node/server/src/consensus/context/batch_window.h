#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides how long proposals wait for the previous batch, so that they share their messages and
/// syncs. See docs/decisions/0030-run-to-completion.md.
///
/// While entries are uncommitted:
/// - On every member, proposals do not wake the raft loop while the WAL syncs. An iteration that
///   runs for another reason takes them.
/// - A leader keeps a small batch back even then, for up to twice the time of its own sync and at
///   most kMaxWait. The wait thus does not grow with the distance to the peers.
///
/// While the log is committed, nothing waits, unless the recent load favors_pacing(). A leader then
/// starts a small batch only every kPacingInterval.
///
/// RaftMailbox guards this object with its lock.
class BatchWindow {
 public:
  static constexpr Duration kMaxWait = std::chrono::milliseconds(4);
  static constexpr Duration kPacingInterval = std::chrono::milliseconds(5);
  /// A batch of this size would gain little from more proposals.
  static constexpr std::size_t kEnoughProposals = 32;
  static constexpr std::size_t kEnoughBytes = 256 << 10;

  /// The batches that a leader has started in a short time.
  struct Load {
    Duration time{};
    std::uint64_t entries = 0;
    std::uint64_t batches = 0;
    /// The uncommitted entries at the start of each batch, including the batch's own.
    std::uint64_t sum_in_flight = 0;
    std::uint64_t max_in_flight = 0;
    std::uint64_t earlier_max = 0;  ///< the decaying maximum of the previous samples
  };

  /// Whether pacing would save many syncs without lowering the throughput.
  ///
  /// Pacing slows down clients that wait for each response. Such clients never have more entries in
  /// flight than there are clients, and usually have about half as many. Independent requests
  /// arrive in bursts instead, so their maximum is far above their average.
  static bool favors_pacing(const Load& load) {
    const std::uint64_t burst = std::max(load.max_in_flight, load.earlier_max);
    return is_heavy(load) && load.max_in_flight >= kMinBurst &&
           5 * load.sum_in_flight < 2 * burst * load.batches;
  }

  /// Whether a load that is being paced still favors that. Pacing raises the average: it puts
  /// nearly all waiting clients into each batch, and independent requests fill about half of the
  /// largest.
  static bool favors_further_pacing(const Load& load) {
    return is_heavy(load) && load.max_in_flight >= kMinBurst &&
           3 * load.sum_in_flight < 2 * load.max_in_flight * load.batches;
  }

  /// Records that an append was passed to the WAL. `replicated` is the number of its entries that
  /// this member, as the leader, also sends to others. `in_flight` counts all uncommitted entries.
  void record_append(MonoTime now, std::size_t replicated, std::uint64_t in_flight) {
    ++unsynced_appends_;
    if (replicated == 0) return;
    began_ = now;
    ends_ = now + kMaxWait;
    load_.time = now - load_since_;
    if (load_.time >= kSampleTime) end_sample(now);
    load_.entries += replicated;
    ++load_.batches;
    load_.sum_in_flight += in_flight;
    load_.max_in_flight = std::max(load_.max_in_flight, in_flight);
  }
  void record_synced(int appends, MonoTime now) {
    unsynced_appends_ -= appends;
    if (unsynced_appends_ == 0) ends_ = std::min(ends_, now + (now - began_));
  }
  void record_uncommitted(bool uncommitted) { has_uncommitted_ = uncommitted; }

  /// Whether a new proposal must not wake the raft loop. The end of the sync wakes it instead.
  bool awaits_sync() const { return has_uncommitted_ && unsynced_appends_ > 0; }
  /// Whether an iteration must leave a batch of this size in the mailbox. That ends at ends().
  bool holds(const Clock& clock, std::size_t proposals, std::size_t bytes) const {
    return (pacing_ || has_uncommitted_) && proposals < kEnoughProposals && bytes < kEnoughBytes &&
           clock.now() < ends();
  }
  MonoTime ends() const { return pacing_ ? began_ + kPacingInterval : ends_; }

 private:
  /// In entries per second. Below this range, few entries would share a batch. Above it, the
  /// throughput matters more than the syncs.
  static constexpr double kMinPacedRate = 500;
  static constexpr double kMaxPacedRate = 3000;
  static constexpr std::uint64_t kMinBurst = 5;
  static constexpr Duration kSampleTime = std::chrono::milliseconds(200);
  /// Some waiting clients are recognized only while they are paced, so the next attempt waits.
  static constexpr Duration kPauseAfterPacing = std::chrono::seconds(8);

  /// Clients that wait, but spend most of their time elsewhere, look independent. They are
  /// recognized if the rate falls below this share in the first kTrialTime of pacing.
  static constexpr double kMinTrialShare = 0.85;
  static constexpr Duration kTrialTime = 3 * kSampleTime;
  /// Waiting clients can join a paced load or replace it. Pacing therefore ends after this time, or
  /// when the rate rises by this factor, and starts again only with a new trial.
  static constexpr Duration kMaxPacingTime = std::chrono::seconds(4);
  static constexpr double kMaxRise = 1.3;

  static double rate_of(const Load& load) {
    return static_cast<double>(load.entries) / std::chrono::duration<double>(load.time).count();
  }
  static bool is_heavy(const Load& load) {
    return rate_of(load) >= kMinPacedRate && rate_of(load) <= kMaxPacedRate;
  }

  /// Pacing starts when two samples in a row favor it. An idle time ends both pacing and its pause,
  /// because other clients may follow.
  void end_sample(MonoTime now) {
    load_since_ = now;
    if (load_.time > 4 * kSampleTime) {
      load_ = {};
      pacing_ = favored_ = false;
      paused_until_ = {};
    } else {
      pacing_ ? judge_paced_sample(now) : judge_unpaced_sample(now);
      load_ = {.earlier_max = std::max(load_.max_in_flight, load_.earlier_max * 15 / 16)};
    }
  }

  void judge_unpaced_sample(MonoTime now) {
    const bool favored = favors_pacing(load_) && now >= paused_until_;
    pacing_ = std::exchange(favored_, favored) && favored;
    unpaced_rate_ = pacing_ ? (unpaced_rate_ + rate_of(load_)) / 2 : rate_of(load_);
    paced_ = {};
  }

  void judge_paced_sample(MonoTime now) {
    const bool on_trial = paced_.time < kTrialTime;
    paced_ = {.time = paced_.time + load_.time, .entries = paced_.entries + load_.entries};
    const bool slowed =
        on_trial && paced_.time >= kTrialTime && rate_of(paced_) < kMinTrialShare * unpaced_rate_;
    const bool favored = favors_further_pacing(load_);
    const bool harmful = !(std::exchange(favored_, favored) || favored) || slowed;
    if (harmful && (on_trial || is_heavy(load_))) paused_until_ = now + kPauseAfterPacing;
    if (harmful || paced_.time >= kMaxPacingTime || rate_of(load_) > kMaxRise * unpaced_rate_)
      pacing_ = favored_ = false;
  }

  int unsynced_appends_ = 0;
  bool has_uncommitted_ = false;
  MonoTime began_;
  MonoTime ends_;

  Load load_;
  MonoTime load_since_;
  MonoTime paused_until_;
  double unpaced_rate_ = 0;  ///< of the two samples that started the pacing
  Load paced_;               ///< since the pacing started
  bool favored_ = false;     ///< by the previous sample
  bool pacing_ = false;
};

}  // namespace truss::server
