#include "session.h"

#include <algorithm>
#include <cstdlib>
#include <ostream>

#include "truss/common/random.h"
#include "truss/common/visible_text.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/progress.h"
#include "truss/tool/prose.h"
#include "truss/tool/report.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/member_start.h"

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

Result<waltool::Directory> Session::read(const std::string& dir, waltool::Depth depth,
                                         tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  if (depth > waltool::Depth::kFiles) TRUSS_TRY(waltool::check_reachable(files, where));
  TRUSS_ASSIGN(const std::uint64_t total, log_bytes(where));
  waltool::Directory out(files, where);
  {
    tool::Progress bar(console, clock, !output.no_progress, "reading", total);
    TRUSS_TRY(out.read(waltool::Depth::kFiles,
                       {.wal_bytes = [&](std::uint64_t done) { bar.update(done); }}));
  }
  if (holder_of(files, where.wal).empty())
    warn(console, waltool::ignored_files(files, out.evidence()));
  tool::Progress bar(console, clock, !output.no_progress, "checking the database", 0);
  TRUSS_TRY(out.read(depth, {.database_share = [&](double done) { bar.update_share(done); }}));
  return out;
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

void warn(tool::Console& console, const std::vector<std::string>& lines) {
  for (const std::string& line : lines)
    console.err << tool::wrap_line("walctl: " + visible_text(line),
                                   console.err_is_tty ? console.columns : 0);
}

std::vector<std::string> id_texts(const waltool::MemberIds& members) {
  return tool::each(members, [](const auto& member) { return cluster::id_text(member.first); });
}

void add_unknown(tool::Record& record) {
  if (const auto keys = record.unknown(); !keys.empty()) record.also("unknown", keys);
}

std::string scratch_path() {
  const char* parent = std::getenv("TMPDIR");
  return join_path(parent != nullptr && *parent != 0 ? parent : "/var/tmp",
                   "walctl-" + std::to_string(entropy64()));
}

}  // namespace truss::walctl
