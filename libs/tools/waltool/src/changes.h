#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "history/history.h"
#include "truss/bolt/bolt.h"
#include "truss/waltool/entries.h"

/// Represents WAL entries and database revisions in a form that can be compared. The WAL stores no
/// revision numbers and the database stores no index per revision. However, each revision is
/// created by exactly one entry, and revisions are in the same order as their entries.
namespace truss::waltool {

/// A record in the database's `key` bucket.
struct StoredWrite {
  std::string key;
  std::uint64_t digest = 0;
  bool tombstone = false;
  std::int64_t revision = 0;
};
/// Decodes a record of the `key` bucket. *Errors:* kCorruption.
Result<StoredWrite> stored_write(const bolt::KeyValue& record);
/// Returns the first record of `revision`, or nullopt if there is none. *Errors:* kCorruption.
Result<std::optional<StoredWrite>> first_write_of(const bolt::Bucket& keys, std::int64_t revision);

/// The changes to keys that a WAL entry may have made.
struct LoggedChange {
  /// The condition under which the entry changes a key. Two kinds of entry have a guard: a
  /// transaction that puts if a key has a given mod revision (as Kubernetes does), and the delete
  /// of a single key.
  struct Guard {
    std::string key;
    std::int64_t revision =
        0;  ///< the expected mod revision; 0: the key is absent; kAny: it exists
    static constexpr std::int64_t kAny = INT64_MIN;
    bool holds(std::int64_t changed_at) const {
      return revision == kAny ? changed_at != 0 : revision == changed_at;
    }
  };

  raft::Index index;
  history::Request request{};
  std::optional<Guard> guard{};
  bool must_create_revision = false;  ///< unless an alarm or auth rejects the entry
  bool discarded = false;  ///< the entry is no longer in the WAL, so it may have written anything

  bool may_have_made(const StoredWrite& write) const;
};

/// The changes made by the contiguous WAL entries with indexes in (after, through].
struct LoggedChanges {
  raft::Index after;
  raft::Index through;
  std::vector<LoggedChange> changes{};  ///< one for each entry that writes keys
  history::Keys keys{};                 ///< the changes point into this
};

/// Reads the available entries in (after, through], beginning at the segment that holds entry
/// `start`. A change is not marked `must_create_revision` if `tx` or a later entry shows that an
/// alarm or authentication may have rejected it.
/// *Errors:* kCorruption if the database is corrupt. A corrupt WAL yields no changes, not an error.
Result<LoggedChanges> read_changes(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                   raft::Index start, raft::Index after, raft::Index through);
/// Like read_changes(), but reads all segments and skips corrupt records. The caller must know that
/// the entries in (after, through] are intact.
Result<LoggedChanges> read_changes_past_corruption(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                                   raft::Index after, raft::Index through);

}  // namespace truss::waltool
