#include "truss/archive/retention.h"

#include <algorithm>
#include <set>

#include "format/object.h"

// plan_prune() estimates the age of each base backup and finds the oldest base backup that must
// stay. All base backups and segments (files of changes) before it expire, except the "held" ones:
// the last backup of a timeline (history) whose automatic successor is unconfirmed. prune() deletes
// them. Ages use steady time, the archive's own clock, which ignores jumps of the wall clock.
namespace truss::archive {
namespace {

/// prune() checks after this many deletions that the destination has not been replaced.
constexpr std::uint64_t kDeletionsPerCheck = 256;

/// What retention knows about one listed base backup.
struct BaseBackupInfo {
  ObjectId id;
  bool usable = false;  ///< A restore can use it, if necessary after a retrieval from cold storage.
  bool counts = false;  ///< It counts toward Retention::keep_base_backups.
  Time::duration age{};  ///< A lower bound.
};

/// Returns the facts of all listed base backups, oldest first. An unreadable base backup is dated
/// by the first known time at or after it.
std::vector<BaseBackupInfo> facts_of_base_backups(const Catalog& catalog,
                                                  const PruneOptions& options) {
  const Time steady_now =
      options.steady_now.value_or(catalog.last_segment ? catalog.last_segment->steady_time
                                                       : catalog.spans.back().end.steady_time);
  const BaseBackupTimes times = catalog.base_backup_times();
  std::set<ObjectId> cold;
  for (const Problem& problem : catalog.problems) {
    if (problem.in_cold_storage()) cold.insert(problem.id);
  }
  std::vector<BaseBackupInfo> all;
  for (const ObjectId& id : catalog.base_backups()) {
    const Span* span = catalog.span_of(id);
    BaseBackupInfo& base_backup = all.emplace_back(BaseBackupInfo{id, span || cold.contains(id)});
    // A surplus base backup was taken early because a timeline began, so it does not count. An
    // unreadable base backup is assumed to be surplus if it is its timeline's first.
    base_backup.counts = base_backup.usable && (span ? !span->base_backup.surplus : id.number > 1);
    const auto taken = std::ranges::lower_bound(times, id, {}, &BaseBackupTime::id);
    if (taken == times.end()) continue;
    const auto by_wall = options.now - taken->time;
    base_backup.age = options.trust_clock ? by_wall : steady_now - taken->steady_time;
    // The steady time of a base backup from release 0.3 is its wall time, so both clocks must agree
    // on it.
    if (span && span->base_backup.epoch == 0) base_backup.age = std::min(base_backup.age, by_wall);
  }
  return all;
}

/// Returns the index of the oldest base backup that stays. That is the base backup that was the
/// newest one when the retention period began, or an older one if the minimum number of base
/// backups requires it. That base backup stays even if its timeline had already ended, because it
/// was the latest backup at that time.
std::optional<std::size_t> oldest_needed(const std::vector<BaseBackupInfo>& base_backups,
                                         const Retention& retention) {
  const auto keep = std::chrono::ceil<Time::duration>(retention.keep);
  const std::uint64_t minimum = std::max<std::uint64_t>(retention.keep_base_backups, 1);
  auto remaining =
      static_cast<std::uint64_t>(std::ranges::count_if(base_backups, &BaseBackupInfo::counts));
  std::optional<std::size_t> oldest, oldest_usable;
  for (std::size_t i = 0;
       i < base_backups.size() && remaining >= minimum && base_backups[i].age >= keep; ++i) {
    oldest = i;
    if (base_backups[i].usable) oldest_usable = i;
    if (base_backups[i].counts) --remaining;
  }
  if (!oldest_usable || oldest_usable == oldest) return oldest;
  // The oldest needed base backup is unreadable and may be lost, so the last usable base backup
  // stays instead. This exception ends after a second retention period, because a failure of all
  // old base backups must not stop retention.
  const std::size_t next = *oldest_usable + 1;
  return next == oldest || base_backups[next].age < 2 * keep ? oldest_usable : oldest;
}

/// Fails if the destination no longer holds the archive that the plan was made for.
Result<> check_still_present(Store& store, const ObjectHeader& base_backup) {
  TRUSS_ASSIGN(const ObjectHeader found, read_header(store, base_backup.id));
  if (found.timeline_uid == base_backup.timeline_uid) return {};
  return fail(
      Code::kCorruption,
      store.address() +
          " now holds a different archive: its files were replaced while snapctl was running");
}

}  // namespace

std::optional<Retention> recorded_retention(const ObjectHeader& segment) {
  if (segment.keep_ms == 0) return std::nullopt;
  constexpr std::uint64_t kLongestMs = Duration::max() / std::chrono::milliseconds(1);
  return Retention{Time::duration(std::min(segment.keep_ms, kLongestMs)),
                   segment.keep_base_backups};
}

void record_retention(const Retention& retention, ObjectHeader& segment) {
  segment.keep_ms =
      static_cast<std::uint64_t>(std::chrono::ceil<Time::duration>(retention.keep).count());
  segment.keep_base_backups = retention.keep_base_backups;
}

Retention archiver_retention(const RetentionFlags& flags, const ObjectHeader& segment) {
  const Retention standard, recorded = recorded_retention(segment).value_or(standard);
  return flags.over({std::max(recorded.keep, standard.keep),
                     std::max(recorded.keep_base_backups, standard.keep_base_backups)});
}

std::string retention_text(const Retention& retention) {
  return "--keep " + age_text(std::chrono::ceil<Time::duration>(retention.keep)) +
         " --keep-bases " + std::to_string(retention.keep_base_backups);
}

/// Reduces the list of earlier base backups' times that a new base backup records. Base backups up
/// to `horizon` have expired.
void thin_base_backup_times(BaseBackupTimes& times, Time horizon) {
  // The newest expired entry shows that all base backups before it have expired too.
  const auto live = std::ranges::find_if(
      times, [&](const BaseBackupTime& base_backup) { return base_backup.steady_time > horizon; });
  if (live != times.begin()) times.erase(times.begin(), live - 1);
  // Repeatedly drop the entry whose neighbors are closest in time.
  while (times.size() > kMaxBaseBackupTimes) {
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
  const std::vector<BaseBackupInfo> base_backups = facts_of_base_backups(catalog, options);
  const auto needed = oldest_needed(base_backups, options.retention);
  // The newest readable base backup always stays, because no later base backup can be dated or
  // verified.
  const ObjectId kept =
      needed ? std::min(base_backups[*needed].id, catalog.spans.back().base_backup.id) : ObjectId{};
  const std::vector<ObjectId> held = catalog.held_base_backups();
  for (const Timeline& timeline : catalog.timelines) {
    ObjectId limit = kept;
    for (const ObjectId& base_backup : held) {
      if (base_backup.timeline == timeline.number) limit = std::min(limit, base_backup);
    }
    for (const std::uint64_t number : timeline.base_backups) {
      if (const ObjectId id{timeline.number, number, ObjectKind::kBaseBackup}; id < limit)
        plan.base_backups.push_back(id);
    }
    for (const Timeline::Run& run : timeline.segments) {
      for (ObjectId id{timeline.number, run.first}; id.number <= run.last && id < limit;
           ++id.number)
        plan.segments.push_back(id);
    }
    for (const Timeline::Extra& extra : timeline.extras) {
      if (extra.id < catalog.spans.back().base_backup.id) plan.extras.push_back(extra.name);
    }
  }
  if (plan.base_backups.empty() && plan.segments.empty()) return plan;
  plan.oldest_kept = std::ranges::find_if(catalog.spans, [&](const Span& span) {
                       return span.base_backup.id >= kept;
                     })->base_backup;
  return plan;
}

Result<std::uint64_t> prune(Store& store, const PrunePlan& plan,
                            const std::function<bool()>& stop) {
  for (const std::string& name : plan.extras) TRUSS_TRY(store.remove(name));
  if (!plan.oldest_kept) return 0;
  TRUSS_TRY(check_object(store, plan.oldest_kept->id));
  std::uint64_t removed = 0;
  for (const auto* ids : {&plan.base_backups, &plan.segments}) {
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

Result<ObjectHeader> request_base_backup(const Host& host, Store& store, Duration timeout) {
  const MonoTime deadline = host.clock.now() + timeout;
  TRUSS_ASSIGN(Catalog catalog, read_catalog(store));
  if (!catalog.last_segment) return fail(Code::kNotFound, store.address() + " holds no archive");
  // A base backup with a lower number may have been started before this call.
  const ObjectId first_new{catalog.last_segment->id.timeline, catalog.last_segment->id.number + 2,
                           ObjectKind::kBaseBackup};
  std::string requested;
  for (Duration pause = std::chrono::milliseconds(100);;
       pause = std::min<Duration>(pause * 3 / 2, std::chrono::seconds(10))) {
    if (!catalog.spans.empty()) {
      const ObjectHeader& newest = catalog.spans.back().base_backup;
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
