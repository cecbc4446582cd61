#include "truss/waltool/remember.h"

#include <algorithm>

#include "number.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/common/base64.h"
#include "truss/common/check.h"
#include "truss/common/crc32c.h"
#include "truss/common/file_writes.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/common/own_files.h"
#include "truss/common/parse_number.h"
#include "truss/common/rename_over.h"
#include "truss/datadir/sealed_wal.h"
#include "truss/snap/snap_file.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/output_path.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

using cluster::id_text;
using datadir::is_sealed;
using datadir::kSealedSegment;

// A log without much to come: what a start appends makes its file longer.
constexpr std::uint64_t kSegmentBytes = 64 << 10;
constexpr std::uint64_t kMaxUndoBytes = 16 << 20;
constexpr const char* kOpen = "0000000000000000-0000000000000000.wal";

/// What undoes a remember().
///
/// Format: text, a fact a line, `word value…`; bytes in base64 (`-`: none); at the end `crc` and
/// the CRC-32C of all lines before it.
struct UndoFile {
  wal::Identity was;
  wal::Identity now;
  std::string kept;            ///< name of the folder that the old log is put aside in
  raft::SnapshotMark base;     ///< of the `.snap` file that was added
  bool replaced_snap = false;  ///< there was one of that name, put aside as NAME.remembered
  std::uint32_t end_crc = 0;   ///< the running CRC at the end of the new WAL, until a member starts
  DbMembers members{};
  std::string kept_db{};  ///< name of the file that the old database is moved to; empty if none
};

constexpr ByteView kFirstLine = "truss-remember 1\n";

std::string bytes(ByteView value) { return value.empty() ? "-" : base64_encode(value); }

Unexpected damaged(const std::string& what) {
  return fail(Code::kCorruption, "the undo file is corrupt: " + what);
}

Result<> take_line(ByteView line, UndoFile& out) {
  std::vector<std::string> words = split(line, ' ');
  words.resize(3);
  Result<> status;  // the first error
  const auto number = [&](std::size_t n, int base) {
    const auto value = parse_number<std::uint64_t>(words[n], base);
    if (!value && status)
      status = damaged("invalid number " + truss::quoted(words[n].substr(0, 40)));
    return value.value_or(0);
  };
  const auto text = [&](std::size_t n) {
    const auto value = base64_decode(words[n] == "-" ? "" : words[n]);
    if (!value && status) status = Unexpected(value.error());
    return value.value_or("");
  };
  const std::string& word = words[0];
  if (word == "was" || word == "now") {
    (word == "was" ? out.was : out.now) = wal::Identity{raft::NodeId{number(1, 16)}, number(2, 16)};
  } else if (word == "kept" || word == "kept-db") {
    (word == "kept" ? out.kept : out.kept_db) = text(1);
  } else if (word == "base") {
    out.base = {raft::Index(number(1, 10)), raft::Term(number(2, 10))};
  } else if (word == "replaced-snap") {
    out.replaced_snap = true;
  } else if (word == "end-crc") {
    out.end_crc = static_cast<std::uint32_t>(number(1, 16));
  } else if (word == "member" || word == "removed") {
    (word == "member" ? out.members.members : out.members.removed).push_back({text(1), text(2)});
  } else if (word == "conf-state") {
    out.members.conf_state = text(1);
  } else {
    return damaged("unknown line " + truss::quoted(word.substr(0, 40)));
  }
  return out.kept_db.contains('/') ? damaged("invalid database name") : status;
}

