#include <algorithm>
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

using waltool::Evidence;
using waltool::Fault;
using waltool::IndexRange;
using waltool::Judgement;
using waltool::MemberStart;

// Keys shown of what is lost.
constexpr std::size_t kMaxKeys = 64;

struct LostKey {
  raft::Index index;
  std::string key;
  std::string operation;
};

/// Keys of lost entries that still decode, though no CRC vouches for them.
std::vector<LostKey> lost_keys(const Evidence& evidence, const Judgement& judgement) {
  std::vector<LostKey> out;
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
        if (out.size() < kMaxKeys)
          out.push_back(
              {suspect.index, std::string(touch.key), waltool::operation_name(touch.kind)});
      }
    }
  }
  return out;
}

const char* repair_name(waltool::RepairKind kind) {
  switch (kind) {
    case waltool::RepairKind::kNone:
      return "none";
    case waltool::RepairKind::kTrim:
      return "trim";
    case waltool::RepairKind::kRebuild:
      return "rebuild";
    case waltool::RepairKind::kAdopt:
      return "adopt";
    case waltool::RepairKind::kGoBack:
      return "go-back";
    case waltool::RepairKind::kMembers:
      return "members";
    case waltool::RepairKind::kRecover:
      return "recover";
    case waltool::RepairKind::kRefused:
      break;
  }
  return "refused";
}

std::string range_text(const IndexRange& range) {
  return std::to_string(range.first.value()) + ".." + std::to_string(range.last.value());
}

std::string ranges_text(const std::vector<IndexRange>& ranges) {
  return join_words(ranges, ", ", [](const IndexRange& range) { return range_text(range); });
}

void write_range(tool::JsonWriter& json, const IndexRange& range) {
  json.begin_array().value(range.first.value()).value(range.last.value()).end_array();
}

void write_ranges(tool::JsonWriter& json, const char* key, const std::vector<IndexRange>& ranges) {
  json.key(key).begin_array();
  for (const IndexRange& range : ranges) write_range(json, range);
  json.end_array();
}

void write_lines(tool::JsonWriter& json, const char* key, const std::vector<std::string>& lines) {
  json.key(key).begin_array();
  for (const std::string& line : lines) json.value(line);
  json.end_array();
}

tool::Table fault_table(const Evidence& evidence) {
  tool::Table table({{"FAULT", "kind"},
                     {"SEGMENT", "segment"},
                     {"BEGIN", "begin"},
                     {"END", "end"},
                     {"RECORDS FOLLOW", "resumed"},
                     {"DETAIL", "detail"}});
  for (const Fault& fault : evidence.faults) {
    table.add({waltool::fault_name(fault.kind), evidence.segments[fault.segment].name.file_name(),
               fault.begin, fault.end, fault.resumed, fault.detail});
  }
  return table;
}

void write_member_start(tool::JsonWriter& json, const MemberStart& member) {
  if (!member) return;
  json.key("member").begin_object().field("outcome", waltool::outcome_name(member->outcome));
  json.key("cases").begin_array();
  for (const recovery::Case row : member->cases) json.value(name_of(row));
  json.end_array().field("detail", member->detail).end_object();
}

