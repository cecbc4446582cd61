#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "commands.h"
#include "truss/tool/command.h"
#include "truss/tool/json_writer.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/judge.h"

namespace truss::walctl {

/// The state and helpers that all walctl commands share.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  Environment environment;
  std::string wal_dir;
  std::string asked;  ///< the directory most recently passed to locate()

  /// Returns the command line `walctl VERB DIR`, including --wal-dir if the user set it.
  std::vector<std::string> command(const char* verb, const std::string& dir) const;
  /// Runs `body` and returns its exit code. If `body` fails, prints the error and returns the
  /// exit code for that error.
  int run(tool::Console& console, const std::function<Result<int>()>& body);
  Result<datadir::DataDir> locate(const std::string& dir);
  /// Returns the total size of all WAL segments.
  Result<std::uint64_t> log_bytes(const datadir::DataDir& where);
  /// Calls waltool::gather() and shows a progress bar.
  Result<waltool::Evidence> gather(const std::string& dir, tool::Console& console);
  /// Calls report_lock_holder() and then gather(). Read-only commands use it.
  Result<waltool::Evidence> look(const std::string& dir, tool::Console& console);
  /// Calls gather() and waltool::examine_db() to collect all the evidence that a verdict needs.
  Result<waltool::Evidence> examine(const std::string& dir, tool::Console& console);
  /// Calls report_lock_holder() and then waltool::each_entry(). Shows a progress bar unless
  /// standard output is a terminal, where the entries are printed.
  Result<> each_entry(const datadir::DataDir& where, tool::Console& console,
                      const std::function<bool(const waltool::LogEntry&)>& visit);
  /// If a process has locked the WAL, names it on standard error, because it may be writing, and
  /// returns true.
  bool report_lock_holder(const datadir::DataDir& where, tool::Console& console);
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

/// Returns the command to suggest after a verdict on `dir`. It is empty if no action is needed.
std::vector<std::string> next_after(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence,
                                    const waltool::Judgement& judgement);
/// Returns the command that restores a new data directory from the member's database. It is empty
/// if the database is missing or corrupt.
std::vector<std::string> restore_of(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence);
/// Returns the result of waltool::starts_by_release() as a table.
tool::Table release_table(const waltool::Evidence& evidence);
/// Prints the `next:` line, unless `next` is empty.
void print_next(tool::Console& console, const std::vector<std::string>& next);

/// Prints completed or planned steps, one per line or as a table.
void print_steps(tool::Console& console, tool::Format format,
                 const std::vector<std::string>& steps);

/// Writes the JSON field `"memberIds":[…]`.
void write_ids(tool::JsonWriter& json, const waltool::MemberIds& members);

}  // namespace truss::walctl