std::string encode_undo(const UndoFile& undo) {
  std::string out(kFirstLine);
  const auto line = [&](const std::string& word, const std::string& rest) {
    out += word + " " + rest + "\n";
  };
  const auto who = [](const wal::Identity& id) {
    return hex_text(id.node_id.value()) + " " + hex_text(id.cluster_id);
  };
  line("was", who(undo.was));
  line("now", who(undo.now));
  line("kept", bytes(undo.kept));
  if (!undo.kept_db.empty()) line("kept-db", bytes(undo.kept_db));
  line("base",
       std::to_string(undo.base.index.value()) + " " + std::to_string(undo.base.term.value()));
  if (undo.replaced_snap) line("replaced-snap", "-");
  line("end-crc", hex_text(undo.end_crc));
  for (const auto& [key, value] : undo.members.members)
    line("member", bytes(key) + " " + bytes(value));
  for (const auto& [key, value] : undo.members.removed)
    line("removed", bytes(key) + " " + bytes(value));
  if (undo.members.conf_state) line("conf-state", bytes(*undo.members.conf_state));
  return out + "crc " + hex_text(crc32c(out)) + "\n";
}

/// *Errors:* kCorruption.
Result<UndoFile> decode_undo(ByteView text) {
  if (!text.starts_with(kFirstLine)) return damaged("it does not start with the undo file header");
  const std::size_t last = text.rfind("\ncrc ");
  if (last == ByteView::npos) return damaged("it is truncated");
  const ByteView checked = text.substr(0, last + 1);
  if (text.substr(last + 1) != "crc " + hex_text(crc32c(checked)) + "\n")
    return damaged("its contents do not match its CRC");
  UndoFile out;
  const std::vector<std::string> lines = split(text.substr(0, last), '\n');
  for (const std::string& line : std::span(lines).subspan(1)) TRUSS_TRY(take_line(line, out));
  if (out.kept.empty() || out.kept.find('/') != std::string::npos)
    return damaged("it does not name the directory of the old WAL");
  return out;
}

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// `dir`'s first segment trades its name for one that no start opens, or back.
Result<> rename_first(FileSystem& fs, const std::string& dir, const char* from, const char* to) {
  TRUSS_TRY(fs.rename(join_path(dir, from), join_path(dir, to)));
  return fs.sync_dir(dir);
}

/// Reads a log alone, which must have an identity.
Result<Evidence> read_log(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(Evidence log, Directory(fs, {dir, "", ""}).read());
  if (log.identity) return log;
  return fail(Code::kCorruption, dir +
                                     ": cannot determine the member and cluster IDs, because no "
                                     "METADATA record is readable in the WAL");
}

snap::V2Membership document_of(const NewCluster& cluster, const schema::Membership& old) {
  snap::V2Membership out;
  for (const cluster::Member& member : cluster.members)
    out.members.push_back({member.id, member.peer_urls, false, {}, {}});
  out.removed = old.removed;
  for (const cluster::Member& member : old.members) out.removed.push_back(member.id);
  std::ranges::sort(out.removed);
  out.version = old.cluster_version;
  return out;
}

std::string snap_path(const DataDir& dir, raft::SnapshotMark mark) {
  return join_path(dir.snap, snap::snap_file_name(mark));
}
std::string aside(const std::string& path) { return path + ".remembered"; }

Result<> remove_new_db(FileSystem& fs, const DataDir& dir) {
  return exists(fs, new_db_path(dir)) ? fs.remove(new_db_path(dir)) : Result<>();
}

/// `member/lost-data` concerns the old cluster. It is set aside under a name that follows from that
/// of the old WAL, and put back by --undo.
Result<> move_loss_marker(FileSystem& fs, const DataDir& dir, const UndoFile& undo, bool back) {
  std::string from = dir.lost_data();
  std::string to = from + "." + undo.kept;
  if (back) std::swap(from, to);
  if (!exists(fs, from)) return {};
  TRUSS_TRY(rename_over(fs, from, to));
  return fs.sync_dir(dir.member);
}

/// What remember() has at hand.
struct Work : Services {
  const Evidence& evidence;
  const RememberPlan& plan;
  const NewCluster& cluster;
  const DataDir& dir = evidence.paths;

