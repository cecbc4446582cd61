#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/process.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/record.h"

namespace truss::wal {

struct Options {
  /// A segment is cut once it is this long, so it may exceed it by one batch.
  std::uint64_t segment_bytes = 64'000'000;
  /// Its `refuse_synced_hole` has no effect without `sync`.
  ReadLimits limits{};
  /// False is --unsafe-no-fsync: nothing is ever synced.
  bool sync = true;
  /// Where the next segment is preallocated; null: by the WAL's own thread, when it cuts.
  Executor* allocator = nullptr;
  /// The unit of synced writes on a file system that does not implement SectorSizes. It must be a
  /// power of two up to 4096.
  std::size_t sector_bytes = kDirectAlign;
  /// Describes each sync in the file `last-sync`, so that reading also notices the loss of the last
  /// records. That costs one small write to the page cache for each sync. With false, the WAL
  /// leaves the file alone until Wal::record_syncs(). The option has no effect without `sync`.
  bool sync_record = true;
};

/// A place between two records from which a reader can continue, as from the start of a segment.
/// A replay from a snapshot above `last_index` needs no record before it.
struct ResumePoint {
  std::uint64_t sequence = 0;  ///< of the segment
  std::uint64_t offset = 0;
  std::uint32_t crc = 0;  ///< the rolling CRC of the records before it
  raft::Index last_index{};
};

/// What a reader saw besides the log's contents. Findings never make a log unreadable: etcd reads
/// such a log too. They are for the caller to log or to act on.
struct ReadReport {
  /// A SNAPSHOT record equal to the mark asked for was there. A server that starts anyway, as
  /// etcd's does, must be sure of its snapshot by valid_snapshots().
  bool snapshot_found = false;
  std::uint64_t records = 0;
  std::string tail_path;          ///< last segment
  std::uint64_t tail_offset = 0;  ///< where its good records end
  /// Length of [tail_offset, last non-zero byte]: 0 in an intact log, a torn write after a crash.
  std::uint64_t stray_bytes = 0;
  /// Suspicions, one line each: term or commit going back, commit past the last entry, an older
  /// segment that ends early, a segment's name that disagrees with its entries.
  std::vector<std::string> findings;
  std::uint32_t tail_crc = 0;  ///< the rolling CRC at `tail_offset`
  raft::Index last_index{};    ///< of the last entry, or of a snapshot if that is higher
  std::vector<ResumePoint> resume_points{};  ///< a sample, in log order
};

/// The contents of a log from a snapshot mark on.
struct ReadResult {
  std::string metadata;  ///< payload of METADATA, see decode_identity
  raft::HardState hard_state;
  /// Entries above the mark, consecutive. Those above hard_state.commit may not be committed.
  /// Entries that a later entry or the snapshot at the mark has replaced are left out.
  std::vector<raft::Entry> entries;
  ReadReport report;
};

/// Raises the commit index of `log` to `applied`, the last entry in a durable state machine. A new
/// commit index alone is not synced, so after a crash it can be lower. Returns true if it was.
bool commit_applied(ReadResult& log, raft::Index applied);

/// The write-ahead log of one member, bytes as etcd's.
///
/// Life: create() or open(); after open(), read_all() once; then append, save, cut by itself;
/// close(). Dropping it without close() is a crash: buffered records and the `N.tmp` file stay as
/// they are.
///
/// A failed write, sync, cut or directory sync is never retried: it goes to Process::fatal. So the
/// writing functions return nothing: when they return, it is done.
///
/// *Lives on:* WAL thread. *Source:* etcd wal/wal.go, wal/file_pipeline.go.
class Wal {
 public:
  /// Creates a log in `dir`, which may already exist, be a mount point and hold other files. After
  /// a crash there is a complete log or none. The parent directory must exist.
  /// \param metadata  payload of METADATA: any bytes, or encode_identity() for etcd
  /// *Errors:* kAlreadyExists if there is a log; kFailedPrecondition if one is being made;
  /// kInvalidArgument for options that cannot work; I/O.
  /// *Durability:* log, its name and its directory are on disk.
  [[nodiscard]] static Result<std::unique_ptr<Wal>> create(FileSystem& fs, Process& process,
                                                           std::string dir, ByteView metadata,
                                                           const Options& options);