void write_json(std::ostream& out, const Evidence& evidence, const Judgement& judgement,
                const MemberStart& member, const std::string& next) {
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().field("verdict", waltool::verdict_name(judgement.verdict));
  if (!judgement.lost.empty()) {
    json.key("lost");
    write_range(json, {judgement.lost.front().first, judgement.lost.back().last});
    write_ranges(json, "lostRanges", judgement.lost);
  } else if (judgement.verdict == waltool::Verdict::kLost) {
    write_ranges(json, "lost", {});
    write_ranges(json, "lostRanges", {});
  }
  write_ranges(json, "covered", judgement.covered);
  json.field("committed", judgement.committed.value()).field("committedBy", judgement.committed_by);
  json.field("needed", judgement.needed.value());
  json.field("lastIndex", evidence.entries.last().value());
  if (evidence.db) json.field("consistentIndex", evidence.db->meta.consistent_index);
  json.key("faults");
  fault_table(evidence).write_json(json);
  json.key("lostKeys").begin_array();
  for (const LostKey& key : lost_keys(evidence, judgement)) {
    json.begin_object().field("index", key.index.value()).field("operation", key.operation);
    json.bytes("key", key.key).end_object();
  }
  json.end_array();
  json.field("refusal", judgement.refusal);
  write_lines(json, "why", judgement.why);
  write_lines(json, "cannotExclude", judgement.cannot_exclude);
  if (!evidence.full_volumes.empty()) {
    json.key("fullVolumes").begin_array();
    for (const waltool::FullVolume& volume : evidence.full_volumes) {
      json.begin_object().field("dir", volume.dir).field("freeBytes", volume.free_bytes);
      json.field("neededBytes", volume.needed_bytes).field("lacksInodes", volume.lacks_inodes);
      json.end_object();
    }
    json.end_array();
  }
  json.field("before37", judgement.before_3_7);
  json.key("releases");
  release_table(evidence).write_json(json);
  const auto& plan = judgement.repair;
  json.key("repair").begin_object().field("kind", repair_name(plan.kind));
  if (plan.kind == waltool::RepairKind::kTrim) json.field("offset", plan.trim_offset);
  if (plan.kind == waltool::RepairKind::kRebuild) {
    json.field("from", plan.base.index.value()).field("newSnapshot", plan.new_snapshot);
    write_ranges(json, "givenUp", plan.given_up);
    write_lines(json, "aside", plan.aside);
  }
  json.field("lastIndex", plan.last.value()).end_object();
  write_member_start(json, member);
  json.field("next", next).end_object();
  out << text << "\n";
}

/// The table of faults is too wide for a terminal, which gets one sentence for each fault.
void print_faults(tool::Console& console, const Evidence& evidence, tool::Format format) {
  if (evidence.faults.empty()) return;
  console.out << "\n";
  if (console.columns == 0) {
    console.out << fault_table(evidence).render(format);
    return;
  }
  for (const Fault& fault : evidence.faults) {
    print_line(console, std::string(waltool::fault_name(fault.kind)) + " in " +
                            evidence.segments[fault.segment].name.file_name() + ", bytes " +
                            std::to_string(fault.begin) + " to " + std::to_string(fault.end) +
                            (fault.resumed ? ", with records after it: " : ": ") + fault.detail);
  }
}

std::string repair_text(const Evidence& evidence, const waltool::RepairPlan& plan) {
  std::string out = std::string("repair: ") + repair_name(plan.kind);
  const std::string base = std::to_string(plan.base.index.value());
  if (plan.kind == waltool::RepairKind::kTrim)
    out += " the last segment at offset " + std::to_string(plan.trim_offset);
  if (plan.kind == waltool::RepairKind::kRebuild) {
    out += " the WAL (snapshot index " + base + ", last index " +
           std::to_string(plan.last.value()) + ")";
    if (!plan.given_up.empty()) out += ", and discard entries " + ranges_text(plan.given_up);
    if (evidence.has_snap_dir && (!evidence.db || evidence.db_lost()) &&
        plan.base.index == raft::Index())
      out += "; the next start then rebuilds the database from the WAL";
  }
  if (plan.kind == waltool::RepairKind::kGoBack) out += " to the previous database transaction";
  if (plan.kind == waltool::RepairKind::kAdopt)
    out += " the database received with the snapshot at entry " + base;
  return out;
}

