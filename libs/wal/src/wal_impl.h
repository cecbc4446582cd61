#pragma once

#include <string>
#include <vector>

#include "frame_buffer.h"
#include "preallocator.h"
#include "segment_files.h"
#include "sync_recorder.h"
#include "truss/common/space_claims.h"
#include "truss/wal/wal.h"

namespace truss::wal {

/// Errors: kInvalidArgument, naming the option.
Result<> check_options(const std::string& dir, const Options& options);

/// State and steps of the writer. Every step that fails ends the process.
struct Wal::Impl {
  FileSystem& fs;
  Process& process;
  std::string dir;
  Options options;
  std::vector<HeldSegment> held;  ///< locked segments, oldest first; the last is the tail

  raft::SnapshotMark from;  ///< of open()
  bool readable = false;    ///< opened, read_all() is still to come
  bool failed = false;
  bool closed = false;

  std::string metadata;
  raft::HardState state;       ///< last one appended or read
  bool state_pending = false;  ///< ... and not encoded yet
  FrameBuffer frames;
  std::unique_ptr<File> direct;  ///< the tail once more, for direct writes; null before the first
  std::uint64_t offset = 0;      ///< file offset where `frames` will go
  std::uint64_t filled_to = 0;   ///< of the tail: blocks below were written to
  std::size_t sector_bytes = 0;  ///< of `direct`
  std::uint64_t mean_write_bytes = 0;  ///< a moving average
  double mean_write_entries = 0;       ///< a moving average
  std::uint64_t stray_bytes = 0;  ///< non-zero bytes after `offset` to be cleared before writing
  Preallocator next;
  SpaceClaims* const claims = dynamic_cast<SpaceClaims*>(&fs);  ///< null: a full disk is fatal
  SyncRecorder recorder;
  std::function<bool()> may_cut;  ///< may be null

  raft::Index last_index;
  raft::Index saved_snapshot;  ///< of the last save_snapshot()
  raft::Index durable_index;
  raft::Index durable_commit;
  std::uint64_t syncs = 0;
  std::uint64_t bytes_written = 0;

  Impl(FileSystem& files, Process& owner, std::string where, const Options& with)
      : fs(files),
        process(owner),
        dir(std::move(where)),
        options(with),
        next(fs, dir, options.segment_bytes, options.allocator) {}

  HeldSegment& tail() { return held.back(); }
  bool dirty() const {
    return state_pending || !frames.empty() || durable_index != last_index ||
           durable_commit != state.commit;
  }
  /// Makes the writer append to `log`, the contents of the held segments.
  Result<> continue_after(const ReadResult& log);
  /// Writes the records of `log` again that neither the sync record nor a direct read confirms, and
  /// syncs the tail.
  Result<> sync_unconfirmed(const ReadResult& log);
  /// Ends the process if the step failed.
  void must(const Result<>& result, const char* step);
  /// Encodes the pending hard state: once for all appends between two syncs, and last.
  void add_state();
  void flush();
  Result<> write_frames();
  void sync_file(File& file);
  void sync_directory(const std::string& path);
  /// Zeroes what an interrupted write left after the last good record.
  void clear_stray_bytes();
  /// Starts a new segment. Returns false, and changes nothing, if the disk has no space for one.
  bool cut();
  /// Tells the file system where the records of a new or newly opened tail end.
  void claim_tail();
  /// Allocates space for `entries` in the tail, or else tries to cut it early.
  void make_room(std::span<const raft::Entry> entries);
  /// Writes CRC, METADATA and, unless empty, STATE at the head of a new segment and syncs it.
  void begin_segment(File& file);
  void mark_durable();
  /// Writes the sync record now and after each later sync. Everything appended must be on disk.
  void start_recorder();
};

}  // namespace truss::wal
