#include "member_start.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "truss/cluster/revision_bump.h"
#include "truss/datadir/data_dir.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/tool/unlocked_files.h"
#include "truss/wal/sync_record.h"
#include "truss/waltool/repair.h"

namespace truss::walctl {
namespace {

using Outcome = recovery::StartForecast::Outcome;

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

/// Returns nullopt unless the snapshot directory is the `member/snap` of some data directory.
std::optional<recovery::Settings> config_of(const datadir::DataDir& where) {
  const std::string& member = where.member;
  recovery::Settings config;
  config.wal_dir = where.wal;
  config.map_populate = false;
  config.data_dir = parent_path(member);
  if (member == "member" || member.ends_with("/member")) return config;
  config.data_dir = join_path(member, "..");
  const auto given = identify_file(member);
  const auto expected = identify_file(config.dir().member);
  if (given && expected && given->inode == expected->inode) return config;
  return std::nullopt;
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

recovery::StartForecast forecast_of(Session& session, const recovery::Settings& config,
                                    bool undecodable) {
  tool::UnlockedFiles files(session.files);
  return with_offline_member(files, session.environment.process,
                             [&](const recovery::Services& env) {
                               return recovery::forecast_start(config, env, undecodable);
                             });
}

/// Whether replaying the WAL on an empty database yields all keys of the member.
bool holds_whole_history(const waltool::Evidence& evidence) {
  const raft::Index last = evidence.entries.last();
  return waltool::founded_through(evidence) == raft::Index(0) && last >= evidence.state.commit &&
         evidence.entries.good_through(raft::Index(0)) == last;
}

}  // namespace

MemberStart forecast_member(Session& session, const datadir::DataDir& where,
                            waltool::Evidence& evidence) {
  const auto config = config_of(where);
  if (!config || evidence.other_programs || evidence.db_unsettled ||
      !tool::held_by(evidence.segments.back().path).empty()) {
    return std::nullopt;
  }
  recovery::StartForecast forecast =
      forecast_of(session, *config, evidence.db_lost() && !evidence.db_loads);
  if (forecast.outcome == Outcome::kRepairs && evidence.db_loads && !evidence.db_before)
    forecast.detail = "the revisions that the database already lacks stay missing";
  evidence.member = forecast;
  return forecast;
}

Error with_forecast(Session& session, Error error) {
  const datadir::DataDir own = datadir::find(session.files, session.asked);
  if (error.code != Code::kNotFound || own.db.empty() || !tool::next_after(error).empty())
    return error;
  // A member bootstraps on the empty database that a failed first start has left.
  if (const auto db = waltool::read_db(session.files, own.db); db && db->meta.consistent_index == 0)
    return error;
  if (const auto config = config_of({session.wal_dir, own.snap, own.db, parent_path(own.snap)}))
    error.message += "\n" + member_start_text(forecast_of(session, *config, false));
  return error;
}

MemberStart require_writable(MemberStart member, const datadir::DataDir& where,
                             const waltool::Evidence& evidence) {
  if (!member || member->outcome == Outcome::kRefuses) return member;
  // The member's user is unknown, unless the owner of the directory runs this command.
  struct stat directory {};
  const bool is_owner =
      ::stat(where.member.c_str(), &directory) == 0 && directory.st_uid == ::getuid();
  for (const std::string& path : {where.wal, where.snap, where.db, evidence.segments.back().path}) {
    const int error = ::access(path.c_str(), W_OK) == 0 ? 0 : errno;
    if (error != EROFS && (error != EACCES || !is_owner)) continue;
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

Result<> repair_as_member(Session& session, const datadir::DataDir& where,
                          const waltool::Evidence& evidence, bool discard_lost) {
  recovery::Settings config = config_of(where).value();
  config.force_new_cluster = discard_lost;
  const datadir::DataDir paths = config.dir();
  if (where.snap.empty()) {
    TRUSS_TRY(make_dirs(session.files, paths.snap));
    TRUSS_TRY(session.files.sync_dir(paths.member));
  }
  const Result<> repaired = with_offline_member(
      session.files, session.environment.process, [&](const recovery::Services& env) {
        return recovery::repair_data_dir(config, env, evidence.db_lost() && !evidence.db_loads);
      });
  for (const std::string& dir : {where.wal, paths.snap, paths.quarantine()}) {
    if (exists(session.files, dir)) TRUSS_TRY(session.environment.names.keep_owner(where.wal, dir));
  }
  return repaired;
}

bool may_discard_lost(const MemberStart& member) {
  return member && member->cases.back() == recovery::Case::kNoCopy;
}

std::vector<std::string> advise(Session& session, const datadir::DataDir& where,
                                const MemberStart& member, const waltool::Evidence& evidence,
                                const waltool::Judgement& judgement,
                                std::vector<std::string>& lines) {
  const std::string dir = session.asked;
  std::vector<std::string> next = next_after(session, dir, evidence, judgement);
  if (judgement.repair.kind != waltool::RepairKind::kRefused) return next;
  // Replacing or salvaging a member gives up its intact data, which its peers may need.
  if (member && member->outcome == Outcome::kNeedsPeers &&
      wal::read_sync_record(session.files, where.wal)) {
    lines.push_back(
        "start the Truss member with its usual flags, while the other members are running or "
        "starting; only if it exits, run `" +
        tool::command_line(next) + "`");
    return {};
  }
  // A crash before the first commit on a restored database looks like a database that was replaced.
  if (next[1] == "restore" && member && member->outcome == Outcome::kStarts &&
      evidence.db_unproved &&
      evidence.db->meta.consistent_index == waltool::founded_through(evidence).value()) {
    lines.push_back(
        "unless you have replaced the database since the member last ran, start the member with "
        "its usual flags, which keeps the writes in the WAL; otherwise run `" +
        tool::command_line(next) + "`");
    return {};
  }
  if (next[1] == "restore" && !judgement.mismatches.empty() && holds_whole_history(evidence)) {
    const std::string replay =
        tool::command_line(
            {"mv", where.db, waltool::free_name(session.files, where.db + ".broken")}) +
        " && " + tool::command_line(session.command("repair", dir));
    lines.push_back("the WAL holds the whole history of this member; to recover its keys, run `" +
                    replay + "`");
    // A restore resets the consistent index, so only the revision shows how much the database
    // holds.
    const auto revision = static_cast<std::uint64_t>(evidence.db->revision);
    const std::uint64_t last = evidence.entries.last().value();
    const std::uint64_t applied = evidence.db->meta.consistent_index;
    const bool forced = std::ranges::any_of(evidence.conf_changes, waltool::is_forced,
                                            &waltool::ConfChangeAt::change);
    if (forced) lines.emplace_back("the WAL may lack the last writes before --force-new-cluster");
    if ((last > applied || (last == applied && !forced)) && last > revision)
      return {"sh", "-c", replay};
  }
  // Only a start can replay the WAL and then raise the revision, which clients need after a loss.
  const auto& state = evidence.db_before ? evidence.db_before : evidence.db;
  const bool discards = may_discard_lost(member) && member->last_index > raft::Index();
  const std::string first_lost = discards ? std::to_string(member->last_index.value() + 1) : "";
  if (discards && (!state || state->meta.consistent_index == 0) && judgement.mismatches.empty()) {
    lines.push_back("restore a backup; without one, to keep every entry before entry " +
                    first_lost +
                    ", copy the directory and start a Truss member once with --force-new-cluster " +
                    cluster::kRevisionBumpFlags + ". `" +
                    tool::command_line(session.command("log", dir)) + "` lists the writes");
    return {};
  }
  // Unlike salvage, a repair can also restore records by their checksums.
  if (discards && next[1] == "salvage") {
    lines.push_back("to keep every entry before entry " + first_lost +
                    ", run the next command, or copy the directory and start a Truss member once "
                    "with --force-new-cluster " +
                    cluster::kRevisionBumpFlags +
                    ". That can keep more writes than boltctl salvage");
    next = session.command("repair", dir);
    next.insert(next.end() - 1, "--discard-lost");
  } else if (!session.wal_dir.empty() && (next[1] == "salvage" || next[1] == "restore")) {
    lines.push_back(
        "a restore writes a new WAL into the new data directory, so start the restored member "
        "without --wal-dir " +
        where.wal);
  }
  return next;
}

std::vector<std::string> remember_command(const Session& session,
                                          const waltool::Survivor& survivor) {
  const waltool::MemberAddress& address = survivor.address;
  if (address.peer_url.empty()) return session.command("fsck", survivor.dir);
  const std::string name = address.name.empty() ? "default" : address.name;
  std::vector<std::string> remember = session.command("remember", survivor.dir);
  remember.insert(remember.end() - 1, {"--members", name + "=" + address.peer_url});
  return cluster::with_revision_bump(std::move(remember));
}

std::string member_start_text(const recovery::StartForecast& member) {
  std::string cases;
  for (const recovery::Case row : member.cases)
    cases += (cases.empty() ? "" : ", ") + std::string(name_of(row));
  return std::string("A Truss member ") + words_for(member.outcome).sentence + " (" + cases + ")" +
         (member.detail.empty() ? "" : ": " + member.detail);
}

void write_member_start(tool::JsonWriter& json, const MemberStart& member) {
  if (!member) return;
  json.key("member").begin_object().field("outcome", words_for(member->outcome).name);
  json.key("cases").begin_array();
  for (const recovery::Case row : member->cases) json.value(name_of(row));
  json.end_array().field("detail", member->detail).end_object();
}

}  // namespace truss::walctl
