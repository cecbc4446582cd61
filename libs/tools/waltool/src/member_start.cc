#include "truss/waltool/member_start.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "number.h"
#include "truss/recovery/lost_data.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/known_members.h"

// Runs the member's own recovery code to forecast or carry out a start, and predicts whether each
// etcd release starts.
namespace truss::waltool {
namespace {

const char* sentence_for(Outcome outcome) {
  constexpr std::array kSentences = {"starts", "repairs the directory without a loss, and starts",
                                     "starts, but may lack its last writes",
                                     "recovers from the other members", "refuses to start"};
  return kSentences.at(std::to_underlying(outcome));
}

/// Returns the settings of a member that uses `where`. Returns nullopt unless the snapshot
/// directory is the `member/snap` of some data directory.
std::optional<recovery::Settings> config_of(const DataDir& where, const AcceptedLosses& accepted) {
  recovery::Settings config;
  config.wal_dir = where.wal;
  config.map_populate = false;
  config.force_new_cluster = accepted.entries;
  config.drop_v2_keys = accepted.v2_keys;
  config.data_dir = data_dir_of(where.member);
  return config.data_dir.empty() ? std::nullopt : std::optional(config);
}

/// Returns EROFS or EACCES if this process cannot write `path`, or else 0.
int write_obstacle(const std::string& path) {
  return ::access(path.c_str(), W_OK) != 0 && (errno == EROFS || errno == EACCES) ? errno : 0;
}

/// Calls `procedure`, a function of recovery.h, with the environment of a member that has no
/// network.
auto run_as_member(const auto& procedure, const recovery::Settings& config, FileSystem& files,
                   Process& process, const Evidence& evidence) {
  ThreadRuntime runtime;
  NullLogger logger;
  recovery::Services env{runtime, files, logger, process};
  env.identify_file = identify_file;
  const bool fails_to_load = evidence.db_lost() && !evidence.database.goes_unnoticed();
  return procedure(config, env, fails_to_load);
}

/// A member whose database lists no members takes them from --initial-cluster, which the tool does
/// not know. The members in the other files stand in for that flag.
void assume_initial_cluster(const KnownMembers& members, recovery::Settings& config) {
  if (members.peers.empty()) return;
  config.initial_cluster[config.name] = members.self.peer_urls;
  for (const cluster::Member& peer : members.peers)
    config.initial_cluster[cluster::id_text(peer.id)] = peer.peer_urls;
  config.initial_cluster_token.clear();  // The names are made up, so they must bootstrap nothing.
}

void add_findings(const Evidence& e, const Judgement& judgement, recovery::StartForecast& member) {
  const bool wrong_values = e.db_is(DatabaseCondition::kWrongValues);
  std::string& detail = member.detail;
  if (member.outcome == Outcome::kStarts) {
    if (detail.empty()) detail = "the findings above do not stop it";
    if (!judgement.mismatches.empty())
      detail = "it does not notice the mismatch, and may serve wrong data";
    if (e.database.goes_unnoticed())
      detail = wrong_values ? "it does not notice the corruption, and serves the wrong values"
                            : "it does not notice the missing revisions, and serves wrong data";
  } else if (member.outcome == Outcome::kRepairs) {
    if (e.database.goes_unnoticed() && !e.examination.previous)
      detail = wrong_values ? "the wrong values in the database stay wrong"
                            : "the revisions that the database already lacks stay missing";
    // A member with peers ignores a .snap file that its WAL does not record.
    if (judgement.lost.empty() || member.last_index >= judgement.needed) return;
    member.outcome = Outcome::kStartsIncomplete;
    if (detail.empty()) detail = "it does not notice the lost entries";
  } else if (member.outcome == Outcome::kRefuses && judgement.repair.kind != RepairKind::kRefused &&
             !e.member_ends_at(Case::kUnusable)) {
    detail = "it needs `walctl repair` first";
  }
}

/// `drift` is a wrong member list in the database.
std::string outcome(const Evidence& e, const std::string& release, const MemberDrift& drift) {
  if (!e.faults.empty()) return "may not start: the WAL is corrupt";
  if (e.db_is(DatabaseCondition::kWrongValues))
    return "may start, but the database has wrong values";
  if (e.db_is(DatabaseCondition::kMissingRevisions))
    return "may start, but the database lacks revisions";
  const std::string refusal = release_refusal(e, release);
  if (!refusal.empty()) return "doesn't start: " + refusal;
  if (!e.full_volumes.empty()) return "may not start: too little free space";
  if (const raft::Index v2 = unreadable_v2_request(e, release); v2 > raft::Index()) {
    return "doesn't start yet: entry " + number(v2) + " is a v2 API request" +
           (drift.empty() ? ""
                          : "; once it starts, it reads the wrong member list from the database");
  }
  if (!mismatches_of(e).empty()) return "may start, but the files don't belong together";
  if (drift.empty()) return "starts";
  return release < "3.6"
             ? "starts with the correct member list, which it reads from the .snap file and the WAL"
             : "reads the wrong member list from the database, which " + drift_text(e, drift);
}

}  // namespace

MemberStart forecast_member(FileSystem& fs, const Evidence& evidence,
                            const AcceptedLosses& accepted) {
  auto config = config_of(evidence.paths, accepted);
  if (!config || evidence.other_programs || evidence.is_wal_only() ||
      evidence.examination.doubt == Examination::Doubt::kKeptChanging ||
      (!evidence.segments.empty() && !tool::held_by(evidence.segments.back().path).empty())) {
    return std::nullopt;
  }
  if (!evidence.db || evidence.db->membership.members.empty())
    assume_initial_cluster(known_members(evidence), *config);
  // The checkpoint lets a member skip pages, which changes its decision only if one is corrupt.
  // Otherwise this setting spares the forecast from loading the key index.
  config->initial_corrupt_check = !evidence.db_lost();
  tool::UnlockedFiles files(fs);
  SystemProcess process;
  return run_as_member(recovery::forecast_start, *config, files, process, evidence);
}

MemberStart describe_start(const Evidence& evidence, const Judgement& judgement) {
  const DataDir& where = evidence.paths;
  MemberStart member = evidence.member;
  if (member && judgement.verdict != Verdict::kClean) add_findings(evidence, judgement, *member);
  if (!member || member->outcome == Outcome::kRefuses) return member;
  // The member's user is unknown, unless the owner of the directory runs this command.
  struct stat directory {};
  const bool is_owner =
      ::stat(where.member.c_str(), &directory) == 0 && directory.st_uid == ::getuid();
  for (const std::string& path : {where.wal, where.snap, where.db, evidence.segments.back().path}) {
    const int error = write_obstacle(path);
    if (error == 0 || (error == EACCES && !is_owner)) continue;
    return recovery::StartForecast{
        Outcome::kRefuses,
        {recovery::Case::kUnusable},
        path +
            (error == EROFS ? " is on a read-only file system; on a writable one"
                            : " is not writable; with the right owner and mode") +
            ", the member " + sentence_for(member->outcome)};
  }
  return member;
}

Result<> check_writable(std::vector<std::string> paths, const Evidence& evidence) {
  paths.insert(paths.begin(), evidence.segments.back().path);
  for (const std::string& path : paths)
    if (const int error = write_obstacle(path); error != 0)
      return fail_errno("open " + path, error);
  return {};
}

Result<> repair_as_member(const Services& env, const Evidence& evidence,
                          const AcceptedLosses& accepted) {
  const recovery::Settings config = config_of(evidence.paths, accepted).value();
  const DataDir paths = config.dir();
  if (evidence.paths.snap.empty()) {
    TRUSS_TRY(make_dirs(env.fs, paths.snap));
    TRUSS_TRY(env.fs.sync_dir(paths.member));
  }
  const Result<> repaired =
      run_as_member(recovery::repair_data_dir, config, env.fs, env.process, evidence);
  for (const std::string& dir : {paths.wal, paths.snap, paths.quarantine()})
    if (exists(env.fs, dir)) TRUSS_TRY(env.names.keep_owner(paths.wal, dir));
  return repaired;
}

Result<> record_loss(const Services& env, const DataDir& where) {
  TRUSS_TRY(recovery::record_lost_entries(env.fs, config_of(where, {}).value(), {}, {}));
  TRUSS_TRY(env.names.keep_owner(where.wal, where.stranded_entries()));
  return env.names.keep_owner(where.wal, where.lost_data());
}

const char* outcome_name(Outcome outcome) {
  constexpr std::array kNames = {"starts", "repairs", "starts-incomplete", "needs-peers",
                                 "refuses"};
  return kNames.at(std::to_underlying(outcome));
}

std::string member_start_text(const recovery::StartForecast& member) {
  std::string cases;
  for (const recovery::Case row : member.cases) {
    if (row != Case::kIntact || member.detail.empty())
      cases += (cases.empty() ? "" : ", ") + std::string(name_of(row));
  }
  return std::string("A Truss member ") + sentence_for(member.outcome) +
         (cases.empty() ? "" : " (" + cases + ")") +
         (member.detail.empty() ? "" : ": " + member.detail);
}

std::vector<ReleaseStart> starts_by_release(const Evidence& evidence) {
  std::vector<ReleaseStart> out;
  if (!evidence.has_snap_dir) return out;
  const MemberDrift drift = member_drift(evidence);
  // The tests compare the predictions with these patch releases.
  for (const char* patch : {"3.4.23", "3.5.37", "3.6.18", "3.7.5"}) {
    const std::string release(patch, 3);
    out.push_back({release, patch, outcome(evidence, release, drift)});
  }
  // etcd 3.7.4 was the first to skip the v2 requests that 3.4 and 3.5 write for themselves.
  const raft::Index snapshot = start_of(evidence, Bootstrap::kRecords).snapshot.index;
  const bool early_3_7_exits =
      evidence.last_v2_request > snapshot && evidence.last_v2_of_key <= snapshot;
  const std::string cause = "entry " + number(evidence.last_v2_request) + " is a v2 API request";
  if (early_3_7_exits) out.back().does += "; 3.7.0 to 3.7.3 exit, because " + cause;
  // The only prerelease of 3.8 is older than 3.7.4.
  std::string does = outcome(evidence, "3.8", drift);
  if (early_3_7_exits && does == "starts") does = "doesn't start yet: " + cause;
  out.push_back({"3.8", "3.8.0-alpha.0", std::move(does)});
  return out;
}

}  // namespace truss::waltool
