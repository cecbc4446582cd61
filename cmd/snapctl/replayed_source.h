#pragma once

#include <memory>
#include <optional>
#include <string>

#include "archive_options.h"
#include "truss/snaptool/scratch_database.h"
#include "truss/tool/report.h"
#include "truss/waltool/wal_tail.h"

namespace truss::snapctl {

/// Whether `name` is a directory other than a backup archive.
bool names_data_dir(const Session& session, const std::string& name);

/// Describes an error that arose while the temporary file `path` in --scratch was being written.
Error about_scratch(const Session& session, Error error, const std::string& path);

/// Defines what a local source means to every command but `verify`. A stopped member's directory
/// means its database plus the entries that waltool::plan_tail() selects. A file means that file.
///
/// After plan(), a reader calls copy_to_scratch() and reads path() from files(). A command that
/// writes a database passes replay() on, so that the entries are applied at its destination.
class ReplayedSource {
 public:
  /// Borrows `session` and `console`.
  ReplayedSource(Session& session, std::string name, tool::Console& console);

  /// Reads the WAL of a stopped member's directory, and does nothing for other sources. `wal_dir`
  /// is the member's --wal-dir, and may be empty.
  /// Errors: kUnavailable if the member is running, after which this object means the database
  /// alone; kCorruption or kFailedPrecondition if the WAL cannot be applied; those of
  /// DbFile::open().
  Result<> plan(const std::string& wal_dir);
  /// Applies the planned entries, if there are any, to an unlinked copy in --scratch.
  /// Errors: those of ScratchDatabase::create().
  Result<> copy_to_scratch(const ArchiveOptions& place);
  /// Returns what remains to be applied to a copy of path(), or null. It borrows this object.
  snaptool::Replay replay() const;
  /// Fails with kCorruption if the source's last commit is unreadable, and no WAL replaces it.
  Result<> check_last_commit() const;

  FileSystem& files() const;
  /// Returns the database that a restart would use or, without a plan, the source's name.
  const std::string& path() const;
  /// Opens path(). The result may outlive this object. Errors: those of DbFile::open().
  Result<snaptool::DbFile> open() const;
  bool has_wal() const { return tail_.has_value(); }
  /// Whether path() is a database that the member has received, but has not installed yet.
  bool is_leaders_database() const;
  /// Identifies the entries that are applied, equally in every copy of the directory.
  /// Requires has_wal().
  std::string wal_fingerprint() const;

  /// Prints what the user should know about the source, and sets Session::damage.
  void warn() const;
  void add_to(tool::Record& record) const;

 private:
  /// Returns the error for a directory that cannot be read completely.
  Unexpected incomplete(Code code, const std::string& reason, const std::string& db,
                        Suggestion next = {}) const;
  Result<> check_complete(const waltool::WalTail& tail) const;

  Session& session_;
  tool::Console& console_;
  const std::string name_;
  const bool is_directory_;
  std::optional<waltool::WalTail> tail_;
  std::shared_ptr<snaptool::ScratchDatabase> copy_;
};

}  // namespace truss::snapctl