  /// Makes the database that replaces the old one in a recovery with a revision bump: a copy that
  /// has applied the entries up to `plan.last`. Sets `old` to the membership that it then had, and
  /// returns its new revision. *Durability:* the copy's contents are on disk, but not its name.
  Result<std::int64_t> make_db(schema::Membership& old) const {
    const std::string path = new_db_path(dir);
    TRUSS_TRY(copy_and_sync(fs, dir.db, path));
    ThreadRuntime runtime;
    NullLogger logger;
    const apply::OfflineDatabase offline{runtime, fs, process, logger, path};
    if (const IndexRange unapplied{evidence.applied() + 1, plan.last}; unapplied.first <= plan.last)
      TRUSS_TRY(apply::apply_offline(offline, entry_source(fs, evidence, unapplied)));
    TRUSS_ASSIGN(const std::int64_t revision, apply::bump_database(offline, plan.bump_revision));
    TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, path, &process));
    TRUSS_ASSIGN(old, schema::read_membership(db.tx));
    TRUSS_TRY(db.commit_members(cluster.members, old.members));
    TRUSS_TRY(names.keep_owner(dir.db, path));
    return revision;
  }

  Result<> replace_db(const std::string& kept) const {
    TRUSS_TRY(fs.rename(dir.db, kept));
    TRUSS_TRY(fs.sync_dir(dir.snap));
    TRUSS_TRY(fs.rename(new_db_path(dir), dir.db));
    return fs.sync_dir(dir.snap);
  }

  /// Returns the lines to report in addition to the planned steps.
  Result<std::vector<std::string>> run() const {
    TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, dir.db, &process));
    const std::string snap = snap_path(dir, plan.base);
    const std::string kept = free_name(fs, dir.wal + ".remembered");
    const std::string kept_db = free_name(fs, dir.db + ".remembered");
    UndoFile undo{*evidence.identity,
                  {cluster.self, cluster.id},
                  base_name(kept),
                  plan.base,
                  exists(fs, snap)};
    TRUSS_ASSIGN(undo.members, db.members());
    TRUSS_ASSIGN(schema::Membership old, schema::read_membership(db.tx));
    std::vector<std::string> lines = {"kept: " + kept};
    const tool::Unfinished unfinished_db(new_db_path(dir));
    if (plan.bump_revision > 0) {
      TRUSS_ASSIGN(const std::int64_t revision, make_db(old));
      undo.kept_db = base_name(kept_db);
      lines = {"revision: " + std::to_string(revision), "kept: " + kept, "kept: " + kept_db};
    }
    const wal::SnapshotRecord base{plan.base, cluster::conf_state_of(cluster.members)};
    const NewLog log{undo.now, base, plan.last, plan.state, kSegmentBytes, true};
    TRUSS_ASSIGN(const tool::Unfinished unfinished_log, log.write(*this, evidence));
    TRUSS_TRY(rename_first(fs, NewLog::path_of(dir), kOpen, kSealedSegment));
    TRUSS_ASSIGN(const Evidence written, read_log(fs, NewLog::path_of(dir)));
    undo.end_crc = written.segments.back().end_crc;
    const tool::InterruptGuard steps;
    const auto keep_owner = [&](const std::string& path) { return names.keep_owner(dir.db, path); };
    TRUSS_TRY(
        replace_file(fs, dir.remember_undo(), encode_undo(undo), {.before_commit = keep_owner}));
    TRUSS_TRY(NewLog::put_in_place(*this, dir, kept));
    TRUSS_TRY(move_loss_marker(fs, dir, undo, false));
    if (undo.replaced_snap) TRUSS_TRY(rename_over(fs, snap, aside(snap)));
    TRUSS_TRY(save_snapshot(*this, dir, plan.base, document_of(cluster, old)));
    TRUSS_TRY(plan.bump_revision > 0 ? replace_db(kept_db)
                                     : db.commit_members(cluster.members, old.members));
    TRUSS_TRY(rename_first(fs, dir.wal, kSealedSegment, kOpen));
    return lines;
  }
};

/// Whether a member has written to the new WAL that `undo` describes.
bool has_run_since(FileSystem& fs, const UndoFile& undo, const Evidence& log) {
  return log.identity == undo.now && !is_sealed(fs, log.paths.wal) &&
         log.segments.back().end_crc != undo.end_crc;
}

