#include "truss/waltool/advice.h"

#include <algorithm>

#include "number.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/join.h"
#include "truss/common/visible_text.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"
#include "truss/waltool/replica_dir.h"

namespace truss::waltool {
namespace {

using tool::command_line;

/// Leaves out URLs that may hold a password, and those that would not stay one item of a list.
std::vector<std::string> usable_urls(std::vector<std::string> urls) {
  std::erase_if(urls, [](const std::string& url) {
    return url.find_first_of("@,?") != std::string::npos || url.starts_with('-');
  });
  return urls;
}

/// Builds the advice for one situation. choose() selects a function by the finding. Each of these
/// functions adds notes for the operator and returns the next shell command. It returns an empty
/// string if no command is safe without the operator's decision.
class Adviser {
  using Words = std::vector<std::string>;
  using Database = Situation::Database;

 public:
  explicit Adviser(const Situation& situation)
      : s_(situation), self_(s_.members.self), own_urls_(usable_urls(self_.peer_urls)) {}

  Advice run() {
    if (s_.saw_only_wal) ask_for_data_dir();
    if (s_.holds_lost_writes)
      first("Keep this directory, and compare it with the cluster, which has lost writes");
    if (s_.lacks_space) explain_full_volume();
    if (s_.finding == Finding::kNothing || s_.finding == Finding::kRepairable) warn_of_unstarted();
    // Advise a plain start first if that should repair the files (`only_starts`), or if the member
    // refuses to start although no file is corrupt (`only_refused`). Replacing or salvaging a
    // member gives up intact data that its peers may need, so that command becomes only a note.
    const bool only_starts = (s_.recovers_from_peers || s_.rolls_back) && s_.ran_truss;
    if (only_starts) {
      first(s_.rolls_back
                ? "Start the member; it rolls back its last database transaction"
                : "Start the member; it repairs itself from its peers if they have the data");
      note(
          "start the Truss member with its usual flags, while any other members are running or "
          "starting. The following lines apply only if it exits");
    }
    if (s_.only_refused) {
      first("Remove the cause of the member's refusal, and start the member");
      note(
          "remove the cause of the refusal, for example with the release that wrote the files, and "
          "start the member with its usual flags. The following lines apply only if that fails");
    }
    const std::string next = choose();
    if (!only_starts && !s_.only_refused) return {std::move(notes_), next, action_};
    if (!next.empty()) note("the next command is then `" + next + "`");
    return {std::move(notes_), "", action_};
  }

 private:
  std::string choose() {
    switch (s_.finding) {
      case Finding::kNothing:
        first("No repair is needed");
        break;
      case Finding::kUnjudged:
        return walctl({"fsck"});
      case Finding::kRepairable:
        first("Run the repair below; it loses no committed entry");
        return walctl({"repair"});
      case Finding::kLacksEntries:
        fetch_from_peers();
        break;
      case Finding::kWalOnly:
        first("Check the member's data directory, because its WAL alone is not enough");
        return s_.file.empty() ? "" : command_line({"walctl", "fsck", s_.file});
      case Finding::kCompressedWal:
        first("Unpack the WAL segments");
        note("unpack the segments under their present names, and run `" + walctl({"fsck"}) + "`");
        return command_line({"ls", "-l", s_.file});
      case Finding::kWrongWalDir:
        first("Check the data directory without --wal-dir");
        note(
            "the data directory has a WAL of its own, as `snapctl restore` writes it. If the next "
            "command accepts that WAL, start the member without --wal-dir");
        return command_line({"walctl", "fsck", s_.dir});
      case Finding::kForeignSnapFile:
        first("Move the .snap file that belongs to another history aside");
        return move_aside() + " && " + walctl({"fsck"});
      case Finding::kForeignDatabase:
        return after_foreign_database();
      case Finding::kLoss:
        return after_loss();
      case Finding::kMissingWal:
        return without_wal();
      case Finding::kDamagedReplica:
        first("Replace this replica");
        note(std::string(kReplicaRemedy) + "; see docs/guides/replicated-service.md");
        break;
      case Finding::kCorruptFile:
        return salvage();
      case Finding::kCorruptFreelist:
        return command_line({"boltctl", "surgery", "abandon-freelist", s_.db, "--to", s_.salvaged});
      case Finding::kCorruptPipe:
        note("save the input as a file, and run `boltctl salvage FILE --to NEW-FILE`");
        return command_line({"boltctl", "salvage", "--help"});
      case Finding::kUnsalvageable:
        if (has_peers() && s_.has_wal) return walctl({"fsck"});
        offer_backup_repair();
        restore_backup();
        return command_line({"snapctl", "restore", "--help"});
      case Finding::kSalvaged:
        return after_salvage();
      case Finding::kBestSurvivor:
        if (s_.members.is_single_member()) {
          note("this is the only member of its cluster, so it needs no recovery from quorum loss");
          return {};
        }
        return new_cluster(reset_members());
      case Finding::kDiscarded:
        return after_discard();
      case Finding::kResetRequested:
        return new_cluster(reset_members());
    }
    return {};
  }

