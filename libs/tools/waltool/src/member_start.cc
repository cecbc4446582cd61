#include "truss/waltool/member_start.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "truss/datadir/data_dir.h"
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

}  // namespace

MemberStart forecast_member(FileSystem& fs, Process& process, const DataDir& where,
                            const Evidence& evidence, const AcceptedLosses& accepted) {
  auto config = config_of(where, accepted);
  if (!config || evidence.other_programs || evidence.is_wal_only() ||
      evidence.examination.doubt == Examination::Doubt::kKeptChanging ||
      (!evidence.segments.empty() && !tool::held_by(evidence.segments.back().path).empty())) {
    return std::nullopt;
  }
  if (!evidence.db || evidence.db->membership.members.empty())
    assume_initial_cluster(known_members(evidence), *config);
  tool::UnlockedFiles files(fs);
  recovery::StartForecast forecast =
      with_offline_member(files, process, [&](const recovery::Services& env) {
        return recovery::forecast_start(*config, env, fails_to_load(evidence));
      });
  if (forecast.outcome == Outcome::kRepairs && evidence.database.goes_unnoticed() &&
      !evidence.examination.previous)
    forecast.detail = evidence.db_is(DatabaseCondition::kWrongValues)
                          ? "the wrong values in the database stay wrong"
                          : "the revisions that the database already lacks stay missing";
  return forecast;
}

MemberStart require_writable(const DataDir& where, const Evidence& evidence,
                             const MemberStart& member) {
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

bool may_discard_lost(const Evidence& evidence, const Judgement& judgement) {
  return evidence.member_ends_at(Case::kNoCopy) && judgement.mismatches.empty() &&
         judgement.repair.kind == RepairKind::kRefused &&
         known_members(evidence, judgement.former_members).other_voters() == 0;
}

const char* outcome_name(Outcome outcome) { return words_for(outcome).name; }

MemberStart in_light_of(const Evidence& evidence, const Judgement& judgement) {
  MemberStart member = evidence.member;
  if (!member || judgement.verdict == Verdict::kClean) return member;
  if (member->outcome == Outcome::kStarts) {
    if (evidence.db_is(DatabaseCondition::kWrongValues)) {
      member->detail = "it does not notice the corruption, and serves the wrong values";
    } else if (evidence.db_is(DatabaseCondition::kMissingRevisions)) {
      member->detail = "it does not notice the missing revisions, and serves wrong data";
    } else if (!judgement.mismatches.empty()) {
      member->detail = "it does not notice the mismatch, and may serve wrong data";
    } else if (member->detail.empty()) {
      member->detail = "the findings above do not stop it";
    }
  }
  // A member with peers ignores a .snap file that its WAL does not record.
  if (member->outcome == Outcome::kRepairs && !judgement.lost.empty() &&
      member->last_index < judgement.needed) {
    member->outcome = Outcome::kStartsIncomplete;
    if (member->detail.empty()) member->detail = "it does not notice the lost entries";
  }
  // The member's own advice, such as a restore, does not take walctl's repair into account.
  if (member->outcome == Outcome::kRefuses && judgement.repair.kind != RepairKind::kRefused &&
      !evidence.member_ends_at(Case::kUnusable)) {
    member->detail = "it needs `walctl repair` first";
  }
  return member;
}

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