  /// Opens the log for reading from `from` and then writing, and locks its segments.
  /// *Errors:* kNotFound if no segment reaches back to `from`; kUnavailable if locked by another
  /// process; kCorruption if segments are missing; kInvalidArgument as for create(); I/O errors.
  /// Nothing is changed.
  [[nodiscard]] static Result<std::unique_ptr<Wal>> open(FileSystem& fs, Process& process,
                                                         std::string dir, raft::SnapshotMark from,
                                                         const Options& options);

  ~Wal();
  Wal(const Wal&) = delete;
  Wal& operator=(const Wal&) = delete;

  /// Reads the log from the mark given to open(). Once, and before any write.
  /// *Errors:* is_torn() - call repair() once, open again; kCorruption - damage, lost synced
  /// entries, or a term that contradicts the mark; kFailedPrecondition - a second call, or one
  /// after create() or close(). Nothing is changed. *Durability:* what it returns is on disk (a
  /// killed predecessor may have left it in the cache).
  [[nodiscard]] Result<ReadResult> read_all();

  /// Replaces read_all() for a caller that has read the log from the same mark before it took the
  /// locks, and has found no torn tail.
  /// *Errors:* kUnavailable if the log has been written since; I/O. Nothing is changed.
  /// *Durability:* as for read_all().
  [[nodiscard]] Result<> resume_after(const ReadResult& log);

  /// Takes the entries behind what is buffered, and the hard state unless it is empty. Payloads
  /// above some hundred bytes are shared, not copied. Nothing for empty arguments.
  ///
  /// Invariant: between two syncs one STATE record is written, the last one, after all entries.
  /// find_hole() rests on it.
  /// *Durability:* none before sync().
  void append(const raft::HardState& state, std::span<const raft::Entry> entries);

  /// Writes what is buffered, one fdatasync, then cuts the segment if it is full.
  /// *Durability:* everything appended is on disk.
  void sync();

  /// append(), then sync() if etcd would: entries, or a new term or vote. True if it synced.
  /// A new commit index alone is written by the next sync (see commit_applied()), unless it commits
  /// a saved snapshot.
  bool save(const raft::HardState& state, std::span<const raft::Entry> entries);

  /// Appends a SNAPSHOT record and syncs. The `.snap` file must be on disk already.
  /// \param conf_state  membership at the mark; null at level 3.4
  void save_snapshot(raft::SnapshotMark mark, const raft::ConfState* conf_state);

  /// Syncs the term and vote of `state`, with the last saved snapshot's index as the commit index.
  /// A restart ignores a leader's snapshot until then, so later entries would follow a gap. save()
  /// does this automatically; call it before append().
  void commit_snapshot(const raft::HardState& state);

  /// Starts the sync record (see sync_record.h) of a WAL that was opened without
  /// Options::sync_record. Syncs first if dirty(). Writes no record without Options::sync.
  void record_syncs();
  /// Removes the resume point from the sync record and stores no other, so that the next start
  /// reads the whole WAL (see resume.h).
  void forget_resume_point();

  /// From now on, calls `may_cut` before it begins a new segment. While that returns false, the
  /// last segment grows beyond Options::segment_bytes.
  void cut_only_if(std::function<bool()> may_cut);

  /// Unlocks the segments that hold nothing above `index`, so that purge() may take them. The one
  /// that holds `index` stays.
  void release_to(raft::Index index);

  /// Ends cleanly: syncs, removes the preallocated `N.tmp`, drops the locks. No calls after it.
  void close();

  /// Index of the last entry (or snapshot, if higher) appended or read.
  raft::Index last_index() const;
  /// Last entry and commit index known to be on disk: what a backend commit may build on.
  raft::Index durable_index() const;
  raft::Index durable_commit() const;
  /// True if append() left something that is not on disk yet.
  bool dirty() const;
  /// The path under which the last segment was opened or created. Not after close().
  const std::string& tail_path() const;
  /// Counts since create() or open(): fdatasyncs of the log, bytes written to it.
  std::uint64_t syncs() const;
  std::uint64_t bytes_written() const;

 private:
  struct Impl;
  explicit Wal(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// A log opened for writing, with its contents.
struct OpenedWal {
  std::unique_ptr<Wal> wal;
  ReadResult contents;
  bool repaired = false;  ///< the tail was torn and has been cut
};

/// open() and read_all(), with one repair() of a torn tail between two tries, as a server starts.
/// *Errors:* as theirs.
[[nodiscard]] Result<OpenedWal> open_and_read(FileSystem& fs, Process& process,
                                              const std::string& dir, raft::SnapshotMark from,
                                              const Options& options);

}  // namespace truss::wal
