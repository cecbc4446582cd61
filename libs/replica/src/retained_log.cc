#include "retained_log.h"

#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "truss/raft/codec.h"

namespace truss::replica {
namespace {

constexpr std::size_t kMaxCursors = 8;

}  // namespace

void RetainedLog::evict(raft::Index last, std::uint64_t max_bytes, std::uint64_t max_entries) {
  const std::uint64_t count = memory_.last_index() + 1 - memory_.first_index();
  if (last < memory_.first_index()) return;
  if (count <= max_entries && memory_.payload_bytes() <= max_bytes) return;
  note_terms_through(last);
  if (count > max_entries)
    TRUSS_CHECK(memory_.compact(std::min(last, memory_.last_index() - max_entries)).has_value());
  memory_.shed(last, max_bytes);
}

void RetainedLog::note_terms_through(raft::Index index) {
  if (terms_.empty()) {
    terms_end_ = memory_.first_index() - 1;
    terms_.push_back({terms_end_, *memory_.term(terms_end_)});
  }
  while (terms_.back().term != *memory_.term(index)) {
    const raft::Term term = *memory_.term(++terms_end_);
    if (term != terms_.back().term) terms_.push_back({terms_end_, term});
  }
  terms_end_ = index;
}

void RetainedLog::drop_through(raft::Index index) {
  if (index < first_index()) return;
  if (index + 1 >= memory_.first_index()) {
    forget_evicted();
    (void)memory_.compact(index);
    return;
  }
  while (terms_.size() > 1 && terms_[1].index <= index) terms_.pop_front();
  terms_.front().index = index;
  // An open segment would keep its disk space.
  std::erase_if(cursors_, [index](const Cursor& cursor) { return cursor.next <= index; });
}

void RetainedLog::replace(const raft::Snapshot& snapshot) {
  forget_evicted();
  TRUSS_CHECK(memory_.apply_snapshot({{}, snapshot.metadata}).has_value());
  snapshot_ = snapshot;
}

void RetainedLog::set_snapshot(const raft::Snapshot& snapshot) {
  const raft::SnapshotMetadata& meta = snapshot.metadata;
  TRUSS_CHECK(meta.index > snapshot_.metadata.index && meta.index <= last_index());
  snapshot_ = snapshot;
}

void RetainedLog::forget_evicted() const {
  terms_.clear();
  cursors_.clear();
}

raft::StorageResult<raft::Term> RetainedLog::term(raft::Index index) const {
  if (index + 1 >= memory_.first_index() || index + 1 < first_index()) return memory_.term(index);
  return std::prev(std::ranges::upper_bound(terms_, index, {}, &raft::SnapshotMark::index))->term;
}

raft::StorageResult<void> RetainedLog::entries(raft::Index lo, raft::Index hi,
                                               std::uint64_t max_bytes,
                                               std::vector<raft::Entry>& out) const {
  if (lo >= memory_.first_index() || lo < first_index())
    return memory_.entries(lo, hi, max_bytes, out);
  const std::size_t before = out.size();
  Cursor cursor = take_cursor(lo);
  // The entry that crosses the limit is included, because the cursor cannot go back.
  for (std::uint64_t bytes = 0;
       cursor.next < std::min(hi, memory_.first_index()) && bytes <= max_bytes;) {
    Result<raft::Entry> entry = read_entry(cursor);
    if (!entry) {
      logger_.error("cannot read old entries from the WAL; a lagging follower will get a snapshot",
                    {{"error", entry.error().message}});
      out.resize(before);
      forget_evicted();
      return memory_.entries(lo, hi, max_bytes, out);
    }
    bytes += raft::encoded_size(*entry);
    out.push_back(*std::move(entry));
  }
  cursors_.push_front(std::move(cursor));
  if (cursors_.size() > kMaxCursors) cursors_.pop_back();
  return {};
}

RetainedLog::Cursor RetainedLog::take_cursor(raft::Index next) const {
  const auto found = std::ranges::find(cursors_, next, &Cursor::next);
  if (found == cursors_.end()) return {next};
  Cursor cursor = std::move(*found);
  cursors_.erase(found);
  return cursor;
}

/// An old cursor does not see what has been written since it began, so it gets a second attempt.
Result<raft::Entry> RetainedLog::read_entry(Cursor& cursor) const {
  if (Result<raft::Entry> entry = scan(cursor)) return entry;
  TRUSS_ASSIGN(auto all, wal::list_segments(files_, dir_));
  TRUSS_ASSIGN(const auto needed, wal::select_segments(dir_, std::move(all), cursor.next));
  cursor.reader.reset();
  cursor.segments.assign(needed.begin(), needed.end());
  return scan(cursor);
}

/// The WAL also has entries that a later leader has replaced. Their terms tell them apart.
Result<raft::Entry> RetainedLog::scan(Cursor& cursor) const {
  const raft::Term wanted = *term(cursor.next);
  while (cursor.reader || !cursor.segments.empty()) {
    if (!cursor.reader) {
      const std::string path = join_path(dir_, cursor.segments.front().file_name());
      cursor.segments.pop_front();
      TRUSS_ASSIGN(cursor.file, files_.open(path, {}));
      cursor.reader.emplace(std::vector<wal::SegmentSource>{{path, cursor.file.get()}});
    }
    wal::Record record;
    TRUSS_ASSIGN(const bool found, cursor.reader->next(record));
    if (!found) cursor.reader.reset();
    if (!found || record.type != wal::RecordType::kEntry) continue;
    ByteView payload;
    TRUSS_ASSIGN(raft::Entry entry, raft::decode_entry_head(record.data, payload));
    if (entry.index != cursor.next || entry.term != wanted) continue;
    entry.data = SharedBytes::copy(payload);
    ++cursor.next;
    return entry;
  }
  return fail(Code::kCorruption,
              dir_ + ": the WAL lacks entry " + std::to_string(cursor.next.value()));
}

}  // namespace truss::replica
