#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "commands.h"
#include "truss/tool/command.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/tool/values.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/judge.h"

namespace truss::walctl {

/// The state and helpers that all walctl commands share.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  enum class SuggestFsck : bool { kNo, kYes };

  Environment environment;
  std::string wal_dir;
  std::string asked;  ///< the directory most recently passed to locate()

  waltool::Services services() const { return {files, environment.names, environment.process}; }
  /// Returns the next command to suggest for `dir`, given what a check has `found`.
  template <class... Found>
  waltool::Advice advise(const std::string& dir, const Found&... found) const {
    return waltool::advise(waltool::situation_of(files, {dir, wal_dir}, found...));
  }
  std::string fsck_command(const std::string& dir) const {
    return advise(dir, waltool::Finding::kUnjudged).next;
  }
  /// Locates `dir` and reads it up to `depth`, with progress bars and warnings of ignored files.
  Result<waltool::Directory> read(const std::string& dir, waltool::Depth depth,
                                  tool::Console& console);
  /// Runs `body` and returns its exit code. If `body` fails, prints the error and returns the
  /// exit code for that error.
  int run(tool::Console& console, const std::function<Result<int>()>& body,
          SuggestFsck suggest = SuggestFsck::kYes);
  Result<datadir::DataDir> locate(const std::string& dir);
  /// Returns the total size of all WAL segments.
  Result<std::uint64_t> log_bytes(const datadir::DataDir& where);
  /// If a process has locked the WAL, names it on standard error, because it may be writing, and
  /// returns true.
  bool report_lock_holder(const datadir::DataDir& where, tool::Console& console);
  /// Fails with kUnavailable if a process has locked the WAL. A dry run calls it instead of taking
  /// the lock, which could keep a member from starting.
  Result<> check_stopped(const datadir::DataDir& where);
  /// If `error` reports a locked WAL, adds the process that holds the lock. Returns the error.
  Error with_holder(Error error, const datadir::DataDir& where);
};

// Each of these functions adds its commands to `root`.
void add_info(tool::Command& root, Session& session);
void add_dump(tool::Command& root, Session& session);
void add_history(tool::Command& root, Session& session);
void add_fsck(tool::Command& root, Session& session);
void add_repair(tool::Command& root, Session& session);
void add_survey(tool::Command& root, Session& session);
void add_remember(tool::Command& root, Session& session);
void add_migrate(tool::Command& root, Session& session);

/// Adds the flag --v2-deprecation, with which the operator gives up the v2 keys, as for a member.
/// `*phase` stays empty without the flag.
void add_v2_option(tool::Command& command, std::string* phase);

/// Returns the result of waltool::starts_by_release() as a table.
tool::Table release_table(const waltool::Evidence& evidence);
/// Prints each line to standard error.
void warn(tool::Console& console, const std::vector<std::string>& lines);
/// How a report shows completed or planned steps.
inline tool::LineStyle step_style() { return {.wrapped = true, .column = "STEP"}; }
/// Returns the IDs of `members` in hexadecimal.
std::vector<std::string> id_texts(const waltool::MemberIds& members);
/// Adds the JSON field `unknown`, which names the fields so far that hold only a placeholder.
void add_unknown(tool::Record& record);
/// Returns an unused path for a temporary directory, in $TMPDIR or /var/tmp.
std::string scratch_path();

}  // namespace truss::walctl
