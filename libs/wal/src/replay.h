#pragma once

#include <optional>
#include <string>

#include "truss/wal/log_reader.h"
#include "truss/wal/maintenance.h"

namespace truss::wal {

/// Folds the records of a log, from a snapshot mark on, into its contents.
class Replay {
 public:
  explicit Replay(raft::SnapshotMark from) : from_(from), last_index_(from.index) {}

  /// Adds the record that `reader` has just returned.
  /// *Errors:* kCorruption: unknown type, malformed payload, conflicting metadata, a gap between
  /// entries, a snapshot of another term.
  Result<> add(const LogReader& reader, const Record& record);
  /// The contents; `report.tail_*` come from the reader, stray bytes are the caller's to find.
  ReadResult finish(const LogReader& reader);

  /// The snapshots that are recorded after the mark, committed or not.
  const std::vector<raft::SnapshotMark>& later_snapshots() const { return later_snapshots_; }

 private:
  void drop_replaced_by_snapshot();
  Result<> add_metadata(const LogReader& reader, ByteView data);
  Result<> add_entry(const LogReader& reader, ByteView data);
  Result<> add_state(const LogReader& reader, ByteView data);
  Result<> add_snapshot(const LogReader& reader, ByteView data);
  void note_resume_point(const LogReader& reader);
  void make_room(const LogReader& reader);
  void check_entry(const LogReader& reader, const raft::Entry& entry);
  void check_name(const LogReader& reader, const raft::Entry& entry);
  void note(const LogReader& reader, const Place& place, const std::string& finding);

  raft::SnapshotMark from_;
  raft::Index last_index_;  ///< of the last entry, a snapshot or the mark, whichever is highest
  ReadResult result_;
  SharedBytesPool payloads_;
  std::optional<raft::Term> term_at_mark_;  ///< of the entry with the mark's index
  bool entries_replaced_ = false;  ///< the entries continue one that the snapshot contradicts
  std::vector<raft::SnapshotMark> later_snapshots_;
  bool has_metadata_ = false;
  std::optional<std::size_t> segment_with_entry_;
  std::uint64_t sequence_ = 0;  ///< of that segment
};

/// Adds every record of the reader. *Errors:* as LogReader::next and Replay::add.
Result<> replay_all(LogReader& reader, Replay& replay);

/// Implements read_whole_log() for the remaining records of `reader`, whose last segment is `tail`.
/// The replay begins with the reader's segment number `first`. Without one, there are no contents.
Result<WholeLog> read_to_end(LogReader& reader, std::optional<std::size_t> first, File& tail,
                             raft::SnapshotMark from);

}  // namespace truss::wal