  void ask_for_data_dir() {
    note("only the WAL was checked. To check the member, run `" +
         command_line({"walctl", "fsck", "--wal-dir", s_.wal_dir.empty() ? s_.dir : s_.wal_dir,
                       "DATA-DIR"}) +
         "` with its data directory, or with a new, empty directory if that is lost");
  }

  void explain_full_volume() {
    first("Free some space on the member's volume");
    note(
        "remove other files from the volume, enlarge it, or move the member's files to a larger "
        "one, but delete no WAL segment. A repair needs free space too");
    note(
        "if the database fills the volume, start a Truss member on the directory, which needs less "
        "free space than etcd. Then delete keys, compact and defragment; see "
        "docs/guides/disk-space.md");
  }

  void warn_of_unstarted() {
    const std::vector<cluster::Member>& unstarted = s_.members.unstarted;
    if (unstarted.empty() || s_.members.removed) return;
    for (const cluster::Member& voter : unstarted) {
      note("voter " + cluster::id_text(voter.id) + " (" +
           join_words(usable_urls(voter.peer_urls), ",") +
           ") was added, but had never started when these files were last written");
    }
    const std::size_t voters = s_.members.other_voters() + (self_.is_learner ? 0 : 1);
    if (voters - unstarted.size() > voters / 2) {
      note("start each such voter, or remove it with `etcdctl member remove ID`");
      return;
    }
    first("Start the voter that was added last, which the cluster needs for its quorum");
    note("the cluster has no quorum until such a voter starts at that peer URL. " +
         last_resort(reset_members()));
  }

  /// This repair loses nothing, so it precedes every restore, salvage and replacement.
  void offer_backup_repair() {
    if (!s_.oldest_backup) return;
    offers_backup_ = true;
    note("if you have a backup of this cluster, run `" + walctl({"repair", "--backup", "BACKUP"}) +
         "`, which keeps all later writes from the WAL. It changes nothing unless the backup "
         "includes entry " +
         number(*s_.oldest_backup) +
         " and continues into this WAL. The other advice applies only without such a backup");
  }

  void fetch_from_peers() {
    first(
        "Start the member, so that it fetches any lost entries from its peers; if no peer has "
        "them, accept the loss as described below");
    note(
        "this member may lack acknowledged writes until it has caught up. Start it with its usual "
        "flags, while the other members are running or starting");
    note("if the members cannot recover, stop them, and choose a directory with `walctl survey`. " +
         last_resort(
             walctl({"reset-members", "--discard-lost", "--initial-cluster", own_cluster()})));
  }