/// Fails if an earlier remember() is unfinished or can still be undone. The undo file of an older
/// recovery is useless, so it may be replaced.
Result<> check_no_pending_undo(FileSystem& fs, const DataDir& dir) {
  const std::string path = dir.remember_undo();
  if (!exists(fs, path)) return {};
  const auto undo = read_file(fs, path, kMaxUndoBytes).and_then(decode_undo);
  if (const auto log = read_log(fs, dir.wal); undo && log) {
    const bool unrelated = log->identity != undo->was && log->identity != undo->now;
    if (unrelated || has_run_since(fs, *undo, *log)) return {};
  }
  return fail(
      Code::kAlreadyExists,
      path +
          " was left by an earlier `walctl reset-members`: undo that run with --undo, or move "
          "the file away",
      tool::suggest(tool::undo_reset_command(dir)));
}

/// The `.snap` files as before.
Result<> restore_snap(FileSystem& fs, const DataDir& dir, const UndoFile& undo) {
  const std::string path = snap_path(dir, undo.base);
  if (undo.replaced_snap) {
    if (exists(fs, aside(path))) TRUSS_TRY(rename_over(fs, aside(path), path));
  } else if (exists(fs, path)) {
    TRUSS_TRY(fs.remove(path));
  }
  return fs.sync_dir(dir.snap);
}

Unexpected missing_copy(const std::string& path) {
  return fail(Code::kFailedPrecondition,
              path + ": cannot undo because this copy of the old data is missing; put it back");
}

/// Seals the new log, and puts the old database or its members back. Fails without a change if the
/// old database has been deleted.
Result<> restore_db(const Services& env, const DataDir& dir, const UndoFile& undo) {
  FileSystem& fs = env.fs;
  const auto seal = [&] {
    return is_sealed(fs, dir.wal) ? Result<>() : rename_first(fs, dir.wal, kOpen, kSealedSegment);
  };
  const bool was_replaced = !undo.kept_db.empty();
  const std::string kept = join_path(dir.snap, undo.kept_db);
  if (was_replaced && exists(fs, kept)) {
    TRUSS_TRY(seal());
    TRUSS_TRY(rename_over(fs, kept, DataDir::in_member(dir.member).db));
    return fs.sync_dir(dir.snap);
  }
  if (was_replaced && !exists(fs, dir.db)) return missing_copy(kept);
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, dir.db, &env.process));
  TRUSS_ASSIGN(const DbMembers now, db.members());
  // After a crash, the old database may be in its place.
  if (was_replaced && now != undo.members) return missing_copy(kept);
  TRUSS_TRY(seal());
  return now == undo.members ? fs.sync_dir(dir.snap) : db.commit_members(undo.members);
}

Result<> remove_new_log(FileSystem& fs, const std::string& path, const wal::Identity& identity) {
  if (!exists(fs, path)) return {};
  if (const auto log = read_log(fs, path); log && log->identity != identity) return {};
  return remove_own_directory(fs, path);
}

}  // namespace

