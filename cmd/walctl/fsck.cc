#include <algorithm>
#include <array>
#include <ostream>

#include "session.h"
#include "truss/common/join.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/values.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/operation.h"

namespace truss::walctl {
namespace {

using tool::Record;
using waltool::Evidence;
using waltool::Fault;
using waltool::IndexRange;
using waltool::Judgement;
using waltool::RepairKind;

/// The number of lost keys that the report shows at most.
constexpr std::size_t kMaxKeys = 64;

/// Returns the keys of the lost entries that can still be decoded, although their CRCs are wrong.
std::vector<Record> lost_keys(const Evidence& evidence, const Judgement& judgement) {
  std::vector<Record> out;
  for (const Fault& fault : evidence.faults) {
    for (const waltool::Suspect& suspect : fault.suspects) {
      const bool lost = std::ranges::any_of(judgement.lost, [&](const IndexRange& range) {
        return suspect.index >= range.first && suspect.index <= range.last;
      });
      if (!lost) continue;
      const auto type =
          suspect.conf_change ? raft::EntryType::kConfChange : raft::EntryType::kNormal;
      const auto operation = waltool::decode_operation(type, suspect.data);
      for (const auto& touch : operation.touches) {
        if (out.size() == kMaxKeys) return out;
        const std::string name = waltool::operation_name(touch.kind);
        Record& key = out.emplace_back().also("index", suspect.index.value());
        key.also("operation", name).also("key", tool::Bytes{std::string(touch.key)});
        key.verbatim("entry " + std::to_string(suspect.index.value()) + " appears to be: " + name +
                     " " + truss::quoted(touch.key) + "\n");
      }
    }
  }
  return out;
}

std::string range_text(const IndexRange& range) {
  return std::to_string(range.first.value()) + ".." + std::to_string(range.last.value());
}

std::vector<std::uint64_t> bounds(const IndexRange& range) {
  return {range.first.value(), range.last.value()};
}

void add_verdict(Record& out, const Evidence& evidence, const Judgement& judgement) {
  std::string line = waltool::verdict_name(judgement.verdict);
  out.also("verdict", line);
  if (!judgement.lost.empty()) {
    const IndexRange all{judgement.lost.front().first, judgement.lost.back().last};
    line += " " + range_text(all);
    out.also("lost", bounds(all)).also("lostRanges", tool::each(judgement.lost, bounds));
  } else if (judgement.verdict == waltool::Verdict::kLost) {
    out.also("lost", std::vector<int>()).also("lostRanges", std::vector<int>());
  }
  out.line(line).also("covered", tool::each(judgement.covered, bounds));
  out.also("committed", judgement.committed.value()).also("committedBy", judgement.committed_by);
  out.also("needed", judgement.needed.value()).also("lastIndex", evidence.entries.last().value());
  if (evidence.db) out.also("consistentIndex", evidence.db->meta.consistent_index);
}

/// The table of faults is too wide for a terminal, which gets one sentence for each fault.
void add_faults(Record& out, const Evidence& evidence, bool terminal) {
  std::vector<Record> rows;
  std::vector<Record> sentences;
  for (const Fault& fault : evidence.faults) {
    const std::string kind = waltool::fault_name(fault.kind);
    const std::string segment = evidence.segments[fault.segment].name.file_name();
    Record& row = rows.emplace_back().add("FAULT", "kind", kind).add("SEGMENT", "segment", segment);
    row.add("BEGIN", "begin", fault.begin).add("END", "end", fault.end);
    row.add("RECORDS FOLLOW", "resumed", fault.resumed).add("DETAIL", "detail", fault.detail);
    sentences.emplace_back().prose(
        kind + " in " + segment + ", bytes " + std::to_string(fault.begin) + " to " +
        std::to_string(fault.end) + (fault.resumed ? ", with records after it: " : ": ") +
        fault.detail);
  }
  if (terminal) {
    out.also("faults", rows).list("", sentences, "\n");
  } else {
    out.table("faults", rows, "\n");
  }
}

/// A full volume does not change the verdict on the files, but it is the first thing to correct.
void add_reasons(Record& out, const Evidence& evidence, const Judgement& judgement,
                 const std::vector<std::string>& notes) {
  std::vector<std::string> why = tool::each(evidence.full_volumes, &waltool::FullVolume::text);
  out.also("refusal", judgement.refusal.empty() && !why.empty() ? why.front() : judgement.refusal);
  why.insert(why.end(), judgement.why.begin(), judgement.why.end());
  why.insert(why.end(), notes.begin(), notes.end());
  out.verbatim(why.empty() ? "" : "\n").lines("why", why, {.wrapped = true});
  out.list("lostKeys", lost_keys(evidence, judgement));
  if (!judgement.cannot_exclude.empty())
    out.verbatim("\n").prose("This check cannot rule out the following:");
  out.lines("cannotExclude", judgement.cannot_exclude, {.indent = "  ", .wrapped = true});
  if (evidence.full_volumes.empty()) return;
  out.also("fullVolumes", tool::each(evidence.full_volumes, [](const waltool::FullVolume& volume) {
             Record row;
             row.also("dir", volume.dir).also("freeBytes", volume.free_bytes);
             return row.also("neededBytes", volume.needed_bytes)
                 .also("lacksInodes", volume.lacks_inodes);
           }));
}

Record start_record(const recovery::StartForecast& member) {
  Record out;
  out.also("outcome", waltool::outcome_name(member.outcome));
  out.also("cases", tool::each(member.cases, recovery::name_of)).also("detail", member.detail);
  return out.prose(waltool::member_start_text(member));
}

Record repair_record(const Evidence& evidence, const waltool::RepairPlan& plan) {
  constexpr std::array kNames = {"none",    "trim",    "rebuild", "adopt",
                                 "go-back", "refused", "members", "recover"};
  const char* name = kNames.at(static_cast<std::size_t>(plan.kind));
  const std::string base = std::to_string(plan.base.index.value());
  std::string line = std::string("repair: ") + name;
  Record out;
  out.also("kind", name);
  if (plan.kind == RepairKind::kTrim) {
    out.also("offset", plan.trim_offset);
    line += " the last segment at offset " + std::to_string(plan.trim_offset);
  } else if (plan.kind == RepairKind::kRebuild) {
    out.also("from", plan.base.index.value()).also("newSnapshot", plan.new_snapshot);
    out.also("givenUp", tool::each(plan.given_up, bounds)).also("aside", plan.aside);
    line += " the WAL (snapshot index " + base + ", last index " +
            std::to_string(plan.last.value()) + ")";
    if (!plan.given_up.empty())
      line += ", and discard entries " + join_words(tool::each(plan.given_up, range_text), ", ");
    if (evidence.has_snap_dir && (!evidence.db || evidence.db_lost()) &&
        plan.base.index == raft::Index())
      line += "; the next start then rebuilds the database from the WAL";
  } else if (plan.kind == RepairKind::kGoBack) {
    line += " to the previous database transaction";
  } else if (plan.kind == RepairKind::kAdopt) {
    line += " the database received with the snapshot at entry " + base;
  }
  out.also("lastIndex", plan.last.value());
  return plan.kind == RepairKind::kNone ? out : out.verbatim("\n").prose(line);
}

/// Adds the forecast to an error of Session::locate(), if the directory has a database but no WAL.
Error with_forecast(Session& session, Error error) {
  datadir::DataDir own = datadir::find(session.files, session.asked);
  if (error.code != Code::kNotFound || own.db.empty() || !tool::next_after(error).empty())
    return error;
  own.wal = session.wal_dir;
  const auto evidence = waltool::Directory(session.files, own).read(waltool::Depth::kSnapDir);
  // A member bootstraps on the empty database that a failed first start has left.
  if (!evidence || (evidence->db && evidence->db->meta.consistent_index == 0)) return error;
  if (const auto member = waltool::forecast_member(session.files, *evidence))
    error.message += "\n" + waltool::member_start_text(*member);
  return error;
}

Result<int> fsck(Session& session, const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(dir).transform_error([&](const Error& error) {
    return with_forecast(session, error);
  }));
  session.report_lock_holder(where, console);
  TRUSS_ASSIGN(const auto directory, session.read(dir, waltool::Depth::kStart, console));
  const Evidence& evidence = directory.evidence();
  const Judgement judgement = waltool::judge(evidence);
  const waltool::Advice advice = session.advise(dir, evidence, judgement);
  Record out;
  out.prose(advice.action).also("action", advice.action);
  add_verdict(out, evidence, judgement);
  add_faults(out, evidence, console.columns > 0);
  add_reasons(out, evidence, judgement, advice.notes);
  out.also("before37", judgement.before_3_7).also("releases", release_table(evidence));
  if (!judgement.before_3_7.empty()) out.verbatim("\n").prose(judgement.before_3_7);
  if (!judgement.repair.members.empty()) out.section("", release_table(evidence), "\n");
  if (const auto member = waltool::describe_start(evidence, judgement))
    out.section("member", start_record(*member), "\n");
  out.section("repair", repair_record(evidence, judgement.repair)).next(advice.next);
  console.out << out.render(session.format());
  return waltool::verdict_exit_code(judgement.verdict);
}

}  // namespace

