#include <algorithm>
#include <set>

#include "history/matching.h"
#include "number.h"
#include "request.h"
#include "truss/raft/codec.h"
#include "truss/wal/frame.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/log_coverage.h"
#include "truss/waltool/revisions.h"

// key_history() collects the WAL entries that may write a key ("events"), including all lease
// revocations. It then gives the events their revisions, and drops the irrelevant revocations.
// `past.requests` are the entries that the database has applied, and `past.newer` the later ones.
namespace truss::waltool {
namespace {

/// Returns the ID of the lease that the request revokes, or 0.
std::int64_t revoked_lease(ByteView data) {
  const LoggedRequest request = decode_request(data);
  const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&request);
  return revoke != nullptr ? revoke->id : 0;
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
  using enum history::Step::Kind;
  // The leases that the key may have before the current event. 0 means no lease.
  std::set<std::int64_t> leases = {initial_lease(past, records, events)};
  std::vector<KeyEvent> out;
  for (KeyEvent& event : events) {
    const std::int64_t revoked = revoked_lease(event.data);
    if (revoked != 0 && event.revision == 0 && !leases.contains(revoked)) continue;
    const bool ran = has_run(past, event.index);
    if (ran) leases.erase(revoked);
    history::Keys keys;
    history::KeyIndex index(keys);
    std::vector<history::Step> steps;
    history::add_steps(decode_request(event.data), index, steps);
    // A certain write replaces the possible leases, and an uncertain put only adds its own lease
    // (`step.number`). If the event has a revision, the stored record settles the question.
    for (const history::Step& step : steps) {
      if (!step.covers(keys, key)) continue;
      if (ran && step.on_success) leases.clear();
      if (step.kind == kPut) leases.insert(step.number);
    }
    if (event.revision != 0) {
      const history::Record* record = past.live(records.front().key, event.revision);
      leases = {record != nullptr ? past.fields_of(*record).lease : 0};
    }
    out.push_back(std::move(event));
  }
  return out;
}

Result<history::History> stored_history(FileSystem& fs, const DataDir& dir) {
  if (dir.db.empty()) return fail(Code::kNotFound, "there is no database");
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, dir).read());
  if (evidence.db && evidence.db->meta.consistent_index > evidence.entries.last().value())
    return fail(Code::kOutOfRange, "the database is ahead of the WAL");
  return history::read_history(fs, dir, evidence);
}

}  // namespace

Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& filter,
                                          const std::function<void(std::uint64_t)>& progress,
                                          LogCoverage* coverage) {
  std::vector<KeyEvent> out;
  raft::Index commit{}, last{};
  const auto take = [&](const ScannedRecord& scanned) {
    if (scanned.record.type == wal::RecordType::kState) {
      if (const auto state = raft::decode_hard_state(scanned.record.data))
        commit = std::max(commit, state->commit);
    }
    const auto entry = scanned.record.type == wal::RecordType::kEntry
                           ? peek_entry(scanned.record.data)
                           : std::nullopt;
    if (!entry) return;
    last = entry->head.index;
    if (coverage != nullptr) coverage->add_entry(last);
    // This entry overwrites those at or after its index.
    while (!out.empty() && out.back().index >= last) out.pop_back();
    if (filter({last, entry->head.term, entry->head.type, entry->data}) ||
        (entry->head.type == raft::EntryType::kNormal && revoked_lease(entry->data) != 0))
      out.push_back({last, entry->head.term, std::string(entry->data)});
  };
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  const auto note = [&](const Fault& fault) {
    if (coverage != nullptr) coverage->add_fault(names, fault);
  };
  TRUSS_TRY(scan(fs, dir.wal, names, {take, note, progress}));
  if (out.empty()) return out;
  Result<history::History> past = stored_history(fs, dir);
  if (!past) {
    if (coverage != nullptr)
      coverage->add_note("revisions, and leases older than the WAL, are unknown: " +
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
  if (coverage != nullptr && !out.empty() && out.front().index < first)
    coverage->add_note("the entries before " + number(first) + " were not matched with revisions");
  for (KeyEvent& event : out) event.committed = event.index <= std::max(commit, past->applied);
  if (coverage != nullptr && std::ranges::any_of(out, revoked_lease, &KeyEvent::data)) {
    coverage->add_note(
        "a lease that expires is also logged as a revocation, which the leader sends as the user "
        "root");
  }
  return out;
}

}  // namespace truss::waltool
