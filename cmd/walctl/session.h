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

/// What every command of walctl has at hand.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  Environment environment;
  std::string wal_dir;
  std::string asked;  ///< the directory last looked for

  /// `walctl VERB DIR`, with the --wal-dir that was given.
  std::vector<std::string> command(const char* verb, const std::string& dir) const;
  /// Runs `body` and turns its error into a line and an exit code.
  int run(tool::Console& console, const std::function<Result<int>()>& body);
  Result<waltool::DataDir> locate(const std::string& dir);
  /// Of all segments.
  Result<std::uint64_t> log_bytes(const waltool::DataDir& where);
  /// gather() with a progress bar.
  Result<waltool::Evidence> gather(const std::string& dir, tool::Console& console);
  /// The same for a command that only looks, with tell_holder().
  Result<waltool::Evidence> look(const std::string& dir, tool::Console& console);
  /// gather() and waltool::examine_db(): all that a verdict rests on.
  Result<waltool::Evidence> examine(const std::string& dir, tool::Console& console);
  /// waltool::each_entry() with tell_holder() and a progress bar, unless the entries themselves go
  /// to the terminal.
  Result<> each_entry(const waltool::DataDir& where, tool::Console& console,
                      const std::function<bool(const waltool::LogEntry&)>& visit);
  /// Says on stderr which process has locked the log, if one has: it may be writing.
  void tell_holder(const waltool::DataDir& where, tool::Console& console);
  /// The error; of a lock on the log, with the process that holds it.
  Error with_holder(Error error, const waltool::DataDir& where);
};

// Each adds its commands to the root.
void add_info(tool::Command& root, Session& session);
void add_dump(tool::Command& root, Session& session);
void add_history(tool::Command& root, Session& session);
void add_fsck(tool::Command& root, Session& session);
void add_mend(tool::Command& root, Session& session);
void add_survey(tool::Command& root, Session& session);
void add_remember(tool::Command& root, Session& session);
void add_migrate(tool::Command& root, Session& session);

/// The next command after a verdict on `dir`; none if nothing is to be done.
std::vector<std::string> next_after(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence,
                                    const waltool::Judgement& judgement);
/// The command that makes a new directory of the keys in the db; none unless that is whole.
std::vector<std::string> restore_of(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence);
/// waltool::starts_by_release()
tool::Table release_table(const waltool::Evidence& evidence);
/// `next: …`, if there is one.
void print_next(tool::Console& console, const std::vector<std::string>& next);

/// What was done, or would be: a line each, or a box.
void print_steps(tool::Console& console, tool::Format format,
                 const std::vector<std::string>& steps);

/// `"memberIds":[…]`
void write_ids(tool::JsonWriter& json, const waltool::MemberIds& members);

/// `%x` of an id.
std::string hex_id(std::uint64_t id);

}  // namespace truss::walctl