Result<RememberPlan> plan_remember(const Evidence& evidence, const Judgement& judgement,
                                   std::uint64_t bump_revision) {
  if (judgement.repair.kind == RepairKind::kRefused)
    return fail(Code::kFailedPrecondition,
                "cannot use this directory because `walctl fsck` rates it as " +
                    verdict_name(judgement.verdict) + ": run walctl fsck for details");
  if (!evidence.has_db() && evidence.has_snap_dir && judgement.verdict == Verdict::kClean)
    return fail(Code::kFailedPrecondition,
                "cannot use this directory yet because its database is missing: start the member "
                "once, which rebuilds the database from the WAL even without a quorum, then stop "
                "the member and try again");
  if (evidence.db_lost() || evidence.applied() == Index(0))
    return fail(Code::kFailedPrecondition,
                "cannot use this directory because its database is missing, corrupt or has applied "
                "no entries");
  const Index applied = evidence.applied();
  for (const Index received : evidence.received_dbs) {
    if (received > applied)
      return fail(Code::kFailedPrecondition,
                  "a database received from the leader at entry " + number(received) +
                      " has not been installed yet: start the member once to install it, then stop "
                      "the member and try again");
  }
  RememberPlan plan;
  if (judgement.applied) {
    plan.base = *judgement.applied;
  } else {
    const auto snap = std::ranges::find_if(
        evidence.snaps, [&](const SnapFacts& s) { return s.readable && s.mark.index <= applied; });
    if (snap == evidence.snaps.end() || snap->mark.index == Index(0))
      return fail(Code::kFailedPrecondition,
                  "cannot start a new WAL: the term of the last applied entry, " + number(applied) +
                      ", is unknown, and there is no usable .snap file");
    plan.base = snap->mark;
  }
  plan.last = evidence.entries.good_through(plan.base.index);
  if (plan.last < judgement.needed && plan.base.index < judgement.needed)
    return fail(Code::kFailedPrecondition,
                "entry " + number(plan.last + 1) + " is committed but is missing from the WAL");
  const auto* last = evidence.entries.find(plan.last);
  plan.bump_revision = bump_revision;
  if (bump_revision > 0 && last && plan.last > plan.base.index) plan.base = {plan.last, last->term};
  plan.state.term =
      std::max({evidence.state.term, plan.base.term, last ? last->term : raft::Term()});
  plan.state.vote = raft::kNoNode;
  plan.state.commit =
      std::clamp(std::max(evidence.state.commit, judgement.committed), plan.base.index, plan.last);
  return plan;
}

Result<std::string> content_id(FileSystem& fs, const Evidence& evidence) {
  // Directories that were restored from different snapshots can have equal WALs.
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, evidence.paths.db));
  std::uint32_t crc = 0;
  TRUSS_TRY(db.each_pair(BucketId::kKey, [&](const bolt::KeyValue& record) {
    crc = crc32c(record.value, crc32c(record.key, crc));
    return Result<>();
  }));
  const wal::Identity& was = evidence.identity.value();
  return id_text(was.cluster_id) + "-" + id_text(was.node_id) + "-" + number(evidence.applied()) +
         "-" + id_text(evidence.segments.back().end_crc) + "-" + id_text(crc);
}

Result<> check_remember(const Services& env, const Evidence& evidence, const NewCluster& cluster) {
  TRUSS_CHECK(evidence.identity && evidence.db, "a plan was made of this evidence");
  TRUSS_TRY(check_no_pending_undo(env.fs, evidence.paths));
  const auto reused = [](const std::string& what) {
    return fail(Code::kInvalidArgument, what + "; choose a different --initial-cluster-token",
                tool::suggest(tool::typed_with({"--initial-cluster-token", "again"})));
  };
  if (evidence.identity->cluster_id == cluster.id)
    return reused("the new cluster would get the same ID as the current one (" +
                  id_text(cluster.id) + ")");
  for (const cluster::Member& member : cluster.members) {
    const std::uint64_t id = member.id.value();
    if (evidence.db->find_member(id) != nullptr || evidence.db->has_removed(id))
      return reused("member ID " + id_text(id) +
                    " would be given to a new member, but the old cluster already used that ID");
  }
  return env.names.check_exchangeable(evidence.paths.wal);
}

