#pragma once

#include <memory>
#include <optional>
#include <string>

#include "archive_options.h"
#include "truss/snaptool/scratch_database.h"
#include "truss/tool/report.h"
#include "truss/waltool/wal_tail.h"

namespace truss::snapctl {

/// The database that `cut` and `restore` read. For a data directory, that is a temporary copy to
/// which the WAL has been applied. If the replay is impossible, the command reads the source as it
/// is, and warns. The replay never makes a command fail.
class ReplayedSource {
 public:
  /// Takes the place of prepare_sources() for the source `name`. Borrows the other arguments.
  ReplayedSource(Session& session, const ArchiveOptions& place, std::string name,
                 tool::Console& console);

  /// Does nothing unless the source is a directory.
  void replay();
  /// Returns to the source as it is, for the given reason. Does nothing unless it is a directory.
  void skip_replay(const std::string& reason);
  /// Removes the temporary copy if `error` says that a volume is full, because the copy may have
  /// taken the space of the output. Returns whether the command should try again.
  bool release_space(const Error& error);

  FileSystem& files() const;
  /// Returns what to read from files().
  const std::string& path() const;
  /// Like path(), but returns the directory only if the replay has not settled which database is
  /// the newest. snaptool::cut() then asks the user to choose, if there are two.
  const std::string& path_to_cut() const;

  /// Warns about every reason why path() may lack acknowledged writes, and sets Session::damage.
  void warn() const;
  void add_to(tool::Record& record) const;

 private:
  Result<> try_replay();

  Session& session_;
  const ArchiveOptions& place_;
  tool::Console& console_;
  const std::string name_;
  bool is_directory_ = false;
  std::string database_;  ///< the database that a restart would use; the name without a replay
  bool is_leaders_database_ = false;
  std::unique_ptr<snaptool::ScratchDatabase> copy_;
  std::optional<waltool::TailPlan> plan_;  ///< set if the plan has been carried out
  bool holds_lost_writes_ = false;
  bool newer_received_ = false;
  std::string problem_;
};

}  // namespace truss::snapctl