void write_text(tool::Console& console, const Evidence& evidence, const Judgement& judgement,
                const MemberStart& member, tool::Format format) {
  std::ostream& out = console.out;
  const auto paragraph = [&](const std::string& line) {
    out << "\n";
    print_line(console, line);
  };
  out << waltool::verdict_name(judgement.verdict);
  if (!judgement.lost.empty())
    out << " " << range_text({judgement.lost.front().first, judgement.lost.back().last});
  out << "\n";
  print_faults(console, evidence, format);
  if (!judgement.why.empty()) out << "\n";
  for (const std::string& line : judgement.why) print_line(console, line);
  for (const LostKey& key : lost_keys(evidence, judgement))
    out << "entry " << key.index.value() << " appears to be: " << key.operation << " "
        << truss::quoted(key.key) << "\n";
  if (!judgement.cannot_exclude.empty()) paragraph("This check cannot rule out the following:");
  for (const std::string& line : judgement.cannot_exclude) print_line(console, "  " + line);
  if (!judgement.before_3_7.empty()) paragraph(judgement.before_3_7);
  if (!judgement.repair.members.empty()) out << "\n" << release_table(evidence).render(format);
  if (member) paragraph(waltool::member_start_text(*member));
  if (judgement.repair.kind != waltool::RepairKind::kNone)
    paragraph(repair_text(evidence, judgement.repair));
}

/// A full volume does not change the verdict on the files, but it is the first thing to correct.
void report_full_volumes(const Evidence& evidence, Judgement& judgement) {
  std::vector<std::string> lines;
  for (const waltool::FullVolume& volume : evidence.full_volumes) lines.push_back(volume.text());
  judgement.why.insert(judgement.why.begin(), lines.begin(), lines.end());
  if (judgement.refusal.empty() && !lines.empty()) judgement.refusal = lines.front();
}

/// Adds the forecast to an error of Session::locate(), if the directory has a database but no WAL.
Error with_forecast(Session& session, Error error) {
  datadir::DataDir own = datadir::find(session.files, session.asked);
  if (error.code != Code::kNotFound || own.db.empty() || !tool::next_after(error).empty())
    return error;
  own.wal = session.wal_dir;
  const auto evidence = waltool::gather_without_wal(session.files, own);
  // A member bootstraps on the empty database that a failed first start has left.
  if (!evidence || (evidence->db && evidence->db->meta.consistent_index == 0)) return error;
  if (const auto member =
          waltool::forecast_member(session.files, session.environment.process, own, *evidence))
    error.message += "\n" + waltool::member_start_text(*member);
  return error;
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
          "database, and prints one verdict. A WAL that was truncated exactly at a record boundary "
          "is reported as CLEAN, unless another file shows that entries are missing. For a "
          "stopped member, the command also prints what Truss would do at startup with default "
          "flags. It reports a volume that is too full for etcd, which does not change the "
          "verdict. If DIR is only a WAL directory, the command checks only the WAL, and reports "
          "UNKNOWN for damage that is not at its end. The directory of a truss::replica::Replica "
          "is checked as Replica::open() would check it.")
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
            console,
            [&]() -> Result<int> {
              TRUSS_ASSIGN(const auto where,
                           session.locate(*dir).map_error(
                               [&](const Error& error) { return with_forecast(session, error); }));
              session.report_lock_holder(where, console);
              TRUSS_ASSIGN(const Evidence evidence, session.forecast(*dir, console));
              Judgement judgement = waltool::judge(evidence);
              const auto [notes, next] = session.advise(*dir, evidence, judgement);
              report_full_volumes(evidence, judgement);
              judgement.why.insert(judgement.why.end(), notes.begin(), notes.end());
              const MemberStart shown = waltool::require_writable(
                  where, evidence, waltool::in_light_of(evidence, judgement));
              if (session.format() == tool::Format::kJson) {
                write_json(console.out, evidence, judgement, shown, next);
              } else {
                write_text(console, evidence, judgement, shown, session.format());
                print_next(console, next);
              }
              return waltool::verdict_exit_code(judgement.verdict);
            },
            Session::SuggestFsck::kNo);
      });
}

}  // namespace truss::walctl
