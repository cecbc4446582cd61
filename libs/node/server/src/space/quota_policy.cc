#include "space/quota_policy.h"

#include <algorithm>

/// During a NOSPACE alarm, --auto-disarm compacts the history until the file can shrink below
/// disarm_bytes(), which is three quarters of the quota. The alarm is then cleared (disarmed).
namespace truss::server {
namespace {

/// Returns the most data with which shrinking is sure to end the alarm. A file is shrunk only if a
/// sixteenth of it is free. With at most this much in use, that holds for every file of
/// disarm_bytes() or more.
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

/// Each record is charged an equal share of the pages' unused space, in proportion to its size.
QuotaCompaction plan_quota_compaction(std::uint64_t quota_bytes, std::uint64_t in_use_bytes,
                                      const mvcc::HistorySizes& history) {
  std::uint64_t remaining = history.live_bytes;
  for (const auto& step : history.steps) remaining += step.bytes;
  if (remaining == history.live_bytes) return {0, in_use_bytes};
  const double scale = static_cast<double>(in_use_bytes) / static_cast<double>(remaining);
  const auto stored = [scale](std::uint64_t record_bytes) {
    return static_cast<std::uint64_t>(static_cast<double>(record_bytes) * scale);
  };
  QuotaCompaction plan{0, stored(history.live_bytes)};
  if (plan.live_bytes >= disarm_bytes(quota_bytes)) return plan;
  // Aim at half of the quota. If the live data is large, keep half of the history that would fit.
  const std::uint64_t target =
      std::max(quota_bytes / 2, (plan.live_bytes + shrinkable_bytes(quota_bytes)) / 2);
  for (const auto& step : history.steps) {
    if (step.bytes == 0) continue;
    plan.revision = step.revision;
    remaining -= step.bytes;
    if (stored(remaining) <= target) break;
  }
  return plan;
}

QuotaStep next_quota_step(const QuotaState& state) {
  if (!is_responsible(state) || !is_too_large(state)) return QuotaStep::kNothing;
  if (state.is_busy) return QuotaStep::kWaitForStore;
  // Only Kubernetes' history is compacted. Its clients expect compactions, but its API server
  // cannot compact during the alarm, because it first writes a key.
  if (!state.is_kubernetes) return QuotaStep::kReportOtherStore;
  if (!state.plan) return QuotaStep::kMeasure;
  // Fuller pages may make it unnecessary to remove the whole history.
  const bool keeps_no_history = state.plan->live_bytes > shrinkable_bytes(state.quota_bytes);
  if (state.may_defragment && (state.plan->revision == 0 || keeps_no_history)) {
    return QuotaStep::kDefragment;
  }
  if (state.plan->revision == 0) return QuotaStep::kReportLiveData;
  return state.waited >= required_wait(state) ? QuotaStep::kCompact : QuotaStep::kWaitForWatchers;
}

}  // namespace truss::server
