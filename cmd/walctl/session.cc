// A command inspects a data directory at one of three depths. Each includes the previous one and
// returns its findings as a waltool::Evidence:
// 1. gather() reads the files. look() does the same, but first reports a process that uses them.
// 2. examine() also checks the database.
// 3. forecast() also predicts what a member would do at startup, in `evidence.member`.

#include "session.h"

#include <algorithm>
#include <cstdio>
#include <ostream>

#include "truss/common/visible_text.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/progress.h"
#include "truss/tool/prose.h"
#include "truss/tool/report.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/start.h"
#include "truss/waltool/unread_input.h"

namespace truss::walctl {
namespace {

/// Returns the file that a running member always locks, which is the last segment.
std::string locked_file_of(FileSystem& files, const std::string& wal_dir) {
  const auto names = waltool::segments_of(files, wal_dir);
  return names ? join_path(wal_dir, names->back().file_name()) : "";
}

/// Returns `, held by process 1234 (etcd)` if a process has the WAL open, or an empty string.
std::string holder_of(FileSystem& files, const std::string& wal_dir) {
  return tool::held_by(locked_file_of(files, wal_dir));
}

}  // namespace

int Session::run(tool::Console& console, const std::function<Result<int>()>& body,
                 SuggestFsck suggest) {
  const auto code = body();
  if (code) return *code;
  Error error = code.error();
  const int exit_code = tool::exit_code_of(error);
  const bool refused = exit_code == tool::kRefused || exit_code == tool::kCorruptInput;
  // Suggest `walctl fsck`, which is the advice for kUnjudged, unless the error has its own advice.
  // `asked` is the directory that the user named, as recorded by locate().
  if (refused && suggest == SuggestFsck::kYes && !asked.empty() && tool::next_after(error).empty())
    advise(asked, waltool::Finding::kUnjudged).add_to(error);
  return tool::report_error(console, "walctl", error);
}

Result<datadir::DataDir> Session::locate(const std::string& dir) {
  asked = dir;
  return waltool::locate(files, dir, wal_dir);
}

Result<std::uint64_t> Session::log_bytes(const datadir::DataDir& where) {
  std::uint64_t total = 0;
  TRUSS_ASSIGN(const auto names, waltool::segments_of(files, where.wal));
  for (const auto& name : names) {
    TRUSS_ASSIGN(const FileInfo info, files.stat(join_path(where.wal, name.file_name())));
    total += info.size;
  }
  return total;
}

Result<waltool::Evidence> Session::gather(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  TRUSS_ASSIGN(const std::uint64_t total, log_bytes(where));
  auto evidence = [&] {
    tool::Progress progress(console, clock, !output.no_progress, "reading", total);
    return waltool::gather(files, where, [&](std::uint64_t done) { progress.update(done); });
  }();
  if (evidence && holder_of(files, where.wal).empty())
    warn(console, waltool::ignored_files(files, where, *evidence));
  return evidence;
}

Result<waltool::Evidence> Session::examine(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  TRUSS_TRY(waltool::check_reachable(files, where));
  TRUSS_ASSIGN(waltool::Evidence evidence, gather(dir, console));
  tool::Progress progress(console, clock, !output.no_progress, "checking the database", 0);
  TRUSS_TRY(waltool::examine_db(files, where, evidence,
                                [&](double done) { progress.update_share(done); }));
  return evidence;
}

Result<waltool::Evidence> Session::forecast(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  TRUSS_ASSIGN(waltool::Evidence evidence, examine(dir, console));
  evidence.member = waltool::forecast_member(files, environment.process, where, evidence);
  return evidence;
}

/// Keeps the prediction only if the member would start without a repair. A command that edits but
/// does not repair then accepts every directory that fsck reports as CLEAN.
Result<waltool::Evidence> Session::examine_for_edit(const std::string& dir,
                                                    tool::Console& console) {
  TRUSS_ASSIGN(waltool::Evidence evidence, forecast(dir, console));
  if (evidence.replica)
    TRUSS_TRY(waltool::reject_other_input(files, evidence.dir, Code::kFailedPrecondition));
  if (!evidence.member_would(waltool::Outcome::kStarts)) evidence.member.reset();
  return evidence;
}

Result<waltool::Evidence> Session::look(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  report_lock_holder(where, console);
  return gather(dir, console);
}

bool Session::report_lock_holder(const datadir::DataDir& where, tool::Console& console) {
  const std::string holder = holder_of(files, where.wal);
  if (!holder.empty()) console.err << "walctl: " << where.wal << ": in use" << holder << "\n";
  return !holder.empty();
}

Result<> Session::check_stopped(const datadir::DataDir& where) {
  if (holder_of(files, where.wal).empty()) return {};
  return Unexpected(with_holder({Code::kUnavailable, where.wal + ": in use"}, where));
}

Error Session::with_holder(Error error, const datadir::DataDir& where) {
  if (error.code != Code::kUnavailable) return error;
  const std::string locked = locked_file_of(files, where.wal);
  error.message += tool::held_by(locked);
  tool::add_suggestion(error, tool::suggest_stop(locked));
  return error;
}

void add_v2_option(tool::Command& command, std::string* phase) {
  command
      .choice("--v2-deprecation", "PHASE",
              "permit the deletion of the keys, users and roles of etcd's v2 API; without this "
              "flag, the command refuses to delete them",
              phase, {"write-only-drop-data", "write-only-skip-check"})
      .advanced("--v2-deprecation");
}

tool::Table release_table(const waltool::Evidence& evidence) {
  tool::Table table(
      {{"ETCD", "release"}, {"AS OF", "patchRelease"}, {"ON THIS DIRECTORY", "does"}});
  for (const auto& start : waltool::starts_by_release(evidence))
    table.add({start.release, start.patch, start.does});
  return table;
}

tool::Cell cell_if(bool known, tool::Cell cell, tool::Format format) {
  if (known || format == tool::Format::kJson) return cell;
  return std::string("unknown");
}

void write_unknown(tool::JsonWriter& json, const std::vector<std::string>& fields) {
  if (fields.empty()) return;
  json.key("unknown").begin_array();
  for (const std::string& field : fields) json.value(field);
  json.end_array();
}

void print_line(tool::Console& console, const std::string& line) {
  console.out << tool::wrap_line(visible_text(line), console.columns);
}

void print_next(tool::Console& console, const std::string& next) {
  if (!next.empty()) console.out << "next: " << next << "\n";
}

void warn(tool::Console& console, const std::vector<std::string>& lines) {
  for (const std::string& line : lines)
    console.err << tool::wrap_line("walctl: " + visible_text(line),
                                   console.err_is_tty ? console.columns : 0);
}

void print_steps(tool::Console& console, tool::Format format,
                 const std::vector<std::string>& steps) {
  tool::Table table(std::vector<tool::Column>{{"STEP", "step"}});
  for (const std::string& step : steps) {
    if (format == tool::Format::kText) print_line(console, step);
    table.add({step});
  }
  if (format == tool::Format::kTable) console.out << table.box();
}

void write_ids(tool::JsonWriter& json, const waltool::MemberIds& members) {
  json.key("memberIds").begin_array();
  for (const auto& [id, learner] : members) json.value(cluster::id_text(id));
  json.end_array();
}

}  // namespace truss::walctl