  std::string after_loss() {
    if (!s_.unpack.empty()) {
      first("Unpack the database");
      note("put the unpacked database in place of this file, and run `" + walctl({"fsck"}) + "`");
      return s_.unpack;
    }
    offer_backup_repair();
    if (s_.repair_hides_loss && s_.members.is_single_member()) {
      first("Give up the end of the WAL with the repair below, or restore a newer backup");
      note("the end of the WAL may have held acknowledged writes, and no other member has them");
      return walctl({"repair", "--discard-lost"});
    }
    if (s_.repair_hides_loss) {
      note("the end of the WAL may have held acknowledged writes. As a last resort, `" +
           walctl({"repair", "--discard-lost"}) + "` gives them up");
    }
    if (has_peers()) return replace_member();
    // `first_lost` is the first WAL entry that must be given up, or 0.
    if (s_.first_lost > raft::Index() && s_.applied == raft::Index()) return force_start();
    if (s_.database == Database::kMissing) return restore_backup();
    if (s_.database == Database::kCurrent) {
      note("a restore of the database gives up any entries after " + number(s_.applied));
      return restore(s_.db);
    }
    // A salvage only writes a new file, and may find the list of members.
    if (s_.first_lost == raft::Index() || !s_.members.is_single_member()) return salvage_first();
    first("Give up the lost entries with the repair below");
    // Unlike a salvage, a repair can also restore records by their checksums.
    note("to keep every entry before entry " + number(s_.first_lost) +
         ", run the next command, or " + forced_start() +
         ". That can keep more writes than boltctl salvage");
    return walctl({"repair", "--discard-lost"});
  }

  /// The IDs and addresses in such files may be those of another cluster, so no command uses them.
  std::string after_foreign_database() {
    if (s_.may_be_newly_restored) {
      first("Start the member, unless you have replaced its database");
      note(
          "unless you have replaced the database since the member last ran, start the member with "
          "its usual flags, which keeps the writes in the WAL. The following lines apply only if "
          "you have");
      if (const std::string next = restore(s_.db); !next.empty()) note("run `" + next + "`");
      return {};
    }
    if (s_.replay == Situation::Replay::kIncomplete) offer_backup_repair();
    if (s_.replay != Situation::Replay::kIncomplete && s_.members.is_single_member()) {
      std::string replay = move_aside() + " && " + walctl({"repair"});
      note("the WAL holds the whole history of this member; to recover its keys, run `" + replay +
           "`");
      if (s_.was_forced) note("the WAL may lack the last writes before --force-new-cluster");
      if (s_.replay == Situation::Replay::kKeepsMore) {
        first("Move the database aside, and rebuild it from the WAL");
        if (s_.database != Database::kCorrupt)
          note("to keep the keys of the database instead, run `" + restore_command(s_.db) + "`");
        return replay;
      }
    }
    if (s_.database != Database::kCorrupt) return restore(s_.db);
    return has_peers() ? new_cluster(salvage()) : salvage_first();
  }

  std::string salvage_first() {
    first("Salvage the intact records");
    return salvage();
  }

  /// No command is safe, because the WAL may only be in another place.
  std::string without_wal() {
    note("the following lines apply only if the WAL is lost");
    if (s_.database == Database::kMissing) return restore_backup();
    if (s_.members.is_single_member()) {
      note(
          "the last writes are then missing, and the database's values could not be compared with "
          "the WAL. To check it and get the snapctl restore command, run `" +
          salvage() + "`");
      return {};
    }
    if (s_.ran_truss && has_peers()) {
      note(
          "first start the member with its usual flags: it recovers from the other members, or "
          "prints the commands that make it rejoin them");
    }
    return new_cluster(salvage());
  }

  /// New writes must not reuse the revisions of the discarded ones. `walctl reset-members` needs a
  /// database, so without one, only a start can raise the revision.
  std::string after_discard() {
    if (s_.members.other_voters() > 0) {
      note(
          "start the member while the other members have a leader, so that it catches up before it "
          "votes. If it exits, replace it; see docs/guides/membership.md");
      return {};
    }
    if (s_.applied > raft::Index()) return new_cluster(reset_members());
    note("so that no revision is reused, " + forced_start());
    return {};
  }

  std::string after_salvage() {
    if (!has_peers() || !s_.has_wal) return restore(s_.file);
    note("this member has peers, so repair it from them. " + last_resort(restore_command(s_.file)));
    return walctl({"fsck"});
  }

