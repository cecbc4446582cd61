#include "truss/waltool/survey.h"

#include <algorithm>
#include <memory>
#include <ostream>

#include "session.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/json_writer.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/waltool/unread_input.h"

namespace truss::walctl {
namespace {

tool::Table choices(const std::vector<waltool::Survivor>& survivors) {
  tool::Table table({{"RANK", "rank"},
                     {"DIR", "dir"},
                     {"MEMBER", "memberId"},
                     {"CLUSTER", "clusterId"},
                     {"VERDICT", "verdict"},
                     {"TERM", "term"},
                     {"LAST TERM", "lastTerm"},
                     {"LAST", "lastIndex"},
                     {"COMMIT", "commit"},
                     {"DB INDEX", "consistentIndex"},
                     {"REVISION", "revision"},
                     {"MEMBERS", "members"},
                     {"CHOOSING IT LOSES", "loses"}});
  std::uint64_t rank = 0;
  for (const waltool::Survivor& s : survivors) {
    std::string members;
    for (const auto& [id, learner] : s.members)
      members += (members.empty() ? "" : " ") + cluster::id_text(id) + (learner ? "(learner)" : "");
    table.add({++rank, s.dir, cluster::id_text(s.node_id.value()), cluster::id_text(s.cluster_id),
               waltool::verdict_name(s.verdict), s.term.value(), s.last_term.value(),
               s.usable_last.value(), s.commit.value(), s.consistent_index, s.revision, members,
               s.loses});
  }
  return table;
}

void write_keys(tool::JsonWriter& json, const char* name, const waltool::WrittenKeys& written) {
  json.key(name).begin_object().field("count", written.count).key("keys").begin_array();
  for (const std::string& key : written.keys) json.begin_object().bytes("key", key).end_object();
  json.end_array().end_object();
}

/// The rows of the table, each with how its log differs from the others'.
std::string json_of(const std::vector<waltool::Survivor>& survivors) {
  std::string out;
  tool::JsonWriter json(out);
  const tool::Table table = choices(survivors);
  json.begin_array();
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    const waltool::Divergence& divergence = survivors[i].divergence;
    json.begin_object();
    table.write_row(json, i);
    write_ids(json, survivors[i].members);
    json.field("differsFrom", divergence.first.value()).field("majority", divergence.majority);
    json.field("alone", divergence.alone).field("dbDiffersFrom", survivors[i].other_db);
    write_keys(json, "wrote", divergence.wrote);
    write_keys(json, "lacks", divergence.lacks);
    json.end_object();
  }
  json.end_array();
  return out + "\n";
}

waltool::Advice advice_for(const Session& session, const waltool::Survivor& first) {
  if (!first.other_db.empty())
    return {.next = tool::command_line({"snapctl", "diff", first.dir, first.other_db})};
  return session.advise(
      first.dir, first.unusable ? waltool::Finding::kUnjudged : waltool::Finding::kBestSurvivor);
}

Result<int> survey(Session& session, const std::vector<std::string>& dirs, tool::Console& console) {
  std::vector<waltool::Survivor> survivors;
  std::vector<waltool::LogOfMember> logs;
  bool in_use = false;
  for (const std::string& dir : dirs) {
    TRUSS_ASSIGN(const auto where, session.locate(dir));
    in_use = session.report_lock_holder(where, console) || in_use;
    TRUSS_ASSIGN(const auto evidence, session.forecast(dir, console));
    warn(console, waltool::unreadable_parts(where, evidence));
    survivors.push_back(waltool::survivor_of(dir, evidence));
    logs.push_back({where, survivors.back().commit});
  }
  TRUSS_ASSIGN(const auto divergences, waltool::compare_histories(session.files, logs));
  for (std::size_t i = 0; i < survivors.size(); ++i) survivors[i].divergence = divergences[i];
  std::vector<datadir::DataDir> places;
  for (const waltool::LogOfMember& log : logs) places.push_back(log.dir);
  TRUSS_TRY(waltool::compare_dbs(session.files, places, survivors));
  TRUSS_TRY(waltool::rank(survivors));
  console.out << (session.json() ? json_of(survivors)
                                 : choices(survivors).render(session.format()));
  if (session.json()) return tool::kFine;
  if (in_use) {
    console.out << "a member is running, so this ranking can still change. If the cluster has lost "
                   "its quorum for good, stop all members and run the survey again.\n";
  } else {
    console.out << advice_for(session, survivors.front()).lines();
  }
  return tool::kFine;
}

}  // namespace

void add_survey(tool::Command& root, Session& session) {
  auto dirs = std::make_shared<std::vector<std::string>>();
  root.command("survey",
               "rank members' data directories to choose one for recovery after quorum loss")
      .describe(
          "Compares the WALs entry by entry and lists the best directory first. WALs can diverge, "
          "for example after --force-new-cluster on one member. In that case, directories whose "
          "entries were committed by a majority rank first. Otherwise, directories are ranked by "
          "the term of their last entry, and then by its index. For each directory, survey reports "
          "what you lose by choosing it, and names the affected keys if the WALs diverge. If the "
          "voters whose directories are not given form a majority, the loss is unknown. It also "
          "compares the databases, because members that were restored from different backups can "
          "have identical WALs.")
      .arguments("DIR", "data directories of members of the same cluster", dirs.get(), 1,
                 tool::Hint::kFolder)
      .example("Compare a surviving member with a directory rescued from another machine:",
               "walctl survey /var/lib/etcd/s1 /mnt/rescued/s2")
      .run([&session, dirs](tool::Console& console) {
        return session.run(console, [&] { return survey(session, *dirs, console); });
      });
}

}  // namespace truss::walctl
