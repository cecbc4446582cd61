#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::server {

/// Decides how long a leader collects proposals before it appends the next batch. Each batch costs
/// every member a sync and several messages, so at high write rates the leader starts a batch only
/// once in two commit latencies. See docs/decisions/0032-batch-pacing.md.
///
/// Lives on: raft thread.
class BatchPace {
 public:
  /// Below this average batch size, a proposal that waited would usually remain alone.
  static constexpr double kLeastEntries = 2;
  /// From this average batch size on, a larger batch would save little.
  static constexpr double kMostEntries = 16;
  static constexpr Duration kLongestInterval = std::chrono::milliseconds(5);

  /// Records a batch that ends at `last`. Returns the time until the next batch may start.
  Duration note_batch(MonoTime now, std::uint64_t entries, raft::Index last) {
    if (!timed_) timed_ = Timed{now, last};
    // After a pause, the earlier batches say nothing about the present rate.
    if (now - last_batch_at_ > 2 * kLongestInterval) mean_entries_ = 1;
    last_batch_at_ = now;
    const double size = std::min(static_cast<double>(entries), 2 * kMostEntries);
    mean_entries_ += (size - mean_entries_) / kWeight;
    if (mean_entries_ < kLeastEntries || mean_entries_ >= kMostEntries) return {};
    return std::min(2 * mean_latency_, kLongestInterval);
  }

  /// Whether a batch is being timed that `committed` covers.
  bool ends_timed_batch(raft::Index committed) const { return timed_ && committed >= timed_->last; }
  /// Records that the timed batch was committed.
  void note_commit(MonoTime now) {
    const Duration latency = std::min(now - timed_->start, kLongestInterval);
    mean_latency_ += (latency - mean_latency_) / kWeight;
    timed_.reset();
  }

 private:
  /// The averages follow about this many batches.
  static constexpr int kWeight = 16;
  struct Timed {
    MonoTime start;
    raft::Index last;
  };

  std::optional<Timed> timed_;
  MonoTime last_batch_at_;
  double mean_entries_ = 1;
  Duration mean_latency_{};
};

}  // namespace truss::server