  /// The next command moves no file. A supervisor would restart the member with its old flags, and
  /// these bootstrap an empty cluster if --initial-cluster names no other member.
  std::string replace_member() {
    if (s_.members.removed) {
      first("Leave this member stopped, because it was removed from its cluster");
      note(
          "this member was removed from its cluster, which no longer needs its files. To add it "
          "again, see docs/guides/membership.md");
      return {};
    }
    if (s_.recovers_from_peers && !s_.ran_truss) {
      note(
          "Truss repairs this directory when it starts, if --initial-cluster lists the other "
          "members and they are running; etcd cannot");
    }
    note(
        "if the other members have lost their quorum for good, stop them, compare all "
        "directories with `walctl survey`, and follow docs/guides/disaster-recovery.md");
    if (s_.database != Database::kMissing)
      note("if no other directory and no backup is usable, run `" + salvage() + "`");
    if (s_.members.other_voters() < (self_.is_learner ? 1U : 2U)) {
      first("Recover the cluster from the directory that has the most data");
      note("the other members have no quorum without this one, so they cannot replace it");
      return {};
    }
    first("Replace this member, if the other members have a quorum");
    const std::string etcdctl = etcdctl_for_peers();
    if (etcdctl.empty() || own_urls_.empty() || self_.id == raft::kNoNode) {
      note("otherwise " + replacement());
      return {};
    }
    note(
        "otherwise replace this member: stop it, and run the next command, with the "
        "ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_USER that the cluster requires. "
        "Then " +
        rejoining());
    Words add = {"member", "add", own_name(), "--peer-urls", join_words(own_urls_, ",")};
    if (self_.is_learner) add.emplace_back("--learner");
    note("if only `member add` fails, repeat it when all other members are running");
    // The endpoint must have applied the removal, and have been connected for five seconds.
    return etcdctl + " member remove " + cluster::id_text(self_.id) + " && sleep 5 && " + etcdctl +
           " " + command_line(add);
  }

  /// Only a start can replay the WAL and then raise the revision, which clients need after a loss.
  std::string force_start() {
    warn_of_peers();
    first("Restore a backup, or force a start without the lost entries");
    note("restore a backup; without one, to keep every entry before entry " +
         number(s_.first_lost) + ", " + forced_start() + ". `" + walctl({"log"}) +
         "` lists the writes");
    return {};
  }

  std::string restore_backup() {
    warn_of_peers();
    first("Restore a backup");
    note("the keys cannot be recovered from here, so restore a backup with `" +
         restore_command("BACKUP") + "`");
    if (s_.has_wal) note("`" + walctl({"log"}) + "` lists the writes that the WAL still has");
    return {};
  }

  std::string restore(const std::string& source) {
    std::string next = new_cluster(restore_command(source));
    first("Restore the database into a new data directory");
    note((next.empty() ? "if you run that restore" : "after the restore") +
         std::string(", start the member with ") + command_line({"--data-dir", s_.restored}) +
         (s_.wal_dir.empty() ? "" : ", and without " + command_line({"--wal-dir", s_.wal_dir})));
    return next;
  }

  /// Returns `command`, which creates a cluster, only if this member has no peers. Otherwise the
  /// command becomes a note. All such commands pass through this function.
  std::string new_cluster(const std::string& command) {
    if (s_.members.is_single_member()) return command;
    // With these findings, the operator is already recovering from the loss of the quorum.
    if (s_.finding != Finding::kBestSurvivor && s_.finding != Finding::kResetRequested)
      warn_of_peers();
    note(last_resort(command));
    return {};
  }

  void warn_of_peers() {
    if (s_.members.is_single_member()) return;
    first("Replace this member, if other members have a quorum");
    note((has_peers() ? "this data comes from a cluster of several members"
                      : "the files do not show whether the cluster has other members") +
         (". If other members still have a quorum, restore nothing, but " + replacement()));
  }

