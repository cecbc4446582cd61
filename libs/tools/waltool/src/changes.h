#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/waltool/entries.h"

/// Represents WAL entries and database revisions in a form that can be compared. The WAL stores no
/// revision numbers and the database stores no index per revision. However, each revision is
/// created by exactly one entry, and revisions are in the same order as their entries.
namespace truss::waltool {

/// A record in the database's `key` bucket.
struct StoredWrite {
  std::string key;
  std::uint32_t value_sum = 0;
  bool tombstone = false;
  bool leased = false;
  std::int64_t revision = 0;
};
/// Decodes a record of the `key` bucket. *Errors:* kCorruption.
Result<StoredWrite> stored_write(const bolt::KeyValue& record);
/// Returns the first record of `revision`, or nullopt if there is none. *Errors:* kCorruption.
Result<std::optional<StoredWrite>> first_write_of(const bolt::Bucket& keys, std::int64_t revision);

/// The changes to keys that a WAL entry may have made.
struct LoggedChange {
  struct Put {
    std::string key;
    std::optional<std::uint32_t>
        value_sum;  ///< CRC of the value; nullopt if the put keeps the value
  };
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
  std::vector<Put> puts{};                                     ///< from all transaction branches
  std::vector<std::pair<std::string, std::string>> deletes{};  ///< key and range end
  std::optional<Guard> guard{};
  bool conditional = false;  ///< the entry is a transaction with comparisons
  bool sure = false;         ///< the entry creates a revision, unless an alarm or auth rejects it
  bool revokes = false;      ///< the entry revokes a lease, so it may delete any key
  bool sets_rules = false;   ///< the entry changes alarms, users or roles
  bool discarded = false;    ///< the entry is no longer in the WAL, so it may have written anything

  bool writes() const { return !puts.empty() || !deletes.empty() || revokes; }
  bool may_have_made(const StoredWrite& write) const;
};
LoggedChange logged_change(const LogEntry& entry);

/// The changes made by the contiguous WAL entries with indexes in (after, through].
struct LoggedChanges {
  raft::Index after;
  raft::Index through;
  std::vector<LoggedChange> changes{};  ///< one for each entry that writes keys
};

/// Reads the available entries in (after, through], beginning at the segment that holds entry
/// `start`. A change is not marked `sure` if `tx` or a later entry shows that an alarm or
/// authentication may have rejected it.
/// *Errors:* kCorruption if the database is corrupt. A corrupt WAL yields no changes, not an error.
Result<LoggedChanges> read_changes(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                   raft::Index start, raft::Index after, raft::Index through);

}  // namespace truss::waltool
