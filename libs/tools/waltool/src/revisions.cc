#include "truss/waltool/revisions.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "history/matching.h"
#include "number.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/log_coverage.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

using display::Branch;

/// Describes a request that left the database at `revision`.
Branch branch_without_revision(const history::History& past, const history::Request& request,
                               std::int64_t revision) {
  const std::optional<bool> success = past.succeeds(request, revision);
  const bool rejected = std::ranges::any_of(request.steps(), [&](const history::Step& step) {
    return step.kind == history::Step::Kind::kPut && !step.nested && success == step.on_success;
  });
  if (rejected) return Branch::kRejected;
  if (!request.conditional() || request.under_alarm || !success) return Branch::kUnknown;
  return *success ? Branch::kThen : Branch::kElse;
}

/// Applies the committed entries to the new database `path`, and returns the entry that creates
/// `revision`. Fails unless the replay agrees with the member's database.
Result<raft::Index> replay_to_revision(FileSystem& fs, const Evidence& evidence,
                                       const history::History& past, std::int64_t revision,
                                       const std::string& path) {
  raft::Index last = past.applied;
  if (revision > past.revision)
    last = std::max(last, std::min(evidence.state.commit, evidence.entries.good_through(last)));
  TRUSS_TRY(OpenDb::edit(fs, path));
  raft::Index found{};
  bool agrees = past.applied == raft::Index(0);
  const auto observe = [&](raft::Index index, std::int64_t now) {
    if (now == revision && found == raft::Index(0)) found = index;
    if (index == past.applied) agrees = now == past.revision;
  };
  TRUSS_TRY(
      apply_entries(fs, path, entry_source(fs, evidence, {raft::Index(1), last}), {}, observe));
  if (agrees && found > raft::Index(0)) return found;
  return fail(Code::kNotFound, "the replay does not create the revision");
}

Suggestion next_from_index(const DataDir& dir, raft::Index index) {
  return tool::suggest({"walctl", "log", "--from-index", number(index), dir.wal});
}

Result<raft::Index> match_revision(const DataDir& dir, const history::History& past,
                                   std::int64_t revision) {
  if (revision > past.revision) {
    return fail(Code::kOutOfRange,
                fmt::format("revision {} is newer than the database's latest revision, {}",
                            revision, past.revision),
                past.newer.empty() ? Suggestion() : next_from_index(dir, past.newer.front().index));
  }
  const history::Matching matching(past);
  const history::Origin origin = matching.origin_of(std::max<std::int64_t>(revision, 1));
  if (revision < 2 || origin.last < 0 || (origin.first < 0 && revision > past.floor)) {
    const auto& known = matching.origins();
    return fail(
        Code::kOutOfRange,
        fmt::format("the WAL does not go back to revision {}: it covers only revisions after {}",
                    revision, known.empty() ? past.revision : known.front().revision - 1));
  }
  const auto index_at = [&](std::ptrdiff_t position) {
    return past
        .requests[static_cast<std::size_t>(std::clamp<std::ptrdiff_t>(position, 0, origin.last))]
        .index;
  };
  if (origin.certain()) return index_at(origin.first);
  return fail(
      Code::kFailedPrecondition,
      fmt::format("revision {} {}, so walctl cannot determine which of the entries {} to {} "
                  "created it{}: use --from-index",
                  revision, revision <= past.floor ? "is compacted" : "matches no single entry",
                  index_at(origin.first).value(), index_at(origin.last).value(),
                  origin.first < 0 ? ", if any" : ""),
      next_from_index(dir, index_at(origin.first)));
}

/// The records of the key whose history is requested, in the order of their revisions.
using KeyRecords = std::vector<history::Record>;

/// Gives each event the revision at which it has certainly changed the key.
void assign_revisions(const history::History& past, const KeyRecords& records,
                      std::vector<KeyEvent>& events) {
  const history::Matching matching(past);
  for (const history::Record& record : records) {
    const history::Request* request = matching.request_of(record.revision);
    if (request == nullptr) continue;
    const auto event = std::ranges::lower_bound(events, request->index, {}, &KeyEvent::index);
    if (event == events.end() || event->index != request->index) continue;
    event->revision = record.revision;
    event->deleted = record.tombstone;
  }
}

/// Whether the entry is known to have run all its writes.
bool has_run(const history::History& past, raft::Index index) {
  const auto& requests = index <= past.applied ? past.requests : past.newer;
  const auto found = std::ranges::lower_bound(requests, index, {}, &history::Request::index);
  return found != requests.end() && found->index == index && !found->may_fail &&
         !found->conditional();
}

/// Returns the lease of the last put of the key before the first event with a revision, or 0.
std::int64_t initial_lease(const history::History& past, const KeyRecords& records,
                           const std::vector<KeyEvent>& events) {
  const auto numbered = std::ranges::find_if(events, &KeyEvent::revision);
  std::int64_t lease = 0;
  for (const history::Record& record : records) {
    if (numbered != events.end() && record.revision >= numbered->revision) break;
    if (!record.tombstone) lease = past.fields_of(record).lease;
  }
  return lease;
}