void add_fsck(tool::Command& root, Session& session) {
  auto dir = std::make_shared<std::string>();
  auto& command = root.command(
      "fsck", "check whether a member can start on its files and whether data is lost");
  command.argument("DIR", "data directory, member directory or WAL directory", dir.get(),
                   tool::Hint::kFolder);
  command
      .describe(
          "Checks the WAL, the .snap files and the database together, as etcd does at startup. The "
          "command reads the whole WAL, even past corrupt records, compares the WAL with the "
          "database, and prints the first thing to do and one verdict. It contacts no other "
          "member. A WAL that was truncated exactly at a record boundary "
          "is reported as CLEAN, unless another file shows that entries are missing. For a "
          "stopped member, the command also prints what Truss would do at startup with default "
          "flags. It reports a volume that is too full for etcd, which does not change the "
          "verdict. If DIR is only a WAL directory, the command checks only the WAL, and reports "
          "UNKNOWN for damage that is not at its end. The directory of a truss::replica::Node "
          "or Replica is checked as its open() would check it.")
      .exit_code(0, "CLEAN: none of the checked files is corrupt or missing")
      .exit_code(10,
                 "SAFE-TRIM: a file is corrupt or the member cannot start, but no entry known to "
                 "be committed "
                 "or synced is lost; run walctl repair")
      .exit_code(11,
                 "COVERED: committed entries are missing from the WAL, but the database already "
                 "contains their changes; run walctl repair")
      .exit_code(
          12,
          "LOST: committed or synced entries are lost, or the database that had applied them is")
      .exit_code(13,
                 "UNKNOWN: the files do not show whether data is lost, or the database, WAL and "
                 ".snap files do not belong together")
      .ignores("--output,--write-out", "with `table`, because the verdict is not a table",
               [&session] { return session.format() == tool::Format::kTable; })
      .example("Check a member that does not start:", "walctl fsck /var/lib/etcd/default")
      .example("Get the verdict in a script:", "walctl fsck -o json DIR | jq -r .verdict")
      .run([&session, dir](tool::Console& console) {
        return session.run(
            console, [&] { return fsck(session, *dir, console); }, Session::SuggestFsck::kNo);
      });
}

}  // namespace truss::walctl
