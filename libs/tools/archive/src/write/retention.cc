#include "truss/archive/retention.h"

#include <algorithm>

#include "format/object.h"

namespace truss::archive {
namespace {

constexpr std::uint64_t kDeletionsPerCheck = 256;

/// Returns the base that was the newest one when the retention period began, or an older one if the
/// minimum number of bases requires it. That base stays even if its timeline had already ended,
/// because it was the latest backup at that time. Returns null if no base is that old.
const Head* oldest_needed(const Catalog& catalog, const PruneOptions& options) {
  const auto keep = std::chrono::ceil<Time::duration>(options.retention.keep);
  const Time steady_now =
      options.steady_now.value_or(catalog.last_segment ? catalog.last_segment->steady_time
                                                       : catalog.spans.back().end.steady_time);
  const std::uint64_t minimum = std::max<std::uint64_t>(options.retention.keep_bases, 1);
  const Head* oldest = nullptr;
  auto remaining = static_cast<std::uint64_t>(
      std::ranges::count_if(catalog.spans, [](const Span& span) { return !span.base.surplus; }));
  for (const Span& span : catalog.spans) {
    if (remaining < minimum) break;
    const Head& base = span.base;
    if (!base.surplus) --remaining;
    const bool old_by_wall = base.time <= options.now - keep;
    // The steady time of a base from release 0.3 is its wall time, so both clocks must agree on it.
    const bool old_by_steady =
        base.steady_time <= steady_now - keep && (base.epoch != 0 || old_by_wall);
    if (!(options.trust_clock ? old_by_wall : old_by_steady)) break;
    oldest = &base;
  }
  return oldest;
}

/// Fails if the destination no longer holds the archive that the plan was made for.
Result<> check_still_present(Store& store, const Head& base) {
  TRUSS_ASSIGN(const Head found, read_head(store, base.id));
  if (found.timeline_uid == base.timeline_uid) return {};
  return fail(
      Code::kCorruption,
      store.address() +
          " now holds a different archive: its files were replaced while snapctl was running");
}

}  // namespace

PrunePlan plan_prune(const Catalog& catalog, const PruneOptions& options) {
  PrunePlan plan;
  if (catalog.spans.empty()) return plan;
  const Head* kept = oldest_needed(catalog, options);
  const std::vector<Span> held = catalog.held_spans();
  for (const Timeline& timeline : catalog.timelines) {
    ObjectId limit = kept ? kept->id : ObjectId{};
    for (const Span& span : held) {
      if (span.base.id.timeline == timeline.number) limit = std::min(limit, span.base.id);
    }
    for (const std::uint64_t number : timeline.bases) {
      if (const ObjectId id{timeline.number, number, ObjectKind::kBase}; id < limit)
        plan.bases.push_back(id);
    }
    for (const Timeline::Run& run : timeline.segments) {
      for (ObjectId id{timeline.number, run.first}; id.number <= run.last && id < limit;
           ++id.number)
        plan.segments.push_back(id);
    }
    for (const Timeline::Extra& extra : timeline.extras) {
      if (extra.id < catalog.spans.back().base.id) plan.extras.push_back(extra.name);
    }
  }
  if (!plan.bases.empty() || !plan.segments.empty()) plan.oldest_kept = *kept;
  return plan;
}

Result<std::uint64_t> prune(Store& store, const PrunePlan& plan,
                            const std::function<bool()>& stop) {
  for (const std::string& name : plan.extras) TRUSS_TRY(store.remove(name));
  if (!plan.oldest_kept) return 0;
  TRUSS_TRY(check_object(store, plan.oldest_kept->id));
  std::uint64_t removed = 0;
  for (const auto* ids : {&plan.bases, &plan.segments}) {
    for (const ObjectId& id : *ids) {
      if (stop()) return removed;
      if (removed % kDeletionsPerCheck == 0)
        TRUSS_TRY(check_still_present(store, *plan.oldest_kept));
      TRUSS_TRY(store.remove(id.name()));
      ++removed;
    }
  }
  return removed;
}

Result<Head> request_base(const Host& host, Store& store, Duration timeout) {
  const MonoTime deadline = host.clock.now() + timeout;
  TRUSS_ASSIGN(Catalog catalog, read_catalog(store));
  if (!catalog.last_segment) return fail(Code::kNotFound, store.address() + " holds no archive");
  // A base with a lower number may have been started before this call.
  const ObjectId first_new{catalog.last_segment->id.timeline, catalog.last_segment->id.number + 2,
                           ObjectKind::kBase};
  std::string requested;
  for (Duration pause = std::chrono::milliseconds(100);;
       pause = std::min<Duration>(pause * 3 / 2, std::chrono::seconds(10))) {
    if (!catalog.spans.empty()) {
      const Head& newest = catalog.spans.back().base;
      if (newest.id >= first_new) return newest;
      const std::string name = newest.id.name() + std::string(kRequestSuffix);
      if (std::exchange(requested, name) != name)
        TRUSS_TRY(put_object(store, name, "base requested\n"));
    }
    if (host.clock.now() >= deadline) {
      return fail(Code::kDeadlineExceeded,
                  "no new base backup was stored within --timeout; the request is still pending; "
                  "check that `snapctl archive` is running");
    }
    host.wait(std::min(pause, deadline - host.clock.now()));
    TRUSS_ASSIGN(catalog, read_catalog(store));
  }
}

}  // namespace truss::archive
