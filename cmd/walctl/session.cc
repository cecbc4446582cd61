#include "session.h"

#include <cstdio>
#include <ostream>

#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"

namespace truss::walctl {
namespace {

/// `, held by process 1234 (etcd)`, or nothing. Whoever has a log has locked its last segment.
std::string holder_of(FileSystem& files, const std::string& wal_dir) {
  const auto names = waltool::segments_of(files, wal_dir);
  return names ? tool::held_by(join_path(wal_dir, names->back().file_name())) : "";
}

}  // namespace

int Session::run(tool::Console& console, const std::function<Result<int>()>& body) {
  const auto code = body();
  if (code) return *code;
  Error error = code.error();
  const int end = tool::exit_code_of(error);
  const bool refused = end == tool::kRefused || end == tool::kCorruptInput;
  if (refused && !asked.empty() && tool::next_after(error).empty())
    error.message += tool::next_line({"walctl", "fsck", asked});
  return tool::report_error(console, "walctl", error);
}

Result<waltool::DataDir> Session::locate(const std::string& dir) {
  asked = dir;
  return waltool::locate(files, dir, wal_dir);
}

Result<std::uint64_t> Session::log_bytes(const waltool::DataDir& where) {
  std::uint64_t total = 0;
  TRUSS_ASSIGN(const auto names, waltool::segments_of(files, where.wal));
  for (const auto& name : names) {
    TRUSS_ASSIGN(const FileInfo info, files.stat(join_path(where.wal, name.file_name())));
    total += info.size;
  }
  return total;
}

Result<> Session::each_entry(const waltool::DataDir& where, tool::Console& console,
                             const std::function<bool(const waltool::LogEntry&)>& visit) {
  tell_holder(where, console);
  TRUSS_ASSIGN(const std::uint64_t total, log_bytes(where));
  tool::Progress progress(console, clock, !output.no_progress && !console.out_is_tty, "reading",
                          2 * total);
  return waltool::each_entry(files, where, visit,
                             [&](std::uint64_t done) { progress.update(done); });
}

Result<waltool::Evidence> Session::gather(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  TRUSS_ASSIGN(const std::uint64_t total, log_bytes(where));
  tool::Progress progress(console, clock, !output.no_progress, "reading", total);
  return waltool::gather(files, where, [&](std::uint64_t done) { progress.update(done); });
}

Result<waltool::Evidence> Session::examine(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  TRUSS_ASSIGN(waltool::Evidence evidence, gather(dir, console));
  tool::Progress progress(console, clock, !output.no_progress, "checking the db", 0);
  TRUSS_TRY(waltool::examine_db(files, where, evidence,
                                [&](double done) { progress.update_share(done); }));
  return evidence;
}

Result<waltool::Evidence> Session::look(const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, locate(dir));
  tell_holder(where, console);
  return gather(dir, console);
}

void Session::tell_holder(const waltool::DataDir& where, tool::Console& console) {
  const std::string holder = holder_of(files, where.wal);
  if (!holder.empty()) console.err << "walctl: " << where.wal << ": in use" << holder << "\n";
}

Error Session::with_holder(Error error, const waltool::DataDir& where) {
  if (error.code != Code::kUnavailable) return error;
  const std::string holder = holder_of(files, where.wal);
  error.message += holder + tool::next_line_to_stop(holder);
  return error;
}

std::vector<std::string> next_after(const std::string& dir, const waltool::Evidence& evidence,
                                    const waltool::Judgement& judgement) {
  if (judgement.verdict == waltool::Verdict::kClean) return {};
  if (judgement.repair.kind != waltool::RepairKind::kRefused) return {"walctl", "repair", dir};
  if (!evidence.has_db || evidence.db_empty) return {"walctl", "log", dir};
  const auto addresses = evidence.db ? evidence.db->addresses : decltype(evidence.db->addresses)();
  const std::uint64_t self = evidence.identity ? evidence.identity->node_id.value() : 0;
  // Those that run have what this one has lost.
  for (const auto& [id, address] : addresses) {
    if (id == self || address.client_url.empty() || addresses.size() == 1) continue;
    std::vector<std::string> out = {"etcdctl", "--endpoints", address.client_url, "member"};
    if (self == 0) return out.emplace_back("list"), out;  // which of them it was, they tell
    out.insert(out.end(), {"remove", hex_id(self)});
    return out;
  }
  return {"boltctl", "salvage", dir, "--to", tool::beside(dir, ".salvaged")};
}

void print_next(tool::Console& console, const std::vector<std::string>& next) {
  if (!next.empty()) console.out << "next: " << tool::command_line(next) << "\n";
}

void print_steps(tool::Console& console, tool::Format format,
                 const std::vector<std::string>& steps) {
  tool::Table table(std::vector<tool::Column>{{"STEP", "step"}});
  for (const std::string& step : steps) {
    if (format == tool::Format::kText) console.out << step << "\n";
    table.add({step});
  }
  if (format == tool::Format::kTable) console.out << table.box();
}

void write_ids(tool::JsonWriter& json, const waltool::MemberIds& members) {
  json.key("memberIds").begin_array();
  for (const auto& [id, learner] : members) json.value(hex_id(id));
  json.end_array();
}

std::string hex_id(std::uint64_t id) {
  char text[17];
  std::snprintf(text, sizeof text, "%llx", static_cast<unsigned long long>(id));
  return text;
}

}  // namespace truss::walctl
