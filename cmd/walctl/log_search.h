#pragma once

#include "session.h"
#include "truss/waltool/log_coverage.h"

namespace truss::walctl {

/// Reads the entries of a WAL for a command, and reports on standard error what it could not read.
class LogSearch {
 public:
  /// Receives each entry. Returns false to stop.
  using Visit = std::function<bool(const waltool::LogEntry&)>;

  /// Borrows its arguments. Prints which process has locked the WAL, unless the command `follows`
  /// the WAL, that is, waits for new entries.
  LogSearch(Session& session, const datadir::DataDir& where, tool::Console& console,
            bool follows = false)
      : session_(session),
        where_(where),
        console_(console),
        in_use_(follows || session.report_lock_holder(where, console)) {}

  waltool::LogCoverage& coverage() { return coverage_; }
  /// Decodes an entry, and counts it if that fails.
  waltool::Operation decode(const waltool::LogEntry& entry);

  /// Shows a progress bar unless standard output is a terminal, where the entries are printed.
  Result<> each_entry(const Visit& visit);
  /// Errors: kCorruption if a Follower would wait forever at a corrupt record.
  Result<> check_followable();
  /// Polls `follower`, and warns about entries that were purged before it could read them.
  Result<> poll(waltool::Follower& follower, const Visit& visit);

  /// Prints the warnings and returns the exit code. It also names the entries that were searched if
  /// nothing was `found`. The result is incomplete if the WAL starts after the requested entry
  /// `from`.
  Result<int> finish(bool found = true, raft::Index from = {});

 private:
  void warn(const std::string& text);

  Session& session_;
  const datadir::DataDir& where_;
  tool::Console& console_;
  const bool in_use_;  // a process may be writing the WAL
  waltool::LogCoverage coverage_;
  bool missed_entries_ = false;  // poll() has skipped entries that the WAL does not have
};

}  // namespace truss::walctl
