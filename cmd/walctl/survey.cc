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
#include "truss/waltool/directory.h"

namespace truss::walctl {
namespace {

tool::Record written_keys(const waltool::WrittenKeys& written) {
  return tool::Record()
      .also("count", written.count)
      .also("keys", tool::Cell::of_keys(written.keys));
}

/// The full table needs about 200 columns, so a `brief` one has those that decide the ranking.
tool::Record survey_row(std::size_t rank, const waltool::Survivor& s, bool brief) {
  using tool::known_if;
  const auto wide = [brief](const char* title) { return brief ? "" : title; };
  const auto [node_id, cluster_id] = s.identity();
  const bool has_id = node_id != raft::kNoNode;
  const raft::Term term = s.files.state.term;
  const std::string members = join_words(s.members, " ", [](const auto& member) {
    return cluster::id_text(member.first) + (member.second ? "(learner)" : "");
  });
  tool::Record row;
  row.add("RANK", "rank", rank)
      .add("DIR", "dir", s.dir)
      .add(wide("MEMBER"), "memberId", known_if(has_id, cluster::id_text(node_id.value())))
      .add(wide("CLUSTER"), "clusterId", known_if(has_id, cluster::id_text(cluster_id)))
      .add("VERDICT", "verdict", waltool::verdict_name(s.verdict))
      .add(wide("TERM"), "term", known_if(term != raft::Term(), term.value()))
      .add("LAST TERM", "lastTerm", known_if(s.last_term != raft::Term(), s.last_term.value()))
      .add("LAST", "lastIndex", s.usable_last.value())
      .add("COMMIT", "commit", s.commit.value())
      .add(wide("DB INDEX"), "consistentIndex",
           known_if(s.files.db.has_value(), s.files.applied().value()))
      .add("REVISION", "revision", known_if(s.revision > 0, s.revision))
      .add(wide("MEMBERS"), "members", known_if(!s.members.empty(), members))
      .add(wide("CHOOSING IT LOSES"), "loses", s.loses);
  add_unknown(row);
  const waltool::Divergence& divergence = s.divergence;
  row.also("memberIds", id_texts(s.members)).also("differsFrom", divergence.first.value());
  row.also("majority", divergence.majority).also("alone", divergence.alone);
  row.also("dbDiffersFrom", s.other_db).also("wrote", written_keys(divergence.wrote));
  return row.also("lacks", written_keys(divergence.lacks));
}

void print_ranking(const std::vector<waltool::Survivor>& survivors, tool::Format format,
                   tool::Console& console) {
  const bool brief = console.columns > 0 && format == tool::Format::kText;
  std::vector<tool::Record> rows;
  tool::Record losses;
  for (const waltool::Survivor& s : survivors) {
    rows.push_back(survey_row(rows.size() + 1, s, brief));
    losses.prose("choosing rank " + std::to_string(rows.size()) + " loses " + s.loses);
  }
  console.out << tool::render_rows(rows, format) << (brief ? "\n" + losses.text() + "\n" : "");
}

/// Directories that can be compared entry by entry: they are different members of one cluster.
struct SurveyedCluster {
  bool admits(const waltool::Survivor& other) const {
    return survivors.front().identity().cluster_id == other.identity().cluster_id &&
           !std::ranges::contains(survivors, other.identity(), &waltool::Survivor::identity);
  }

  Result<> rank(FileSystem& files) {
    TRUSS_TRY(waltool::compare_histories(files, survivors));
    TRUSS_TRY(waltool::compare_dbs(files, survivors));
    waltool::rank(survivors);
    return {};
  }

