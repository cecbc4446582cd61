#include "truss/waltool/key_history.h"

#include <algorithm>
#include <set>
#include <span>

#include "changes.h"
#include "request.h"
#include "truss/raft/codec.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/frame.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/log_coverage.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/scan.h"

namespace truss::waltool {
namespace {

/// What the database knows about a key.
struct StoredKey {
  raft::Index applied{};
  std::int64_t revision = 0;         ///< the database's revision at `applied`
  std::vector<StoredWrite> writes;   ///< oldest first
  std::vector<std::int64_t> leases;  ///< one for each of `writes`

  /// Returns the records that the entries from `first` on may have created. Each entry creates at
  /// most one revision.
  std::vector<StoredWrite> writes_since(raft::Index first) const {
    std::vector<StoredWrite> out = writes;
    std::erase_if(out, [&](const StoredWrite& write) {
      return first > applied ||
             static_cast<std::uint64_t>(revision - write.revision) > applied - first;
    });
    return out;
  }

  /// Returns the lease of the last put before the revision `end`, or 0.
  std::int64_t lease_before(std::int64_t end) const {
    for (std::size_t n = writes.size(); n-- > 0;)
      if (writes[n].revision < end && !writes[n].tombstone) return leases[n];
    return 0;
  }
};

/// Reads the records of `key` that the entries from `first` on may have created, or all records if
/// `first` is 0.
/// \param then  the state of the database before the WAL was read
Result<StoredKey> read_stored_key(FileSystem& fs, const DataDir& dir, ByteView key,
                                  const schema::Summary& then, raft::Index first) {
  StoredKey out{raft::Index(then.meta.consistent_index), then.revision, {}, {}};
  tool::UnlockedFiles files(fs);
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys || first > out.applied) return out;
  const auto newest = static_cast<std::uint64_t>(then.revision);
  const std::uint64_t oldest =
      first == raft::Index(0) ? 0 : newest - std::min(newest, out.applied - first);
  bolt::Cursor cursor = keys->cursor();
  TRUSS_ASSIGN(auto record,
               cursor.seek(schema::RevisionKey({static_cast<std::int64_t>(oldest), 0}).view()));
  while (record) {
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record->value));
    if (kv.key == key) {
      TRUSS_ASSIGN(StoredWrite write, stored_write(*record));
      if (write.revision > then.revision) break;
      out.writes.push_back(std::move(write));
      out.leases.push_back(kv.lease);
    }
    TRUSS_ASSIGN(record, cursor.next());
  }
  return out;
}

std::string user_of(const KeyEvent& event) {
  return decode_operation(raft::EntryType::kNormal, event.data).user;
}

/// Returns the ID of the lease that the request revokes, or 0.
std::int64_t revoked_lease(ByteView data) {
  const LoggedRequest request = decode_request(data);
  const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&request);
  return revoke != nullptr ? revoke->id : 0;
}

/// Adds the leases to which a request may attach `key`.
struct PutLeases {
  ByteView key;
  std::set<std::int64_t> ids{};  ///< 0 stands for a put without a lease
  bool keeps = false;            ///< a put keeps the key's current lease

  void operator()(const mvcc::PutRequest& put) {
    if (put.key != key) return;
    keeps |= put.ignore_lease;
    ids.insert(static_cast<std::int64_t>(put.lease));
  }
  void operator()(const mvcc::TxnRequest& txn) {
    for (const auto* branch : {&txn.success, &txn.failure})
      for (const mvcc::RequestOp& op : *branch) std::visit(*this, op.op);
  }
  void operator()(const auto&) {}
};

/// Merges into `events` the revocations of leases to which `key` may have been attached at the
/// time. The puts in `events` must be numbered.
std::vector<KeyEvent> with_revocations(std::vector<KeyEvent> events,
                                       std::vector<KeyEvent> revocations, ByteView key,
                                       const StoredKey& stored) {
  const auto numbered = std::ranges::find_if(events, &KeyEvent::revision);
  std::set<std::int64_t> leases = {
      stored.lease_before(numbered == events.end() ? INT64_MAX : numbered->revision)};
  std::vector<KeyEvent> out;
  auto revocation = revocations.begin();
  const auto revoke_before = [&](raft::Index end) {
    for (; revocation != revocations.end() && revocation->index < end; ++revocation) {
      // A user's revocation may have been denied, so a later one can still delete the key.
      const std::int64_t lease = revoked_lease(revocation->data);
      if (!leases.contains(lease)) continue;
      if (user_of(*revocation).empty()) leases.erase(lease);
      out.push_back(std::move(*revocation));
    }
  };
  for (auto event = events.begin(); event != events.end(); ++event) {
    revoke_before(event->index);
    PutLeases put{key};
    std::visit(put, decode_request(event->data));
    // No record after a numbered one is compacted, so a put without a record was probably rejected.
    const bool rejected = event > numbered && event->index <= stored.applied;
    const bool written =
        event->revision != 0 || (!rejected && !logged_change(event->entry()).conditional);
    if (written && !put.ids.empty() && !put.keeps) leases.clear();
    leases.merge(put.ids);
    out.push_back(std::move(*event));
  }
  revoke_before(raft::Index(UINT64_MAX));
  return out;
}

/// Removes the revocations that came after the key had certainly been deleted.
void drop_late_revocations(std::vector<KeyEvent>& events) {
  bool deleted = false;
  std::vector<KeyEvent> kept;
  for (KeyEvent& event : events) {
    const LoggedChange change = logged_change(event.entry());
    if (change.revokes && deleted && event.revision == 0) continue;
    const bool certain = event.revision != 0 || (!change.conditional && user_of(event).empty());
    deleted =
        change.puts.empty() && (deleted || (certain && (!change.revokes || event.revision != 0)));
    kept.push_back(std::move(event));
  }
  events = std::move(kept);
}

