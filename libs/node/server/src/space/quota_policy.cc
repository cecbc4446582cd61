#include "space/quota_policy.h"

#include <algorithm>

/// During a NOSPACE alarm, --auto-disarm compacts the history until the file can shrink below
/// disarm_bytes(), which is three quarters of the quota. The alarm is then cleared (disarmed).
namespace truss::server {
namespace {

/// Returns the most data with which ordinary passes of shrinking in place end the alarm. They leave
/// a sixteenth of the file free.
std::uint64_t shrinkable_bytes(std::uint64_t quota_bytes) {
  return disarm_bytes(quota_bytes) / 16 * 15;
}

/// Returns the most data with which the alarm ends without a copy. Packing in place can leave a few
/// gaps, and a few more leaves than a copy has.
std::uint64_t packable_bytes(std::uint64_t quota_bytes) {
  return disarm_bytes(quota_bytes) - disarm_bytes(quota_bytes) / 64;
}

bool is_responsible(const QuotaState& state) {
  return state.own_alarm || (state.is_leader && state.any_alarm);
}

bool is_too_large(const QuotaState& state) {
  return state.file_bytes >= disarm_bytes(state.quota_bytes) &&
         state.in_use_bytes > packable_bytes(state.quota_bytes);
}

Duration required_wait(const QuotaState& state) {
  return (state.watchers_are_current && state.peers_disarm ? kMinWatcherWait : kMaxWatcherWait) +
         (state.is_leader ? Duration{} : kFollowerDelay);
}

}  // namespace

/// Space that the records do not explain counts as live data. It holds leases, or it is unused
/// space that a compaction is not certain to free.
QuotaCompaction plan_quota_compaction(std::uint64_t quota_bytes, std::uint64_t in_use_bytes,
                                      const mvcc::HistorySizes& history,
                                      std::uint64_t max_copy_bytes) {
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
  // Shrinking in place needs that space instead, because large values leave large gaps.
  const std::uint64_t with_history = (plan.live_bytes + shrinkable_bytes(quota_bytes)) / 2;
  const std::uint64_t target = std::max(quota_bytes / 2, std::min(with_history, max_copy_bytes));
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
  if (state.operator_alarm) return QuotaStep::kReportOperatorAlarm;
  if (state.is_busy) return QuotaStep::kWaitForStore;
  // Only Kubernetes' history is compacted. Its clients expect compactions, but its API server
  // cannot compact during the alarm, because it first writes a key.
  if (!state.is_kubernetes) return QuotaStep::kReportOtherStore;
  if (!state.plan) return QuotaStep::kMeasure;
  // Fuller pages may make it unnecessary to remove the whole history. The defragmentation also
  // shows whether a copy succeeds, before the recovery depends on one.
  const bool keeps_no_history = state.plan->live_bytes > shrinkable_bytes(state.quota_bytes);
  const bool needs_copy = state.plan->live_bytes > packable_bytes(state.quota_bytes);
  if (!state.defragmented && (state.plan->revision == 0 || keeps_no_history)) {
    return QuotaStep::kDefragment;
  }
  if (needs_copy && state.can_copy() && !state.copied) return QuotaStep::kDefragment;
  if (state.plan->revision == 0) return QuotaStep::kReportLiveData;
  if (needs_copy && state.plan->live_bytes > state.max_copy_bytes) return QuotaStep::kReportNoRoom;
  if (state.waited < required_wait(state)) return QuotaStep::kWaitForWatchers;
  return state.peers_disarm ? QuotaStep::kCompact : QuotaStep::kReportPeerAlarm;
}

bool can_end_own_alarm(const QuotaState& state) {
  if (!state.own_alarm || !state.auto_defrag) return false;
  const QuotaStep step = next_quota_step(state);
  return step == QuotaStep::kNothing || step == QuotaStep::kWaitForWatchers ||
         step == QuotaStep::kReportPeerAlarm || step == QuotaStep::kCompact;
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