/// Leaves out the revocations of leases to which `key` cannot have been attached at the time.
std::vector<KeyEvent> without_other_leases(const history::History& past, ByteView key,
                                           const KeyRecords& records,
                                           std::vector<KeyEvent> events) {
  // The leases that the key may have before the current event. 0 means no lease.
  std::set<std::int64_t> leases = {initial_lease(past, records, events)};
  std::vector<KeyEvent> out;
  for (KeyEvent& event : events) {
    const std::int64_t revoked = event.entry().revoked_lease();
    if (revoked != 0 && event.revision == 0 && !leases.contains(revoked)) continue;
    const bool ran = has_run(past, event.index);
    if (ran) leases.erase(revoked);
    // A certain write replaces the possible leases, and an uncertain put only adds its own lease.
    // If the event has a revision, the stored record settles the question.
    for (const Touch& touch : decode_operation(raft::EntryType::kNormal, event.data).touches) {
      if (!touch.writes(key)) continue;
      if (ran && touch.on_success) leases.clear();
      if (touch.kind == OperationKind::kPut) leases.insert(touch.lease);
    }
    if (event.revision != 0) {
      const history::Record* record = past.live(records.front().key, event.revision);
      leases = {record != nullptr ? past.fields_of(*record).lease : 0};
    }
    out.push_back(std::move(event));
  }
  return out;
}

}  // namespace

Result<EntryEffects> entry_effects(FileSystem& fs, const DataDir& dir) {
  if (dir.db.empty()) return fail(Code::kNotFound, "the member's database was not found");
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, dir).read());
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, evidence));
  const history::Matching matching(past);
  EntryEffects out;
  history::Origin previous{.revision = past.complete ? 1 : -1, .first = -1, .last = -1};
  const auto add_idle = [&](std::int64_t revision, std::ptrdiff_t end) {
    for (std::ptrdiff_t n = previous.last + 1; previous.revision == revision && n < end; ++n) {
      const history::Request& request = past.requests[static_cast<std::size_t>(n)];
      out[request.index] = {0, branch_without_revision(past, request, revision)};
    }
  };
  for (const history::Origin& origin : matching.origins()) {
    add_idle(origin.revision - 1, origin.first);
    previous = origin;
    if (!origin.certain()) continue;
    const history::Request& request = past.requests[static_cast<std::size_t>(origin.first)];
    EntryEffect& effect = out[request.index];
    effect.revision = origin.revision;
    const auto records = past.records_of(origin.revision);
    const bool success = matching.fits(request, true, records);
    if (request.conditional() && success != matching.fits(request, false, records))
      effect.branch = success ? Branch::kThen : Branch::kElse;
  }
  add_idle(past.revision, std::ssize(past.requests));
  return out;
}

Result<raft::Index> index_of_revision(FileSystem& fs, const DataDir& dir, std::int64_t revision,
                                      const std::string& scratch) {
  if (dir.db.empty())
    return fail(Code::kNotFound,
                "--from-rev requires the member's database, but none was found: use --from-index");
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, dir).read());
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, evidence));
  Result<raft::Index> matched = match_revision(dir, past, revision);
  const bool reachable = revision > 0 && revision - std::ssize(past.newer) <= past.revision;
  if (matched || !past.complete || !reachable || scratch.empty() || !fs.make_dir(scratch))
    return matched;
  const tool::Unfinished unfinished(scratch);
  Result<raft::Index> replayed =
      replay_to_revision(fs, evidence, past, revision, join_path(scratch, "db"));
  TRUSS_TRY(remove_all(fs, scratch));
  return replayed ? replayed : matched;
}

// key_history() collects the WAL entries that may write a key ("events"), including all lease
// revocations. It then gives the events their revisions, and drops the irrelevant revocations.
// `past.requests` are the entries that the database has applied, and `past.newer` the later ones.
Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& filter,
                                          const std::function<void(std::uint64_t)>& progress,
                                          LogCoverage& coverage) {
  std::vector<KeyEvent> out;
  raft::Index commit{};
  const auto take = [&](const ScannedRecord& scanned) {
    const auto entry = entry_in(scanned.record, &commit);
    if (!entry) return;
    coverage.add_entry(entry->index);
    // This entry overwrites those at or after its index.
    while (!out.empty() && out.back().index >= entry->index) out.pop_back();
    if (filter(*entry) || entry->revoked_lease() != 0)
      out.push_back({entry->index, entry->term, std::string(entry->data)});
  };
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  const auto note = [&](const Fault& fault) { coverage.add_fault(names, fault); };
  TRUSS_TRY(scan(fs, dir.wal, names, {take, note, progress}));
  if (out.empty()) return out;
  const auto evidence =
      dir.db.empty() ? fail(Code::kNotFound, "there is no database") : Directory(fs, dir).read();
  Result<history::History> past = evidence.and_then([&](const Evidence& e) {
    const auto ahead = fail(Code::kOutOfRange, "the database is ahead of the WAL");
    return e.applied() > e.entries.last() ? ahead : history::read_history(fs, e);
  });
  if (!past) {
    coverage.add_note("revisions, and leases older than the WAL, are unknown: " +
                      past.error().message);
    past = history::History{};
  }
  KeyRecords records;
  if (const auto id = past->keys.find(key))
    for (const std::uint32_t n : past->records_by_key[*id]) records.push_back(past->records[n]);
  assign_revisions(*past, records, out);
  out = without_other_leases(*past, key, records, std::move(out));
  const raft::Index first =
      past->requests.empty() ? past->applied + 1 : past->requests.front().index;
  if (!out.empty() && out.front().index < first)
    coverage.add_note("the entries before " + number(first) + " were not matched with revisions");
  for (KeyEvent& event : out) event.committed = event.index <= std::max(commit, past->applied);
  if (std::ranges::any_of(out, &LogEntry::revoked_lease, &KeyEvent::entry)) {
    coverage.add_note(
        "a lease that expires is also logged as a revocation, which the leader sends as the user "
        "root");
  }
  return out;
}

}  // namespace truss::waltool
