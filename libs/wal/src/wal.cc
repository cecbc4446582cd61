#include "truss/wal/wal.h"

#include <algorithm>

#include "truss/common/check.h"
#include "truss/common/sector_size.h"
#include "truss/raft/codec.h"
#include "wal_impl.h"

namespace truss::wal {
namespace {

/// Buffered frames beyond this go to the file without waiting for sync().
constexpr std::uint64_t kFlushBytes = 1 << 20;
/// Zeros written ahead of the records.
constexpr std::uint64_t kAheadBytes = 128 << 10;
/// Zeros double the bytes that are written, which pays off only if syncs share their blocks.
constexpr std::uint64_t kSmallWriteBytes = 2 << 10;
/// If the average sync covers this many entries, its latency limits the throughput. Zeros then also
/// pay off for larger writes.
constexpr double kBusyWriteEntries = 16;
constexpr std::uint64_t kBusyWriteBytes = 16 << 10;
constexpr std::uint64_t kRoomAfterClose = 2 << 20;

std::uint64_t next_multiple(std::uint64_t value, std::uint64_t unit) {
  return (value + unit - 1) / unit * unit;
}

}  // namespace

Result<> check_options(const std::string& dir, const Options& options) {
  if (options.sector_bytes > 0 && kDirectAlign % options.sector_bytes == 0) return {};
  return fail(Code::kInvalidArgument, "wal " + dir + ": sector_bytes is " +
                                          std::to_string(options.sector_bytes) +
                                          "; use a power of two up to 4096");
}

void Wal::Impl::must(const Result<>& result, const char* step) {
  if (result) return;
  failed = true;
  process.fatal("wal " + dir + ": " + step + " failed: " + result.error().message +
                "; data written since the last successful sync may be lost");
}

void Wal::Impl::sync_file(File& file) {
  if (!options.sync) return;
  ++syncs;
  must(file.sync_data(), "sync");
}

void Wal::Impl::sync_directory(const std::string& path) {
  if (options.sync) must(fs.sync_dir(path), "directory sync");
}

void Wal::Impl::clear_stray_bytes() {
  File& file = *tail().file;
  must(write_zeros(file, offset, offset + stray_bytes), "write");
  sync_file(file);
  stray_bytes = 0;
}

void Wal::Impl::add_state() {
  if (!state_pending) return;
  frames.add(RecordType::kState, raft::encoded(state));
  state_pending = false;
}

/// Past the page cache, if a sync will follow anyway: that costs half of the processor.
///
/// The sync that first fills a preallocated block also waits for the file system's journal. So with
/// small writes blocks are filled many at a time, and most syncs find theirs used before. The first
/// write to a block covers all of it, because the file system would otherwise zero the rest itself.
Result<> Wal::Impl::write_frames() {
  if (!options.sync) return frames.write_to(*tail().file, offset);
  if (!direct) {
    TRUSS_ASSIGN(direct, fs.open(tail().path, {.write = true, .direct = true}));
    auto* const sizes = dynamic_cast<SectorSizes*>(&fs);
    sector_bytes = sizes != nullptr ? sizes->sector_bytes(dir) : options.sector_bytes;
  }
  mean_write_bytes = (7 * mean_write_bytes + frames.bytes()) / 8;
  const raft::Index waiting_from = std::min(durable_index, last_index);
  const auto waiting = static_cast<double>(last_index - waiting_from);
  mean_write_entries += (waiting - mean_write_entries) / 32;
  const std::uint64_t end = offset + frames.bytes();
  if (end <= filled_to) {
    return frames.write_sectors_to(*direct, offset, next_multiple(end, sector_bytes), sector_bytes);
  }
  const bool busy = mean_write_entries >= kBusyWriteEntries;
  const std::uint64_t limit = busy ? kBusyWriteBytes : kSmallWriteBytes;
  const std::uint64_t ahead = mean_write_bytes < limit ? kAheadBytes : 0;
  filled_to =
      next_multiple(std::max(end, std::min(end + ahead, options.segment_bytes)), kDirectAlign);
  return frames.write_sectors_to(*direct, offset, filled_to, sector_bytes);
}

void Wal::Impl::flush() {
  if (frames.empty()) return;
  if (stray_bytes > 0) clear_stray_bytes();
  next.prepare();  // not before the first write: a log that is refused after all stays as it was
  const std::uint64_t bytes = frames.bytes();
  const Result<> written = write_frames();
  // Before a failure ends the process: what is torn down then (in simulations) finds buffer and
  // offset in step.
  offset += bytes;
  bytes_written += bytes;
  must(written, "write");
}

void Wal::Impl::mark_durable() {
  TRUSS_CHECK(!failed, "data would count as synced after a failed write or sync");
  durable_index = last_index;
  durable_commit = state.commit;
  recorder.synced({tail().name.sequence, offset}, state);
  recorder.offer({tail().name.sequence, offset, frames.crc(), last_index});
}

void Wal::Impl::start_recorder() {
  if (!options.sync || recorder.started()) return;
  recorder.start(fs, dir, sync_identity(metadata), options.allocator);
  mark_durable();
  recorder.store_resume_point(from.index);
}

void Wal::Impl::begin_segment(File& file) {
  frames.next_file();
  frames.add_crc();
  frames.add(RecordType::kMetadata, metadata);
  if (!state.empty()) frames.add(RecordType::kState, raft::encoded(state));
  offset = frames.bytes();
  bytes_written += offset;
  must(frames.write_to(file, 0), "write");
  sync_file(file);
}

void Wal::Impl::claim_tail() {
  if (claims != nullptr) (void)claims->claim(tail().path, offset);
}

void Wal::Impl::make_room(std::span<const raft::Entry> entries) {
  constexpr std::uint64_t kFrameOverheadBytes = 64;
  if (claims == nullptr) return;
  std::uint64_t end = offset + frames.bytes() + kAheadBytes + kDirectAlign;
  for (const raft::Entry& entry : entries) end += entry.data.size() + kFrameOverheadBytes;
  if (claims->claim(tail().path, end)) return;
  add_state();
  flush();
  (void)cut();
}

bool Wal::Impl::cut() {
  if (may_cut && !may_cut()) return false;
  auto ready = next.take();
  if (!ready && claims != nullptr && is_out_of_space(ready.error())) return false;
  // The truncation frees the old tail's disk reserve, so the new one must survive a power failure.
  if (ready && claims != nullptr) {
    sync_file(*ready->file);
    sync_directory(dir);
  }
  // The old tail ends at its last record, for good, before a newer segment can be seen.
  must(tail().file->truncate(offset), "truncate");
  sync_file(*tail().file);
  mark_durable();

  must(ready ? Result<>() : Unexpected(ready.error()), "preallocation of a segment");
  begin_segment(*ready->file);
  const SegmentName name{tail().name.sequence + 1, last_index + 1};
  std::string path = join_path(dir, name.file_name());
  must(fs.rename(ready->path, path), "rename");
  sync_directory(dir);
  held.push_back({name, std::move(path), std::move(ready->file)});
  direct.reset();
  filled_to = stray_bytes = 0;
  claim_tail();
  mark_durable();
  next.prepare();
  return true;
}

Wal::Wal(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Wal::~Wal() = default;

void Wal::append(const raft::HardState& state, std::span<const raft::Entry> entries) {
  Impl& w = *impl_;
  TRUSS_CHECK(!w.readable && !w.closed, "append requires a WAL that is open for writing");
  w.make_room(entries);
  for (const raft::Entry& entry : entries) {
    const bool follows = &entry == entries.data() ? entry.index <= w.last_index + 1
                                                  : entry.index == w.last_index + 1;
    TRUSS_CHECK(follows, "entries appended with a gap");
    w.frames.add_entry(entry);
    w.last_index = entry.index;
    if (w.frames.bytes() >= kFlushBytes) w.flush();
  }
  w.recorder.appended(state, entries);
  if (!state.empty()) {
    w.state = state;
    w.state_pending = true;
  }
}

void Wal::sync() {
  Impl& w = *impl_;
  TRUSS_CHECK(!w.readable && !w.closed, "sync requires a WAL that is open for writing");
  w.add_state();
  w.flush();
  if (w.offset >= w.options.segment_bytes && w.cut()) return;
  w.sync_file(*w.tail().file);
  w.mark_durable();
}

bool Wal::save(const raft::HardState& state, std::span<const raft::Entry> entries) {
  if (state.empty() && entries.empty()) return false;
  const raft::HardState before = impl_->state;
  const raft::Index snapshot = impl_->saved_snapshot;
  const bool commits_snapshot = before.commit < snapshot && snapshot <= state.commit;
  if (commits_snapshot && !entries.empty()) commit_snapshot(state);
  append(state, entries);
  const bool same_vote = state.term == before.term && state.vote == before.vote;
  if (entries.empty() && same_vote && !commits_snapshot) return false;
  sync();
  return true;
}

void Wal::save_snapshot(raft::SnapshotMark mark, const raft::ConfState* conf_state) {
  Impl& w = *impl_;
  TRUSS_CHECK(!w.readable && !w.closed, "save_snapshot requires a WAL that is open for writing");
  w.make_room({});
  SnapshotRecord record{mark, std::nullopt};
  if (conf_state != nullptr) record.conf_state = *conf_state;
  w.frames.add(RecordType::kSnapshot, encode_snapshot_record(record));
  w.last_index = std::max(w.last_index, mark.index);
  w.saved_snapshot = mark.index;
  w.recorder.snapshot_saved(mark);
  sync();
  w.recorder.store_resume_point(mark.index);
}

void Wal::commit_snapshot(const raft::HardState& state) {
  if (state.empty()) return;
  append({state.term, state.vote, std::max(impl_->saved_snapshot, impl_->state.commit)}, {});
  sync();
}

void Wal::record_syncs() {
  Impl& w = *impl_;
  TRUSS_CHECK(!w.readable && !w.closed, "record_syncs requires a WAL that is open for writing");
  if (w.dirty()) sync();
  w.start_recorder();
}

void Wal::forget_resume_point() { impl_->recorder.forget_resume_point(); }

void Wal::release_to(raft::Index index) {
  if (impl_->readable) return;  // read_all() still needs the segments.
  auto& held = impl_->held;
  const auto above = std::find_if(held.begin(), held.end(), [&](const HeldSegment& segment) {
    return segment.name.first_index >= index;
  });
  const auto kept = above == held.begin() ? held.begin() : std::prev(above);
  held.erase(held.begin(), kept);
}

void Wal::close() {
  if (impl_->closed) return;
  if (!impl_->readable && !impl_->failed) sync();
  // On a full disk, the next start needs either space in the tail or the next segment.
  if (claim_space(impl_->fs, impl_->tail().path, impl_->offset + kRoomAfterClose)) {
    impl_->next.discard();
  }
  impl_->direct.reset();
  impl_->recorder.stop();
  impl_->held.clear();
  impl_->closed = true;
}

void Wal::cut_only_if(std::function<bool()> may_cut) { impl_->may_cut = std::move(may_cut); }

raft::Index Wal::last_index() const { return impl_->last_index; }
raft::Index Wal::durable_index() const { return impl_->durable_index; }
raft::Index Wal::durable_commit() const { return impl_->durable_commit; }
bool Wal::dirty() const { return impl_->dirty(); }
const std::string& Wal::tail_path() const { return impl_->tail().path; }
std::uint64_t Wal::syncs() const { return impl_->syncs; }
std::uint64_t Wal::bytes_written() const { return impl_->bytes_written; }

}  // namespace truss::wal