  static std::string last_resort(const std::string& command) {
    return "Only if the cluster is lost, and no other member will start again on its old data, run "
           "`" +
           command + "` and add the other members again; see docs/guides/disaster-recovery.md";
  }
  std::string replacement() const {
    return "replace this member: run `etcdctl member list`, `member remove` and `member add` "
           "against another member, and " +
           rejoining();
  }
  std::string rejoining() const {
    // A separate WAL directory may be a mount point or a link, so it must not be renamed.
    const bool wal_may_remain = !s_.retire.empty() && (!s_.has_wal || !s_.wal_dir.empty());
    return "give this member the settings that `member add` prints. Only after that, and while no "
           "supervisor can restart it, " +
           (s_.retire.empty() ? "move its data and its WAL aside" : "run `" + s_.retire + "`") +
           (wal_may_remain ? ", move the files out of its --wal-dir if it has one" : "") +
           ", and start the member";
  }
  static std::string forced_start() {
    return std::string(
               "copy the directory and start a Truss member once with --force-new-cluster ") +
           cluster::kRevisionBumpFlags;
  }

  /// Returns an empty string without endpoints, because etcdctl's default may be another cluster.
  std::string etcdctl_for_peers() const {
    Words urls;
    for (const cluster::Member& peer : s_.members.peers) {
      const Words usable = usable_urls(peer.client_urls);
      if (!peer.is_learner && !usable.empty()) urls.push_back(usable.front());
    }
    if (urls.empty()) return {};
    // etcdctl rejects --endpoints if the operator has set this variable.
    return command_line({"env", "ETCDCTL_ENDPOINTS=" + join_words(urls, ","), "etcdctl"});
  }

  std::string restore_command(const std::string& source) const {
    Words words = {"snapctl", "restore", source, "--data-dir", s_.restored};
    if (!own_urls_.empty()) {
      words.insert(words.end(), {"--name", own_name(), "--initial-cluster", own_cluster(),
                                 "--initial-advertise-peer-urls", join_words(own_urls_, ",")});
    }
    return command_line(words);
  }
  std::string reset_members() const {
    return walctl({"reset-members", "--initial-cluster", own_cluster()});
  }
  std::string salvage() const {
    Words words = {"boltctl", "salvage", s_.has_wal ? s_.dir : s_.db, "--to", s_.salvaged};
    if (s_.has_wal && !s_.wal_dir.empty()) words.insert(words.end(), {"--wal-dir", s_.wal_dir});
    return command_line(words);
  }
  std::string move_aside() const { return command_line({"mv", s_.file, s_.aside}); }
  std::string walctl(Words words) const {
    if (!s_.wal_dir.empty()) words.insert(words.begin() + 1, {"--wal-dir", s_.wal_dir});
    words.push_back(s_.dir);
    return "walctl " + command_line(words);
  }

  /// Returns "default" if the member's name cannot be used in a flag. That substitute is temporary,
  /// because a member publishes its name at every start.
  std::string own_name() const {
    const bool usable = !self_.name.empty() && !self_.name.starts_with('-') &&
                        self_.name.find_first_of(",=") == std::string::npos;
    return usable ? self_.name : "default";
  }
  /// Returns the value of --initial-cluster. If no file has a peer URL, etcd's default URL is
  /// sufficient, because a single member never uses its peer URL.
  std::string own_cluster() const {
    const std::string prefix = own_name() + "=";
    return prefix +
           (own_urls_.empty() ? "http://localhost:2380" : join_words(own_urls_, "," + prefix));
  }
  bool has_peers() const { return !s_.members.peers.empty(); }
  /// Sets the action, unless a more urgent one is set.
  void first(const std::string& action) {
    if (!action_.empty()) return;
    action_ = (offers_backup_ ? "Repair from a recent backup if you have one. Otherwise: " : "") +
              action + ".";
  }
  void note(const std::string& line) { notes_.push_back(tool::program_names().in_message(line)); }

  const Situation& s_;
  const cluster::Member& self_;
  const Words own_urls_;
  Words notes_;
  std::string action_;
  bool offers_backup_ = false;
};

}  // namespace

void Advice::add_to(Error& error) const {
  for (const std::string& line : notes) error.message += "\n" + visible_text(line);
  tool::add_suggestion(error, Suggestion(next));
}

std::string Advice::text() const {
  Error advised;
  add_to(advised);
  return advised.message + tool::next_line(advised.suggestion);
}

Advice advise(const Situation& situation) { return Adviser(situation).run(); }

}  // namespace truss::waltool
