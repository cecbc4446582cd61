#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "commands.h"
#include "truss/tool/command.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/tool/values.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/situation.h"

namespace truss::walctl {

/// The state and helpers that all walctl commands share.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  enum class SuggestFsck : bool { kNo, kYes };

  Environment environment;
  std::string wal_dir;
  std::string asked;  ///< the directory most recently passed to locate()

  /// Returns the next command to suggest for `dir`, given what a check has `found`.
  template <class... Found>
  waltool::Advice advise(const std::string& dir, const Found&... found) const {
    return waltool::advise(waltool::situation_of(files, {dir, wal_dir}, found...));
  }
  std::string fsck_command(const std::string& dir) const {
    return advise(dir, waltool::Finding::kUnjudged).next;
  }
  /// Calls examine(), and adds a forecast of what a Truss member would do when started on the
  /// directory.
  Result<waltool::Evidence> forecast(const std::string& dir, tool::Console& console);
  /// Calls forecast(), but keeps the forecast only if the member would start without a repair. A
  /// command that makes no repair then accepts every directory that fsck reports as CLEAN.
  Result<waltool::Evidence> examine_for_edit(const std::string& dir, tool::Console& console);
  /// Runs `body` and returns its exit code. If `body` fails, prints the error and returns the
  /// exit code for that error.
  int run(tool::Console& console, const std::function<Result<int>()>& body,
          SuggestFsck suggest = SuggestFsck::kYes);
  Result<datadir::DataDir> locate(const std::string& dir);
  /// Returns the total size of all WAL segments.
  Result<std::uint64_t> log_bytes(const datadir::DataDir& where);
  /// Reads the directory's files, except for the database's keys, and returns the findings.
  Result<waltool::Evidence> gather(const std::string& dir, tool::Console& console);
  /// Calls report_lock_holder() and then gather(). Read-only commands use it.
  Result<waltool::Evidence> look(const std::string& dir, tool::Console& console);
  /// Calls gather() and waltool::examine_db() to collect all the evidence that a verdict needs.
  Result<waltool::Evidence> examine(const std::string& dir, tool::Console& console);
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
/// Returns `cell`, or the word `unknown` for a person. JSON keeps the type of the placeholder.
tool::Cell cell_if(bool known, tool::Cell cell, tool::Format format);
/// Writes the JSON field `"unknown":[…]`, which names the fields that hold only a placeholder.
void write_unknown(tool::JsonWriter& json, const std::vector<std::string>& fields);
/// Prints one line of prose with its control characters escaped. On a terminal, it is wrapped.
void print_line(tool::Console& console, const std::string& line);
/// Prints the `next:` line, unless `next` is empty.
void print_next(tool::Console& console, const std::string& next);
/// Prints each line to standard error.
void warn(tool::Console& console, const std::vector<std::string>& lines);

/// Prints completed or planned steps, one per line or as a table.
void print_steps(tool::Console& console, tool::Format format,
                 const std::vector<std::string>& steps);

/// Writes the JSON field `"memberIds":[…]`.
void write_ids(tool::JsonWriter& json, const waltool::MemberIds& members);

}  // namespace truss::walctl
