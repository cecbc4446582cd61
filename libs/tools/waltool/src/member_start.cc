#include "truss/waltool/member_start.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "truss/datadir/data_dir.h"
#include "truss/recovery/lost_data.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/known_members.h"

// Runs the member's own recovery code to forecast or carry out a start.
namespace truss::waltool {
namespace {

struct OutcomeWords {
  const char* name;
  const char* sentence;
};

const OutcomeWords& words_for(Outcome outcome) {
  static constexpr std::array<OutcomeWords, 5> kWords = {{
      {"starts", "starts"},
      {"repairs", "repairs the directory without a loss, and starts"},
      {"starts-incomplete", "starts, but may lack its last writes"},
      {"needs-peers", "recovers from the other members"},
      {"refuses", "refuses to start"},
  }};
  return kWords.at(static_cast<std::size_t>(outcome));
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

/// Whether a member would fail to load the database.
bool fails_to_load(const Evidence& evidence) {
  return evidence.db_lost() && !evidence.database.goes_unnoticed();
}

/// Calls `body` with the environment of a member that has no network.
template <class Body>
auto with_offline_member(FileSystem& files, Process& process, const Body& body) {
  ThreadRuntime runtime;
  NullLogger logger;
  recovery::Services env{runtime, files, logger, process};
  env.identify_file = identify_file;
  return body(env);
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

}  // namespace

MemberStart forecast_member(FileSystem& fs, const DataDir& where, const Evidence& evidence,
                            const AcceptedLosses& accepted) {
  auto config = config_of(where, accepted);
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
  return with_offline_member(files, process, [&](const recovery::Services& env) {
    return recovery::forecast_start(*config, env, fails_to_load(evidence));
  });
}

MemberStart describe_start(const DataDir& where, const Evidence& evidence,
                           const Judgement& judgement) {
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
            ", the member " + words_for(member->outcome).sentence};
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

Result<> repair_as_member(FileSystem& fs, tool::Names& names, Process& process,
                          const DataDir& where, const Evidence& evidence,
                          const AcceptedLosses& accepted) {
  const recovery::Settings config = config_of(where, accepted).value();
  const DataDir paths = config.dir();
  if (where.snap.empty()) {
    TRUSS_TRY(make_dirs(fs, paths.snap));
    TRUSS_TRY(fs.sync_dir(paths.member));
  }
  const Result<> repaired = with_offline_member(fs, process, [&](const recovery::Services& env) {
    return recovery::repair_data_dir(config, env, fails_to_load(evidence));
  });
  for (const std::string& dir : {where.wal, paths.snap, paths.quarantine()}) {
    if (exists(fs, dir)) TRUSS_TRY(names.keep_owner(where.wal, dir));
  }
  return repaired;
}

Result<> record_loss(FileSystem& fs, tool::Names& names, const DataDir& where) {
  TRUSS_TRY(recovery::record_lost_entries(fs, config_of(where, {}).value(), {}, {}));
  TRUSS_TRY(names.keep_owner(where.wal, where.stranded_entries()));
  return names.keep_owner(where.wal, where.lost_data());
}

const char* outcome_name(Outcome outcome) { return words_for(outcome).name; }

std::string member_start_text(const recovery::StartForecast& member) {
  std::string cases;
  for (const recovery::Case row : member.cases) {
    if (row != Case::kIntact || member.detail.empty())
      cases += (cases.empty() ? "" : ", ") + std::string(name_of(row));
  }
  return std::string("A Truss member ") + words_for(member.outcome).sentence +
         (cases.empty() ? "" : " (" + cases + ")") +
         (member.detail.empty() ? "" : ": " + member.detail);
}

}  // namespace truss::waltool
