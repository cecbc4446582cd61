#include "session.h"

#include <algorithm>
#include <cstdio>
#include <ostream>

#include "truss/cluster/revision_bump.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"
#include "truss/waltool/start.h"

namespace truss::walctl {
namespace {

/// Returns `, held by process 1234 (etcd)` if a process has the WAL open, or an empty string. A
/// running member always locks the last segment.
std::string holder_of(FileSystem& files, const std::string& wal_dir) {
  const auto names = waltool::segments_of(files, wal_dir);
  return names ? tool::held_by(join_path(wal_dir, names->back().file_name())) : "";
}

}  // namespace

std::vector<std::string> Session::command(const char* verb, const std::string& dir) const {
  if (wal_dir.empty()) return {"walctl", verb, dir};
  return {"walctl", verb, "--wal-dir", wal_dir, dir};
}

int Session::run(tool::Console& console, const std::function<Result<int>()>& body) {
  const auto code = body();
  if (code) return *code;
  Error error = code.error();
  const int end = tool::exit_code_of(error);
  const bool refused = end == tool::kRefused || end == tool::kCorruptInput;
  if (refused && !asked.empty() && tool::next_after(error).empty())
    error.message += tool::next_line(command("fsck", asked));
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

Result<> Session::each_entry(const datadir::DataDir& where, tool::Console& console,
                             const std::function<bool(const waltool::LogEntry&)>& visit) {
  report_lock_holder(where, console);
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
  tool::Progress progress(console, clock, !output.no_progress, "checking the database", 0);
  TRUSS_TRY(waltool::examine_db(files, where, evidence,
                                [&](double done) { progress.update_share(done); }));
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

Error Session::with_holder(Error error, const datadir::DataDir& where) {
  if (error.code != Code::kUnavailable) return error;
  const std::string holder = holder_of(files, where.wal);
  error.message += holder + tool::next_line_to_stop(holder);
  return error;
}

std::vector<std::string> restore_of(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence) {
  if (!evidence.db || evidence.db_lost()) return {};
  return cluster::with_revision_bump({"snapctl", "restore", datadir::find(session.files, dir).db,
                                      "--data-dir", tool::beside(dir, ".restored")});
}

tool::Table release_table(const waltool::Evidence& evidence) {
  tool::Table table({{"ETCD", "release"}, {"ON THIS DIRECTORY", "does"}});
  for (const auto& start : waltool::starts_by_release(evidence))
    table.add({start.release, start.does});
  return table;
}

namespace {

/// Suggests a command for files that do not belong together. The IDs and addresses in such files
/// are unreliable, so the suggestion never contacts a cluster.
std::vector<std::string> next_after_mismatch(Session& session, const std::string& dir,
                                             const waltool::Evidence& evidence,
                                             const waltool::Mismatch& first) {
  const datadir::DataDir own = datadir::find(session.files, dir);
  // A restore that ran without --wal-dir wrote the matching WAL into the data directory.
  if (!session.wal_dir.empty() && !own.wal.empty()) return {"walctl", "fsck", dir};
  const std::string snap = join_path(own.snap, first.snap);
  if (!first.snap.empty()) return {"mv", snap, snap + ".broken"};
  return evidence.db_lost() ? session.command("log", dir) : restore_of(session, dir, evidence);
}

}  // namespace

std::vector<std::string> next_after(Session& session, const std::string& dir,
                                    const waltool::Evidence& evidence,
                                    const waltool::Judgement& judgement) {
  if (judgement.repair.kind == waltool::RepairKind::kNone) return {};
  if (judgement.repair.kind != waltool::RepairKind::kRefused) return session.command("repair", dir);
  if (!evidence.packed_segment.empty())
    return {"ls", "-l", parent_path(evidence.segments.front().path)};
  if (!judgement.mismatches.empty())
    return next_after_mismatch(session, dir, evidence, judgement.mismatches.front());
  if (evidence.db_other && !evidence.db_other->next.starts_with("walctl"))
    return {"sh", "-c", evidence.db_other->next};
  if (!evidence.has_db || evidence.db_empty || evidence.db_other)
    return session.command("log", dir);
  auto members = evidence.db.value_or(schema::Summary()).membership.members;
  std::erase_if(members,
                [&](const auto& m) { return judgement.former_members.contains(m.id.value()); });
  std::ranges::sort(members, {}, &cluster::Member::id);
  const std::uint64_t self = evidence.identity ? evidence.identity->node_id.value() : 0;
  // The other members still have the data that this member lost, so replace this member.
  for (const cluster::Member& peer : members) {
    if (peer.id.value() == self || peer.client_urls.empty() || members.size() == 1) continue;
    std::vector<std::string> out = {"etcdctl", "--endpoints", peer.client_urls.front(), "member"};
    if (self == 0) return out.emplace_back("list"), out;  // the list shows this member's ID
    out.insert(out.end(), {"remove", cluster::id_text(self)});
    return out;
  }
  // Salvage helps only if the database is corrupt or the WAL has entries that are not applied.
  auto restore = restore_of(session, dir, evidence);
  if (!restore.empty() && evidence.entries.last().value() <= evidence.db->meta.consistent_index)
    return restore;
  std::vector<std::string> salvage{"boltctl", "salvage", dir, "--to",
                                   tool::beside(dir, ".salvaged")};
  if (!session.wal_dir.empty()) salvage.insert(salvage.end(), {"--wal-dir", session.wal_dir});
  return salvage;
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
  for (const auto& [id, learner] : members) json.value(cluster::id_text(id));
  json.end_array();
}

}  // namespace truss::walctl
