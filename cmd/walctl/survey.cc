#include "truss/waltool/survey.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <span>

#include "session.h"
#include "truss/common/join.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/tool/values.h"
#include "truss/waltool/unread_input.h"

namespace truss::walctl {
namespace {

std::vector<std::string> unknown_columns(const waltool::Survivor& s) {
  std::vector<std::string> out;
  if (s.node_id == raft::kNoNode) out = {"memberId", "clusterId"};
  if (s.term == raft::Term()) out.emplace_back("term");
  if (s.last_term == raft::Term()) out.emplace_back("lastTerm");
  if (!s.db_read) out.insert(out.end(), {"consistentIndex", "revision"});
  if (s.members.empty()) out.emplace_back("members");
  return out;
}

tool::Cell survey_cell(const waltool::Survivor& s, const char* key, tool::Cell cell,
                       tool::Format format) {
  return cell_if(std::ranges::count(unknown_columns(s), key) == 0, std::move(cell), format);
}

/// The full table needs about 200 columns, so a terminal gets the columns that decide the ranking.
void print_briefly(tool::Console& console, const std::vector<waltool::Survivor>& survivors) {
  constexpr tool::Format kText = tool::Format::kText;
  tool::Table table({{"RANK", ""},
                     {"DIR", ""},
                     {"VERDICT", ""},
                     {"LAST TERM", ""},
                     {"LAST", ""},
                     {"COMMIT", ""},
                     {"REVISION", ""}});
  std::uint64_t rank = 0;
  for (const waltool::Survivor& s : survivors) {
    table.add({++rank, s.dir, waltool::verdict_name(s.verdict),
               survey_cell(s, "lastTerm", s.last_term.value(), kText), s.usable_last.value(),
               s.commit.value(), survey_cell(s, "revision", s.revision, kText)});
  }
  console.out << table.text() << "\n";
  for (std::size_t i = 0; i < survivors.size(); ++i)
    print_line(console, "choosing rank " + std::to_string(i + 1) + " loses " + survivors[i].loses);
  console.out << "\n";
}

tool::Table choices(const std::vector<waltool::Survivor>& survivors, tool::Format format) {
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
    const auto cell = [&](const char* key, tool::Cell value) {
      return survey_cell(s, key, std::move(value), format);
    };
    table.add({++rank, s.dir, cell("memberId", cluster::id_text(s.node_id.value())),
               cell("clusterId", cluster::id_text(s.cluster_id)), waltool::verdict_name(s.verdict),
               cell("term", s.term.value()), cell("lastTerm", s.last_term.value()),
               s.usable_last.value(), s.commit.value(), cell("consistentIndex", s.consistent_index),
               cell("revision", s.revision), cell("members", members), s.loses});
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
  const tool::Table table = choices(survivors, tool::Format::kJson);
  json.begin_array();
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    const waltool::Divergence& divergence = survivors[i].divergence;
    json.begin_object();
    table.write_row(json, i);
    write_unknown(json, unknown_columns(survivors[i]));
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

/// Directories that can be compared entry by entry: they are different members of one cluster.
struct SurveyedCluster {
  bool admits(const waltool::Survivor& other) const {
    return survivors.front().cluster_id == other.cluster_id &&
           std::ranges::count(survivors, other.node_id, &waltool::Survivor::node_id) == 0;
  }

  Result<> rank(FileSystem& files) {
    TRUSS_ASSIGN(const auto divergences, waltool::compare_histories(files, logs));
    for (std::size_t i = 0; i < survivors.size(); ++i) survivors[i].divergence = divergences[i];
    std::vector<datadir::DataDir> places;
    for (const waltool::LogOfMember& log : logs) places.push_back(log.dir);
    TRUSS_TRY(waltool::compare_dbs(files, places, survivors));
    return waltool::rank(survivors);
  }

  std::vector<waltool::Survivor> survivors;
  std::vector<waltool::LogOfMember> logs;
};

/// Raft's rules do not apply between clusters, so the highest revision comes first.
std::vector<waltool::Survivor> ranked_together(std::vector<SurveyedCluster>& clusters) {
  std::ranges::stable_sort(clusters, std::greater(), [](const SurveyedCluster& cluster) {
    return std::pair(!cluster.survivors.front().unusable, cluster.survivors.front().revision);
  });
  std::vector<waltool::Survivor> out;
  for (const SurveyedCluster& own : clusters) {
    std::vector<std::string> others;
    for (const SurveyedCluster& other : clusters)
      if (&other != &own) others.push_back(other.survivors.front().dir);
    for (waltool::Survivor survivor : own.survivors) {
      if (!others.empty())
        survivor.loses = "any writes that are only in " + join_words(others, " or ") +
                         "; within its own cluster, " + survivor.loses;
      out.push_back(std::move(survivor));
    }
  }
  return out;
}

void warn_of_separate(const std::vector<SurveyedCluster>& clusters, tool::Console& console) {
  const waltool::Survivor& first = clusters.front().survivors.front();
  for (const SurveyedCluster& cluster : std::span(clusters).subspan(1)) {
    const waltool::Survivor& other = cluster.survivors.front();
    warn(console, {"warning: " + other.dir +
                   (other.cluster_id == first.cluster_id
                        ? " has the same member ID as another directory, so it is a copy, or was "
                          "restored separately and ran as its own cluster"
                        : " belongs to another cluster than " + first.dir) +
                   "; such directories are ranked only by their revisions"});
  }
}

waltool::Advice advice_for(const Session& session, const std::vector<SurveyedCluster>& clusters) {
  const waltool::Survivor& first = clusters.front().survivors.front();
  const std::string& other =
      clusters.size() > 1 ? clusters[1].survivors.front().dir : first.other_db;
  if (!other.empty()) return {.next = tool::command_line({"snapctl", "diff", first.dir, other})};
  // The only member of a cluster needs no new cluster, but it may need a repair.
  const bool needs_check =
      first.unusable || (first.verdict != waltool::Verdict::kClean && first.members.size() <= 1);
  return session.advise(
      first.dir, needs_check ? waltool::Finding::kUnjudged : waltool::Finding::kBestSurvivor);
}

/// If a member's directory has no WAL, returns its database's revision, or 0 if that is unreadable.
std::optional<std::int64_t> revision_without_wal(Session& session, const std::string& dir) {
  const auto where = session.locate(dir);
  const datadir::DataDir member = datadir::find(session.files, dir);
  if (where || where.error().code != Code::kNotFound || member.snap.empty()) return std::nullopt;
  const auto db = waltool::read_db(session.files, member.db);
  return db ? waltool::current_revision(*db) : 0;
}

/// The directories that cannot be ranked, because they have no WAL.
struct Unranked {
  /// Takes them out of `dirs`, unless no directory would remain.
  Unranked(Session& session, std::vector<std::string>& dirs) {
    for (const std::string& dir : dirs)
      if (const auto revision = revision_without_wal(session, dir)) revisions[dir] = *revision;
    const auto listed = [&](const std::string& dir) { return revisions.contains(dir); };
    if (std::ranges::all_of(dirs, listed)) revisions.clear();
    std::erase_if(dirs, listed);
  }

  /// Returns whether one of them may have more data than `best`.
  bool report(const waltool::Survivor& best, tool::Console& console) const {
    bool ahead = false;
    for (const auto& [dir, revision] : revisions) {
      ahead = ahead || revision > best.revision;
      std::string line = dir + " is not ranked, because no WAL was found in it; its database ";
      line += revision == 0 ? "cannot be read" : "is at revision " + std::to_string(revision);
      if (revision > best.revision)
        line += ", so it may have writes that the ranked directories lack; `" +
                tool::command_line({"walctl", "fsck", dir}) + "` lists the steps";
      warn(console, {line});
    }
    return ahead;
  }

  std::map<std::string, std::int64_t> revisions;
};

Result<int> survey(Session& session, std::vector<std::string> dirs, tool::Console& console) {
  if (dirs.size() > 1 && !session.wal_dir.empty())
    return fail(Code::kInvalidArgument,
                "--wal-dir names the WAL of one member, so it cannot be used with several "
                "directories; link each WAL as DIR/wal");
  const Unranked unranked(session, dirs);
  std::vector<SurveyedCluster> clusters;
  bool in_use = false;
  for (const std::string& dir : dirs) {
    TRUSS_ASSIGN(const auto where, session.locate(dir));
    in_use = session.report_lock_holder(where, console) || in_use;
    TRUSS_ASSIGN(const auto evidence, session.forecast(dir, console));
    warn(console, waltool::unreadable_parts(where, evidence));
    for (const waltool::FullVolume& volume : evidence.full_volumes) warn(console, {volume.text()});
    if (evidence.replica)
      warn(console, {dir + ": is " + waltool::kReplicaDirectory + ", so it cannot be ranked"});
    const waltool::Survivor survivor = waltool::survivor_of(dir, evidence);
    if (survivor.holds_lost_writes)
      warn(console, {dir + " may hold the only copy of writes that its cluster has lost; keep it"});
    auto own = std::ranges::find_if(clusters, [&](const auto& c) { return c.admits(survivor); });
    if (own == clusters.end()) own = clusters.emplace(own);
    own->survivors.push_back(survivor);
    own->logs.push_back({where, survivor.commit});
  }
  for (SurveyedCluster& cluster : clusters) TRUSS_TRY(cluster.rank(session.files));
  const std::vector<waltool::Survivor> survivors = ranked_together(clusters);
  warn_of_separate(clusters, console);
  const bool undecided = unranked.report(survivors.front(), console);
  const int code = unranked.revisions.empty() ? tool::kFine : tool::kIo;
  if (session.json()) {
    console.out << json_of(survivors);
  } else if (console.columns > 0 && session.format() == tool::Format::kText) {
    print_briefly(console, survivors);
  } else {
    console.out << choices(survivors, session.format()).render(session.format());
  }
  if (session.json() || undecided) return code;
  if (in_use) {
    print_line(console,
               "a member is running, so this ranking can still change. If the cluster has lost its "
               "quorum for good, stop all members and run the survey again.");
    return code;
  }
  if (std::ranges::any_of(survivors, &waltool::Survivor::holds_lost_writes)) {
    print_line(console,
               "the ranking cannot choose between the two sides of lost writes; save and compare "
               "both, as docs/guides/lost-writes.md describes");
    return code;
  }
  const waltool::Advice advice = advice_for(session, clusters);
  for (const std::string& note : advice.notes) print_line(console, note);
  print_next(console, advice.next);
  return code;
}

}  // namespace

void add_survey(tool::Command& root, Session& session) {
  auto dirs = std::make_shared<std::vector<std::string>>();
  root.command("survey",
               "compare members' data directories, and choose one for recovery after quorum loss")
      .describe(
          "Compares the WALs entry by entry and lists the best directory first. WALs can diverge, "
          "for example after --force-new-cluster on one member. In that case, directories whose "
          "entries were committed by a majority rank first. Otherwise, directories are ranked by "
          "the term of their last entry, and then by its index. For each directory, survey reports "
          "what you lose by choosing it, and names the affected keys if the WALs diverge. If the "
          "voters whose directories are not given form a majority, the loss is unknown. It also "
          "compares the databases, because members that were restored from different backups can "
          "have identical WALs. Directories of different clusters, or with the same member ID, are "
          "ranked only by their revisions. A directory without a WAL is not ranked, and makes "
          "survey exit with code 3.")
      .arguments("DIR", "data directories of the members", dirs.get(), 1, tool::Hint::kFolder)
      .example("Compare a surviving member with a directory rescued from another machine:",
               "walctl survey /var/lib/etcd/s1 /mnt/rescued/s2")
      .run([&session, dirs](tool::Console& console) {
        return session.run(console, [&] { return survey(session, *dirs, console); });
      });
}

}  // namespace truss::walctl