  std::vector<waltool::Survivor> survivors;
};

/// Raft's rules do not apply between clusters, so the highest revision comes first.
std::vector<waltool::Survivor> ranked_together(std::vector<SurveyedCluster>& clusters) {
  std::ranges::stable_sort(clusters, std::greater(), [](const SurveyedCluster& cluster) {
    const waltool::Survivor& best = cluster.survivors.front();
    return std::pair(!best.unusable || best.files.may_be_newly_restored(), best.revision);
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
                   (other.identity().cluster_id == first.identity().cluster_id
                        ? " has the same member ID as another directory, so it is a copy, or was "
                          "restored separately and ran as its own cluster"
                        : " belongs to another cluster than " + first.dir) +
                   "; such directories are ranked only by their revisions"});
  }
}

waltool::Advice advice_for(const Session& session, const std::vector<SurveyedCluster>& clusters) {
  for (const SurveyedCluster& cluster : clusters) {
    if (std::ranges::none_of(cluster.survivors, &waltool::Evidence::holds_lost_writes,
                             &waltool::Survivor::files))
      continue;
    return {
        {"the ranking cannot choose between the two sides of lost writes; save and compare "
         "both, as docs/guides/lost-writes.md describes"}};
  }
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

/// Whether a replay has failed because of its temporary directory, not the member's files.
bool is_fault_of_scratch(const Error& error, const std::string& scratch) {
  return error.code == Code::kResourceExhausted ||
         (error.sys_errno != 0 && error.message.find(scratch) != std::string::npos);
}

Result<waltool::Survivor> read_survivor(Session& session, const std::string& dir,
                                        tool::Console& console) {
  TRUSS_ASSIGN(auto directory, session.read(dir, waltool::Depth::kStart, console));
  const waltool::Evidence& evidence = directory.evidence();
  warn(console, waltool::unreadable_parts(evidence));
  warn(console, tool::each(evidence.full_volumes, &waltool::FullVolume::text));
  if (evidence.replica)
    warn(console, {dir + ": is " + waltool::kReplicaDirectory + ", so it cannot be ranked"});
  waltool::Survivor survivor = waltool::survivor_of(dir, evidence);
  if (evidence.holds_lost_writes())
    warn(console, {dir + " may hold the only copy of writes that its cluster has lost; keep it"});
  const std::string scratch = scratch_path();
  Result<std::int64_t> served = directory.served_revision(scratch);
  if (!served && is_fault_of_scratch(served.error(), scratch)) {
    served.error().message =
        dir + ": cannot apply the WAL to a copy of the database in " + parent_path(scratch) +
        "; set TMPDIR to a writable directory with enough space: " + served.error().message;
    return Unexpected(served.error());
  }
  if (!served && evidence.db) {
    warn(console, {dir + ": the revision does not count the writes that are only in the WAL: " +
                   served.error().message});
  }
  survivor.revision = served.value_or(survivor.revision);
  return survivor;
}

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
    TRUSS_ASSIGN(const waltool::Survivor survivor, read_survivor(session, dir, console));
    auto own = std::ranges::find_if(clusters, [&](const auto& c) { return c.admits(survivor); });
    if (own == clusters.end()) own = clusters.emplace(own);
    own->survivors.push_back(survivor);
  }
  for (SurveyedCluster& cluster : clusters) TRUSS_TRY(cluster.rank(session.files));
  const std::vector<waltool::Survivor> survivors = ranked_together(clusters);
  warn_of_separate(clusters, console);
  const bool undecided = unranked.report(survivors.front(), console);
  const int code = unranked.revisions.empty() ? tool::kFine : tool::kIo;
  print_ranking(survivors, session.format(), console);
  if (session.json() || undecided) return code;
  const waltool::Advice advice =
      in_use ? waltool::Advice{{"a member is running, so this ranking can still change. If the "
                                "cluster has lost its quorum for good, stop all members and run "
                                "the survey again."}}
             : advice_for(session, clusters);
  console.out << tool::Record().lines("", advice.notes, {.wrapped = true}).next(advice.next).text();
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
          "ranked only by their revisions. The revision is the one that a member would serve. To "
          "count the writes that are only in the WAL, survey applies them to a copy of the "
          "database in $TMPDIR or /var/tmp. A directory without a WAL is not ranked, and makes "
          "survey exit with code 3.")
      .arguments("DIR", "data directories of the members", dirs.get(), 1, tool::Hint::kFolder)
      .example("Compare a surviving member with a directory rescued from another machine:",
               "walctl survey /var/lib/etcd/s1 /mnt/rescued/s2")
      .run([&session, dirs](tool::Console& console) {
        return session.run(console, [&] { return survey(session, *dirs, console); });
      });
}

}  // namespace truss::walctl
