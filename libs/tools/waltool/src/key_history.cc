#include "truss/waltool/key_history.h"

#include <algorithm>
#include <span>

#include "changes.h"
#include "truss/raft/codec.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/frame.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/scan.h"

namespace truss::waltool {
namespace {

/// Returns the records of `key` in the last `revisions` revisions up to `newest`, oldest first.
Result<std::vector<StoredWrite>> writes_of_key(const bolt::Bucket& keys, ByteView key,
                                               std::int64_t newest, std::uint64_t revisions) {
  std::vector<StoredWrite> out;
  bolt::Cursor cursor = keys.cursor();
  const auto last = static_cast<std::uint64_t>(newest);
  const auto first = static_cast<std::int64_t>(last - std::min(last, revisions - 1));
  TRUSS_ASSIGN(auto record, cursor.seek(schema::RevisionKey({first, 0}).view()));
  while (record) {
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record->value));
    if (kv.key == key) {
      TRUSS_ASSIGN(out.emplace_back(), stored_write(*record));
    }
    TRUSS_ASSIGN(record, cursor.next());
  }
  std::erase_if(out, [&](const StoredWrite& write) { return write.revision > newest; });
  return out;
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

  /// Matches deletes; call it after puts(). A tombstone was created by the first delete after the
  /// preceding put, unless that put had a lease, whose revocation may have deleted the key.
  void deletes(const std::vector<StoredWrite>& writes) {
    std::size_t from = 0;
    for (std::size_t n = 0; n < writes.size(); ++n) {
      if (!writes[n].tombstone || (n > 0 && writes[n - 1].leased)) continue;
      std::vector<std::size_t> makers;
      for (; from < events_.size() && events_[from].revision < writes[n].revision; ++from) {
        if (events_[from].revision != 0 || changes_[from].sure) makers.clear();
        if (changes_[from].may_have_made(writes[n])) makers.push_back(from);
      }
      const std::int64_t next = n + 1 < writes.size() ? writes[n + 1].revision : 0;
      if (makers.empty() || next != (from < events_.size() ? events_[from].revision : 0)) continue;
      if (makers.size() == 1 || !changes_[makers[0]].conditional)
        events_[makers[0]].revision = writes[n].revision;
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

/// Sets the revision of each applied event.
/// \param then  the state of the database before the WAL was read
Result<> number_events(FileSystem& fs, const DataDir& dir, ByteView key, const DbFacts& then,
                       std::vector<KeyEvent>& events) {
  tool::UnlockedFiles files(fs);
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  const raft::Index applied(then.consistent_index);
  const auto end = std::ranges::upper_bound(events, applied, {}, &KeyEvent::index);
  if (!keys || end == events.begin()) return {};
  // Each entry creates at most one revision.
  TRUSS_ASSIGN(
      const auto writes,
      writes_of_key(*keys, key, then.revision, applied.value() - events.front().index.value() + 1));
  Numbering numbering(std::span(events.begin(), end));
  numbering.puts(writes);
  numbering.deletes(writes);
  return {};
}

}  // namespace

Result<std::vector<KeyEvent>> key_history(FileSystem& fs, const DataDir& dir, ByteView key,
                                          const std::function<bool(const LogEntry&)>& filter,
                                          const std::function<void(std::uint64_t)>& progress) {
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
    while (!out.empty() && out.back().index >= last) out.pop_back();  // overwritten by this entry
    if (filter({last, entry->head.term, entry->head.type, entry->data}))
      out.push_back({last, entry->head.term, std::string(entry->data)});
  };
  const auto then = read_db(fs, dir.db);
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  TRUSS_TRY(scan(fs, dir.wal, names, {take, [](const Fault&) {}, progress}));
  for (KeyEvent& event : out) event.committed = event.index <= commit;
  if (then && then->consistent_index <= last.value())
    static_cast<void>(number_events(fs, dir, key, *then, out));
  return out;
}

}  // namespace truss::waltool
