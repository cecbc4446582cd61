#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/wal/record.h"

/// The sync record tells corruption from a torn write. The writer overwrites it after each sync and
/// before it returns, so everything that the record describes was on disk. The record itself is not
/// synced each time, so it may be outdated after a power failure, or after etcd has written the
/// WAL. See docs/decisions/0023-wal-repair.md.
namespace truss::wal {

/// The name of the file in the WAL directory.
inline constexpr const char* kSyncRecordName = "last-sync";

/// A byte in a WAL, which keeps its meaning when older segments are deleted.
struct Position {
  std::uint64_t sequence = 0;
  std::uint64_t offset = 0;

  friend auto operator<=>(const Position&, const Position&) = default;
};

/// Whether a log that ends with `a` is less up to date than one that ends with `b`.
inline bool is_behind(raft::SnapshotMark a, raft::SnapshotMark b) {
  return a.term != b.term ? a.term < b.term : a.index < b.index;
}

/// The last index of a raft log, and the terms of its most recent entries.
struct LogTerms {
  static constexpr std::size_t kMaxTerms = 16;

  /// Notes an entry, which replaces all entries from its index on.
  void append(raft::SnapshotMark entry);
  /// Returns nullopt for an index that is too old or beyond the end.
  std::optional<raft::Term> term_at(raft::Index index) const;
  raft::SnapshotMark last() const {
    return {last_index, starts.empty() ? raft::Term() : starts.back().term};
  }
  friend bool operator==(const LogTerms&, const LogTerms&) = default;

  std::vector<raft::SnapshotMark> starts;  ///< the first known entry of each term, ascending
  raft::Index last_index;
};

/// Returns what ties a sync record to the WAL with this metadata. That is etcd's identity, or for
/// any other metadata no node ID and the CRC-32C of the metadata as the cluster ID.
Identity sync_identity(ByteView metadata);

struct SyncRecord {
  Identity identity;  ///< see sync_identity()
  Position end;       ///< the WAL was synced up to here
  raft::HardState state;
  LogTerms log;
};

/// Replaces the contents of `out`. The result fits into one sector.
void encode_sync_record(const SyncRecord& record, std::string& out);
/// Returns nullopt unless the bytes are an intact record.
std::optional<SyncRecord> decode_sync_record(ByteView bytes);
/// Returns nullopt if the WAL in `dir` has no readable record. If the WAL may be in use, call this
/// before reading the segments.
std::optional<SyncRecord> read_sync_record(FileSystem& fs, const std::string& dir);

}  // namespace truss::wal