std::vector<std::string> remember_steps(const Evidence& evidence, const RememberPlan& plan,
                                        const NewCluster& cluster) {
  const DataDir& dir = evidence.paths;
  std::vector<std::string> out;
  const std::string members = join_words(cluster.members, ", ", [](const cluster::Member& member) {
    return member.name + " (" + id_text(member.id) + ")";
  });
  out.push_back("this directory becomes member " + id_text(cluster.self) + " of the new cluster " +
                id_text(cluster.id) + ", whose members are: " + members);
  if (evidence.identity)
    out.push_back("members of the old cluster " + id_text(evidence.identity->cluster_id) +
                  " cannot communicate with the new cluster");
  if (plan.bump_revision > 0)
    out.emplace_back("apply all WAL entries to a copy of the database, and raise its revision");
  out.push_back("write " + dir.remember_undo());
  out.push_back("write a new WAL (snapshot index " + number(plan.base.index) + ", last index " +
                number(plan.last) + "), and keep the old WAL as " + dir.wal + ".remembered.N");
  for (const auto& [index, change] : evidence.conf_changes)
    if (index > plan.base.index && index <= plan.last)
      out.push_back("replace the membership change in entry " + number(index) +
                    " with an empty entry");
  out.push_back("write " + snap_path(dir, plan.base));
  out.push_back(plan.bump_revision > 0
                    ? "replace " + dir.db + " with the copy, which has the new member list"
                    : "write the new member list to " + dir.db);
  return out;
}

Result<std::vector<std::string>> remember(const Services& env, const Evidence& evidence,
                                          const RememberPlan& plan, const NewCluster& cluster) {
  const DataDir& dir = evidence.paths;
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(env.fs, dir));
  TRUSS_TRY(check_remember(env, evidence, cluster));
  const auto results = Work{env, evidence, plan, cluster}.run();
  if (!results) {
    (void)remove_new_db(env.fs, dir);
    Error error = without_temporary(results.error(), new_db_path(dir), dir.db, dir.db);
    if (plan.bump_revision > 0) error = cluster::with_keep_revisions_advice(std::move(error));
    return Unexpected(std::move(error));
  }
  auto steps = remember_steps(evidence, plan, cluster);
  steps.insert(steps.end(), results->begin(), results->end());
  steps.push_back("to undo this before a member starts, run: " +
                  tool::command_line(tool::undo_reset_command(dir)));
  return steps;
}

Result<std::vector<std::string>> undo_remember(const Services& env, const DataDir& dir,
                                               const std::string& undo_file) {
  FileSystem& fs = env.fs;
  TRUSS_ASSIGN(const std::string text, read_file(fs, undo_file, kMaxUndoBytes));
  TRUSS_ASSIGN(const UndoFile undo, decode_undo(text));
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  const tool::InterruptGuard steps;
  TRUSS_ASSIGN(const Evidence facts, read_log(fs, dir.wal));
  const std::string kept = join_path(parent_path(dir.wal), undo.kept);
  if (facts.identity == undo.now) {
    if (has_run_since(fs, undo, facts))
      return fail(Code::kFailedPrecondition,
                  dir.wal +
                      ": cannot undo because a member has since run on this directory, and that "
                      "member's writes would be lost; the old WAL is in " +
                      kept);
    const std::string old = exists(fs, kept) ? kept : NewLog::path_of(dir);
    if (!exists(fs, old)) return missing_copy(kept);
    TRUSS_TRY(restore_db(env, dir, undo));
    TRUSS_TRY(restore_snap(fs, dir, undo));
    TRUSS_TRY(move_loss_marker(fs, dir, undo, true));
    // The new log stays, sealed, where the old one was kept.
    TRUSS_TRY(exchange_logs(env, dir.wal, old));
  } else if (facts.identity != undo.was) {
    return fail(Code::kFailedPrecondition,
                dir.wal + ": this WAL belongs to neither the old nor the new cluster recorded in " +
                    undo_file);
  }
  TRUSS_TRY(remove_new_log(fs, kept, undo.now));
  TRUSS_TRY(remove_new_log(fs, NewLog::path_of(dir), undo.now));
  TRUSS_TRY(remove_new_db(fs, dir));
  TRUSS_TRY(fs.remove(undo_file));
  TRUSS_TRY(fs.sync_dir(parent_path(undo_file)));
  return std::vector<std::string>{"this directory is member " + id_text(undo.was.node_id) +
                                  " of cluster " + id_text(undo.was.cluster_id) + " again"};
}

}  // namespace truss::waltool
