#include "space/quota_policy.h"

#include <algorithm>

/// During a NOSPACE alarm, --auto-disarm compacts the history until the file can shrink below
/// disarm_bytes(), which is three quarters of the quota. The alarm is then cleared (disarmed).
namespace truss::server {
namespace {

/// Returns the most data with which shrinking in place ends the alarm. It leaves a sixteenth of the
/// file free.
std::uint64_t shrinkable_bytes(std::uint64_t quota_bytes) {
  return disarm_bytes(quota_bytes) / 16 * 15;
}

bool is_responsible(const QuotaState& state) {
  return state.own_alarm || (state.is_leader && state.any_alarm);
}

bool is_too_large(const QuotaState& state) {
  return state.file_bytes >= disarm_bytes(state.quota_bytes) &&
         state.in_use_bytes > shrinkable_bytes(state.quota_bytes);
}

Duration required_wait(const QuotaState& state) {
  return (state.watchers_are_current ? kMinWatcherWait : kMaxWatcherWait) +
         (state.is_leader ? Duration{} : kFollowerDelay);
}

}  // namespace

/// Space that the records do not explain counts as live data. It holds leases, or it is unused
/// space that a compaction is not certain to free.
QuotaCompaction plan_quota_compaction(std::uint64_t quota_bytes, std::uint64_t in_use_bytes,
                                      const mvcc::HistorySizes& history) {
  std::uint64_t history_bytes = 0;
  for (const auto& step : history.steps) history_bytes += step.bytes;
  // Records of different sizes can share pages better than the estimate assumes.
  const std::uint64_t estimate = std::max(history.live_bytes + history_bytes, in_use_bytes);
  const auto in_use_without = [&](std::uint64_t removed) {
    if (estimate == in_use_bytes) return in_use_bytes - removed;
    const double kept = static_cast<double>(estimate - removed) / static_cast<double>(estimate);
    return static_cast<std::uint64_t>(kept * static_cast<double>(in_use_bytes));
  };
  QuotaCompaction plan{0, in_use_without(history_bytes)};
  if (plan.live_bytes >= disarm_bytes(quota_bytes)) return plan;
  // Aim at half of the quota. If the live data is large, keep half of the history that would fit.
  const std::uint64_t target =
      std::max(quota_bytes / 2, (plan.live_bytes + shrinkable_bytes(quota_bytes)) / 2);
  std::uint64_t removed = 0;
  for (const auto& step : history.steps) {
    if (step.bytes == 0) continue;
    plan.revision = step.revision;
    removed += step.bytes;
    if (in_use_without(removed) <= target) break;
  }
  return plan;
}

QuotaStep next_quota_step(const QuotaState& state) {
  if (!is_responsible(state) || !is_too_large(state)) return QuotaStep::kNothing;
  if (!state.auto_defrag) return QuotaStep::kReportNoDefrag;
  if (state.is_busy) return QuotaStep::kWaitForStore;
  // Only Kubernetes' history is compacted. Its clients expect compactions, but its API server
  // cannot compact during the alarm, because it first writes a key.
  if (!state.is_kubernetes) return QuotaStep::kReportOtherStore;
  if (!state.plan) return QuotaStep::kMeasure;
  // Fuller pages may make it unnecessary to remove the whole history.
  const bool keeps_no_history = state.plan->live_bytes > shrinkable_bytes(state.quota_bytes);
  if (!state.defragmented && (state.plan->revision == 0 || keeps_no_history)) {
    return QuotaStep::kDefragment;
  }
  if (state.plan->revision == 0) return QuotaStep::kReportLiveData;
  if (keeps_no_history && !state.has_room_for_copy) return QuotaStep::kReportNoRoom;
  if (state.waited < required_wait(state)) return QuotaStep::kWaitForWatchers;
  return state.peers_disarm ? QuotaStep::kCompact : QuotaStep::kReportPeerAlarm;
}

bool needs_shrinking(const QuotaState& state) {
  if (!state.auto_defrag) return false;
  const bool is_worthwhile = state.in_use_bytes + state.file_bytes / 16 <= state.file_bytes;
  if (!state.any_alarm) return state.file_bytes >= state.quota_bytes && is_worthwhile;
  if (state.file_bytes < disarm_bytes(state.quota_bytes)) return false;
  // A defragmentation before the compaction of Kubernetes' history would only delay it.
  return state.in_use_bytes < disarm_bytes(state.quota_bytes) ||
         (is_worthwhile && !state.is_kubernetes);
}

}  // namespace truss::server
