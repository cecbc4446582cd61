#include "write/pruner.h"

namespace truss::archive {

void Pruner::run(const ObjectHeader& own) {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock) return;
  backoff_ = {};
  if (const auto removed = prune_expired(own); !removed && !context_.options.stop())
    context_.warn("failed to delete expired objects from the archive: " + removed.error().message);
}

void Pruner::after_failed_write(const ObjectHeader& own, const Error& error) {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock || context_.now() < not_before_) return;
  const auto removed = prune_expired(own);
  backoff_ =
      std::min<Duration>(std::max(2 * backoff_, context_.options.every), std::chrono::minutes(1));
  not_before_ = context_.now() + backoff_;
  const bool full = error.code == Code::kResourceExhausted || error.sys_errno == ENOSPC ||
                    error.sys_errno == EDQUOT;
  if (!full || removed.value_or(0) > 0) return;
  context_.warn(removed ? "the archive's storage is full and no backup data has expired; add "
                          "space, or lower --keep or --keep-bases"
                        : "the archive's storage is full, and deleting expired objects failed: " +
                              removed.error().message);
}

Result<std::uint64_t> Pruner::prune_expired(const ObjectHeader& own) {
  TRUSS_ASSIGN(const Catalog catalog, context_.read_catalog());
  if (!catalog.last_segment || catalog.last_segment->timeline_uid != own.timeline_uid) return 0;
  const Retention retention = archiver_retention(context_.options.retention, *catalog.last_segment);
  const PrunePlan plan =
      plan_prune(catalog, {retention, time_now(context_.host.clock), context_.steady_now()});
  TRUSS_ASSIGN(const std::uint64_t removed, prune(context_.store, plan, context_.options.stop));
  if (removed == 0) return 0;
  context_.monitor.count(&Monitor::Counters::pruned_objects, removed);
  context_.log("removed " + std::to_string(removed) +
               " expired objects; the oldest readable base backup is now from " +
               time_text(plan.oldest_kept->time));
  return removed;
}

}  // namespace truss::archive
