#include "sync_recorder.h"

#include <algorithm>

#include "sync_record_format.h"

// Maintains the sync record, a file that says how far the WAL was synced. Errors are ignored,
// because an outdated record is still true. The file also holds a "resume point", from which a
// start can read the WAL. `received_` is a leader's snapshot, which replaces the log once it is
// committed.
namespace truss::wal {

void SyncRecorder::start(FileSystem& fs, const std::string& dir, const Identity& identity,
                         Executor* background) {
  fs_ = &fs;
  path_ = join_path(dir, kSyncRecordName);
  background_ = background;
  record_.identity = identity;
  const auto previous = read_sync_record(fs, dir);
  if (previous && previous->identity == identity) inherit_terms(previous->log);
}

/// A reopened log is known only from its snapshot on. Two logs that share an entry also share all
/// earlier ones, except that every bootstrap and every restore writes its own entries of term 1.
void SyncRecorder::inherit_terms(LogTerms previous) {
  if (record_.log.starts.empty()) return;
  const raft::SnapshotMark first = record_.log.starts.front();
  if (first.term <= raft::Term(1) || previous.term_at(first.index) != first.term) return;
  for (const raft::SnapshotMark& start : record_.log.starts) previous.append(start);
  previous.last_index = record_.log.last_index;
  record_.log = std::move(previous);
}

void SyncRecorder::stop() {
  fs_ = nullptr;
  file_.reset();
}

void SyncRecorder::reset(raft::SnapshotMark mark) {
  record_.log = {};
  record_.log.append(mark);
  received_.reset();
}

void SyncRecorder::appended(const raft::HardState& state, std::span<const raft::Entry> entries) {
  if (received_ && state.commit >= received_->index) reset(*received_);
  for (const raft::Entry& entry : entries) record_.log.append({entry.index, entry.term});
}

void SyncRecorder::snapshot_saved(raft::SnapshotMark mark) {
  const auto term = record_.log.term_at(mark.index);
  // A snapshot that contradicts the log or is beyond its end came from a leader.
  if (term ? *term != mark.term : mark.index > record_.log.last_index) received_ = mark;
}

void SyncRecorder::synced(Position end, const raft::HardState& state) {
  if (fs_ == nullptr) return;
  // The first record, a new term or vote, and a new segment are rare. Their record is synced in the
  // background instead of waiting for the kernel's writeback.
  const bool urgent = bytes_.empty() || end.sequence != record_.end.sequence ||
                      state.term != record_.state.term || state.vote != record_.state.vote;
  record_.end = end;
  record_.state = state;
  encode_sync_record(record_, bytes_);
  if (!file_ && urgent) {
    auto opened = fs_->open(path_, {.write = true, .create = true});
    if (opened) file_ = *std::move(opened);
  }
  if (!file_ || !file_->pwrite(bytes_, 0) || !urgent || background_ == nullptr) return;
  background_->post([file = file_] { (void)file->sync_data(); });
}

void SyncRecorder::offer(const ResumePoint& point) { add_resume_point(points_, point); }

void SyncRecorder::store_resume_point(raft::Index snapshot) {
  const auto last = std::find_if(points_.rbegin(), points_.rend(), [&](const ResumePoint& point) {
    return point.last_index < snapshot;
  });
  if (last == points_.rend() || !file_ || !resumable_) return;
  (void)file_->pwrite(encode_resume_point(*last), kResumePointOffset);
  points_.erase(points_.begin(), last.base());
}

void SyncRecorder::forget_resume_point() {
  resumable_ = false;
  if (file_) (void)file_->pwrite(std::string(kResumePointBytes, '\0'), kResumePointOffset);
}

}  // namespace truss::wal
