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

/// Defines what a local source means to every command but `verify`. A stopped member's directory
/// means its database plus the entries that waltool::plan_tail() selects. A file means that file.
/// If the WAL cannot be applied, the command uses the database alone, and warns.
///
/// After plan(), a reader calls copy_to_scratch() and reads path() from files(). A command that
/// writes a database passes replay() on, so that the entries are applied at its destination.
class ReplayedSource {
 public:
  /// Borrows `session` and `console`.
  ReplayedSource(Session& session, std::string name, tool::Console& console);

  /// Reads the WAL of a stopped member's directory, and does nothing for other sources.
  /// Errors: `wal_dir` is not empty, and holds no WAL.
  Result<> plan(const std::string& wal_dir);
  /// Applies the planned entries, if there are any, to an unlinked copy in --scratch.
  void copy_to_scratch(const ArchiveOptions& place);
  /// Returns what remains to be applied to a copy of path(), or null. It borrows this object.
  snaptool::Replay replay();
  /// Gives up the replay if that may have caused `error`. Returns whether to try again without it.
  bool give_up_after(const Error& error);
  /// Returns to the source as it is, for the given reason. Does nothing unless it is a directory.
  void skip_replay(const std::string& reason);

  FileSystem& files() const;
  /// Returns the database that a restart would use or, without a plan, the source's name.
  const std::string& path() const;
  /// Opens path(). The result may outlive this object. Errors: those of DbFile::open().
  Result<snaptool::DbFile> open() const;
  /// Whether path() is a database that the member has received, but has not installed yet.
  bool is_leaders_database() const;
  /// Whether the directory has a newer database from the leader, which its WAL does not record.
  bool has_newer_database() const;
  /// Whether the WAL shows committed entries that are left out.
  bool lacks_committed() const;

  /// Warns about every reason why path() may lack acknowledged writes, and sets Session::damage.
  void warn() const;
  void add_to(tool::Record& record) const;

 private:
  Session& session_;
  tool::Console& console_;
  const std::string name_;
  const bool is_directory_;
  std::optional<waltool::WalTail> tail_;
  bool follows_plan_ = false;  ///< `tail_` is set, and its replay has not been given up
  bool replay_failed_ = false;
  std::shared_ptr<snaptool::ScratchDatabase> copy_;
  std::string problem_;
};

}  // namespace truss::snapctl
