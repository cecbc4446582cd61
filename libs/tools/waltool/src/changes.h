#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/waltool/entries.h"

/// What entries ask for and what revisions hold, in a form that can be compared. The log numbers no
/// revisions and the db no entries, but each revision is the work of one entry, in their order.
namespace truss::waltool {

/// A record of bucket `key`.
struct StoredWrite {
  std::string key;
  std::uint32_t value_sum = 0;
  bool tombstone = false;
  bool leased = false;
  std::int64_t revision = 0;
};
/// *Errors:* kCorruption.
Result<StoredWrite> stored_write(const bolt::KeyValue& record);
/// The first record of a revision; nullopt if there is none. *Errors:* kCorruption.
Result<std::optional<StoredWrite>> first_write_of(const bolt::Bucket& keys, std::int64_t revision);

/// What an entry may have done to keys.
struct LoggedChange {
  struct Put {
    std::string key;
    std::optional<std::uint32_t> value_sum;  ///< nullopt: the value stays
  };
  /// A transaction that puts if a key was last changed at this revision, as Kubernetes writes; or
  /// the delete of one key.
  struct Guard {
    std::string key;
    std::int64_t revision = 0;  ///< 0: the key isn't there; kAny: it is
    static constexpr std::int64_t kAny = INT64_MIN;
    bool holds(std::int64_t changed_at) const {
      return revision == kAny ? changed_at != 0 : revision == changed_at;
    }
  };

  raft::Index index;
  std::vector<Put> puts{};                                     ///< of all branches
  std::vector<std::pair<std::string, std::string>> deletes{};  ///< key and end
  std::optional<Guard> guard{};
  bool conditional = false;  ///< a transaction with comparisons
  bool sure = false;         ///< it makes a revision, unless an alarm or a permission refuses it
  bool revokes = false;      ///< a lease, and so any key
  bool sets_rules = false;   ///< alarms, users or roles

  bool writes() const { return !puts.empty() || !deletes.empty() || revokes; }
  bool may_have_made(const StoredWrite& write) const;
};
LoggedChange logged_change(const LogEntry& entry);

/// The entries (after, through] of a log, as far back as they follow each other without a gap.
struct LoggedChanges {
  raft::Index after;
  raft::Index through;
  std::vector<LoggedChange> changes{};  ///< of those that write
};

/// Reads as much of the entries (after, through] as is there, from the segment of entry `start` on.
/// No change counts as sure that `tx` or a later entry shows may have been refused.
/// *Errors:* kCorruption of the db. Damage of the log only ends the reading.
Result<LoggedChanges> read_changes(FileSystem& fs, const DataDir& dir, bolt::Tx& tx,
                                   raft::Index start, raft::Index after, raft::Index through);

}  // namespace truss::waltool
