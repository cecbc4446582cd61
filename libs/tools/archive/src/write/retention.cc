#include "truss/archive/retention.h"

#include <algorithm>
#include <set>

#include "format/object.h"

// plan_prune() estimates the age of each base (full backup) and finds the oldest base that must
// stay. All bases and segments (files of changes) before it expire, except the "held" ones: the
// last backup of a timeline (history) whose automatic successor is unconfirmed. prune() deletes
// them. Ages use steady time, the archive's own clock, which ignores jumps of the wall clock.
namespace truss::archive {
namespace {

/// prune() checks after this many deletions that the destination has not been replaced.
constexpr std::uint64_t kDeletionsPerCheck = 256;

/// What retention knows about one listed base.
struct BaseInfo {
  ObjectId id;
  bool usable = false;  ///< A restore can use it, if necessary after a retrieval from cold storage.
  bool counts = false;  ///< It counts toward Retention::keep_bases.
  Time::duration age{};  ///< A lower bound.
};

/// Returns the facts of all listed bases, oldest first. An unreadable base is dated by the first
/// known time at or after it.
std::vector<BaseInfo> facts_of_bases(const Catalog& catalog, const PruneOptions& options) {
  const Time steady_now =
      options.steady_now.value_or(catalog.last_segment ? catalog.last_segment->steady_time
                                                       : catalog.spans.back().end.steady_time);
  const BaseTimes times = catalog.base_times();
  std::set<ObjectId> cold;
  for (const Problem& problem : catalog.problems) {
    if (problem.in_cold_storage()) cold.insert(problem.id);
  }
  std::vector<BaseInfo> all;
  for (const ObjectId& id : catalog.bases()) {
    const Span* span = catalog.span_of(id);
    BaseInfo& base = all.emplace_back(BaseInfo{id, span || cold.contains(id)});
    // A surplus base was taken early because a timeline began, so it does not count. An unreadable
    // base is assumed to be surplus if it is its timeline's first.
    base.counts = base.usable && (span ? !span->base.surplus : id.number > 1);
    const auto taken = std::ranges::lower_bound(times, id, {}, &BaseTime::id);
    if (taken == times.end()) continue;
    const auto by_wall = options.now - taken->time;
    base.age = options.trust_clock ? by_wall : steady_now - taken->steady_time;
    // The steady time of a base from release 0.3 is its wall time, so both clocks must agree on it.
    if (span && span->base.epoch == 0) base.age = std::min(base.age, by_wall);
  }
  return all;
}

/// Returns the index of the oldest base that stays. That is the base that was the newest one when
/// the retention period began, or an older one if the minimum number of bases requires it. That
/// base stays even if its timeline had already ended, because it was the latest backup at that
/// time.
std::optional<std::size_t> oldest_needed(const std::vector<BaseInfo>& bases,
                                         const Retention& retention) {
  const auto keep = std::chrono::ceil<Time::duration>(retention.keep);
  const std::uint64_t minimum = std::max<std::uint64_t>(retention.keep_bases, 1);
  auto remaining = static_cast<std::uint64_t>(std::ranges::count_if(bases, &BaseInfo::counts));
  std::optional<std::size_t> oldest, oldest_usable;
  for (std::size_t i = 0; i < bases.size() && remaining >= minimum && bases[i].age >= keep; ++i) {
    oldest = i;
    if (bases[i].usable) oldest_usable = i;
    if (bases[i].counts) --remaining;
  }
  if (!oldest_usable || oldest_usable == oldest) return oldest;
  // The oldest needed base is unreadable and may be lost, so the last usable base stays instead.
  // This exception ends after a second retention period, because a failure of all old bases must
  // not stop retention.
  const std::size_t next = *oldest_usable + 1;
  return next == oldest || bases[next].age < 2 * keep ? oldest_usable : oldest;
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

std::optional<Retention> recorded_retention(const Head& segment) {
  if (segment.keep_ms == 0) return std::nullopt;
  constexpr std::uint64_t kLongestMs = Duration::max() / std::chrono::milliseconds(1);
  return Retention{Time::duration(std::min(segment.keep_ms, kLongestMs)), segment.keep_bases};
}

void record_retention(const Retention& retention, Head& segment) {
  segment.keep_ms =
      static_cast<std::uint64_t>(std::chrono::ceil<Time::duration>(retention.keep).count());
  segment.keep_bases = retention.keep_bases;
}

Retention archiver_retention(const RetentionFlags& flags, const Head& segment) {
  const Retention standard, recorded = recorded_retention(segment).value_or(standard);
  return flags.over(
      {std::max(recorded.keep, standard.keep), std::max(recorded.keep_bases, standard.keep_bases)});
}

std::string retention_text(const Retention& retention) {
  return "--keep " + age_text(std::chrono::ceil<Time::duration>(retention.keep)) +
         " --keep-bases " + std::to_string(retention.keep_bases);
}

/// Reduces the list of earlier bases' times that a new base records. Bases up to `horizon` have
/// expired.
void thin_base_times(BaseTimes& times, Time horizon) {
  // The newest expired entry shows that all bases before it have expired too.
  const auto live =
      std::ranges::find_if(times, [&](const BaseTime& base) { return base.steady_time > horizon; });
  if (live != times.begin()) times.erase(times.begin(), live - 1);
  // Repeatedly drop the entry whose neighbors are closest in time.
  while (times.size() > kMaxBaseTimes) {
    const auto gap_without = [](auto entry) {
      return entry[1].steady_time - entry[-1].steady_time;
    };
    auto densest = times.begin() + 1;
    for (auto entry = densest; entry + 1 != times.end(); ++entry) {
      if (gap_without(entry) < gap_without(densest)) densest = entry;
    }
    times.erase(densest);
  }
}

PrunePlan plan_prune(const Catalog& catalog, const PruneOptions& options) {
  PrunePlan plan;
  if (catalog.spans.empty()) return plan;
  const std::vector<BaseInfo> bases = facts_of_bases(catalog, options);
  const auto needed = oldest_needed(bases, options.retention);
  // The newest readable base always stays, because no later base can be dated or verified.
  const ObjectId kept =
      needed ? std::min(bases[*needed].id, catalog.spans.back().base.id) : ObjectId{};
  const std::vector<ObjectId> held = catalog.held_bases();
  for (const Timeline& timeline : catalog.timelines) {
    ObjectId limit = kept;
    for (const ObjectId& base : held) {
      if (base.timeline == timeline.number) limit = std::min(limit, base);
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
  if (plan.bases.empty() && plan.segments.empty()) return plan;
  plan.oldest_kept = std::ranges::find_if(catalog.spans, [&](const Span& span) {
                       return span.base.id >= kept;
                     })->base;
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