/// Assigns to each applied entry the revision of the database record that it created.
class Numbering {
 public:
  explicit Numbering(std::span<KeyEvent> events) : events_(events), left_(events.size()) {
    for (const KeyEvent& event : events) changes_.push_back(logged_change(event.entry()));
  }

  /// Matches puts, newest first, one run of equal values at a time. Entries can be confused with
  /// each other only within such a run.
  void puts(std::vector<StoredWrite> writes) {
    std::erase_if(writes, [](const StoredWrite& write) { return write.tombstone; });
    for (std::size_t end = writes.size(), begin = end; end > 0; end = begin) {
      while (begin > 0 && writes[begin - 1].value_sum == writes[end - 1].value_sum) --begin;
      auto makers =
          take_makers(writes[end - 1], begin > 0 ? &writes[begin - 1] : nullptr, end - begin);
      const auto unsure = [&](std::size_t i) { return !changes_[i].sure; };
      if (makers.size() > end - begin && std::ranges::any_of(makers, unsure)) {
        std::erase_if(makers, unsure);
        if (makers.size() != end - begin) continue;
      }
      for (std::size_t n = 0; n < std::min(makers.size(), end - begin); ++n)
        events_[makers[n]].revision = writes[end - 1 - n].revision;
    }
  }

  /// Matches deletes and revocations; call it after puts(). A tombstone was created by the first
  /// of them after the preceding put, unless that request may have failed or been denied.
  void deletes(const std::vector<StoredWrite>& writes) {
    std::size_t from = 0;
    for (std::size_t n = 0; n < writes.size(); ++n) {
      if (!writes[n].tombstone) continue;
      std::vector<std::size_t> makers;
      for (; from < events_.size() && events_[from].revision < writes[n].revision; ++from) {
        if (events_[from].revision != 0 || changes_[from].sure) makers.clear();
        if (changes_[from].may_have_made(writes[n])) makers.push_back(from);
      }
      const std::int64_t next = n + 1 < writes.size() ? writes[n + 1].revision : 0;
      if (makers.empty() || next != (from < events_.size() ? events_[from].revision : 0)) continue;
      const std::string user = user_of(events_[makers[0]]);
      const auto same_user = [&](std::size_t i) { return user_of(events_[i]) == user; };
      const bool permitted = user.empty() || std::ranges::all_of(makers, same_user);
      if (makers.size() == 1 || (permitted && !changes_[makers[0]].conditional)) {
        events_[makers[0]].revision = writes[n].revision;
        events_[makers[0]].deleted = true;
      }
    }
  }

 private:
  /// Returns the entries, newest first, that may have created `count` records equal to `write`.
  std::vector<std::size_t> take_makers(const StoredWrite& write, const StoredWrite* before,
                                       std::size_t count) {
    std::vector<std::size_t> out;
    for (; left_ > 0; --left_) {
      const LoggedChange& change = changes_[left_ - 1];
      if (out.size() >= count && before != nullptr && change.may_have_made(*before)) break;
      if (change.may_have_made(write)) out.push_back(left_ - 1);
    }
    return out;
  }

  std::span<KeyEvent> events_;
  std::vector<LoggedChange> changes_;
  std::size_t left_;  ///< the number of entries that puts() has not examined yet
};

std::span<KeyEvent> applied_events(std::vector<KeyEvent>& events, const StoredKey& stored) {
  return {events.begin(), std::ranges::upper_bound(events, stored.applied, {}, &KeyEvent::index)};
}

}  // namespace

Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& filter,
                                          const std::function<void(std::uint64_t)>& progress,
                                          LogCoverage* coverage) {
  std::vector<KeyEvent> out;
  std::vector<KeyEvent> revocations;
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
    for (auto* events : {&out, &revocations})  // This entry overwrites those at or after its index.
      while (!events->empty() && events->back().index >= last) events->pop_back();
    if (filter({last, entry->head.term, entry->head.type, entry->data})) {
      out.push_back({last, entry->head.term, std::string(entry->data)});
    } else if (entry->head.type == raft::EntryType::kNormal && revoked_lease(entry->data) != 0) {
      revocations.push_back({last, entry->head.term, std::string(entry->data)});
    }
  };
  const auto then = read_db(fs, dir.db);
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  const auto note = [&](const Fault& fault) {
    if (coverage != nullptr) coverage->add_fault(names, fault);
  };
  TRUSS_TRY(scan(fs, dir.wal, names, {take, note, progress}));
  const auto without_database = [&](const std::string& why) {
    if (coverage != nullptr)
      coverage->add_note("revisions, and leases older than the WAL, are unknown: " + why);
  };
  if (!then) without_database(dir.db.empty() ? "there is no database" : then.error().message);
  if (then && then->meta.consistent_index > last.value())
    without_database("the database is ahead of the WAL");
  StoredKey stored;
  if (then && then->meta.consistent_index <= last.value() &&
      (!out.empty() || !revocations.empty())) {
    // The put that attached the key to a revoked lease may be older than the WAL.
    const raft::Index first = revocations.empty() ? out.front().index : raft::Index(0);
    auto read = read_stored_key(fs, dir, key, *then, first);
    if (!read) without_database(read.error().message);
    stored = std::move(read).value_or(StoredKey());
  }
  if (!out.empty())
    Numbering(applied_events(out, stored)).puts(stored.writes_since(out.front().index));
  out = with_revocations(std::move(out), std::move(revocations), key, stored);
  if (!out.empty())
    Numbering(applied_events(out, stored)).deletes(stored.writes_since(out.front().index));
  drop_late_revocations(out);
  for (KeyEvent& event : out) event.committed = event.index <= commit;
  return out;
}

}  // namespace truss::waltool
