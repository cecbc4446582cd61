#pragma once

#include <optional>
#include <string>

#include "truss/display/transaction.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/revisions.h"

namespace truss::waltool {

/// Describes puts and transactions. The WAL does not record which branch of a transaction ran, so
/// the first such lookup costs one more pass over the WAL and the database. Thread: one.
class ReadableRequests {
 public:
  /// All arguments are borrowed. If branches cannot be determined, `coverage` receives the reason.
  ReadableRequests(FileSystem& fs, const DataDir& dir, const display::ValueDisplay& shown,
                   LogCoverage& coverage)
      : fs_(fs), dir_(dir), shown_(shown), coverage_(coverage) {}

  const display::ValueDisplay& shown() const { return shown_; }
  /// Describes a put or a transaction. Returns nullopt for other requests, or if the display
  /// options do not ask for readable output.
  std::optional<std::string> text(const LogEntry& entry);
  /// Adds the field `txn` for a transaction. It names the branch only if the display is readable.
  void write(JsonWriter& json, const LogEntry& entry);
  /// Returns the values that the entry may have written to `key`, with nullopt for a deletion.
  /// It omits the branches that are known not to have run.
  std::vector<std::optional<ByteView>> possible_writes(const LogEntry& entry, ByteView key);
  /// Returns whether the WAL or the database shows that the entry is committed. etcd can apply an
  /// entry long before its WAL records the commit. Call it after text() or write().
  bool is_committed(const LogEntry& entry);

 private:
  display::Branch branch_of(const LogEntry& entry);

  FileSystem& fs_;
  const DataDir& dir_;
  const display::ValueDisplay& shown_;
  LogCoverage& coverage_;
  std::optional<EntryEffects> effects_;
  std::optional<raft::Index> applied_;
};

}  // namespace truss::waltool
