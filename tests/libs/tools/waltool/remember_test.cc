#include "truss/waltool/remember.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <optional>

#include "sim_member.h"
#include "sim_names.h"
#include "truss/common/testing/sweep.h"
#include "truss/tool/next.h"
#include "truss/wal/wal.h"
#include "truss/waltool/directory.h"

using namespace truss;
using namespace truss::testing;
using namespace truss::walctl_test;

namespace {

constexpr std::uint64_t kCluster = 0xc1;

waltool::NewCluster three() {
  waltool::NewCluster out{kCluster, raft::NodeId(12), {}};
  for (const std::uint64_t id : {11, 12, 13})
    out.members.push_back({.id = raft::NodeId(id),
                           .peer_urls = {"http://127.0.0.1:" + std::to_string(id)},
                           .name = "n" + std::to_string(id)});
  return out;
}

struct Member {
  /// Without `lag`, the database has applied the whole log.
  explicit Member(std::optional<std::uint64_t> lag = 5)
      : log(make_log(5, {.batches = 12,
                         .segment_bytes = 2048,
                         .last_bytes = 4096,
                         .snapshot_every = 0,
                         .new_term = 0.1})) {
    base = applied = lag ? log.commit - *lag : log.last;
    make_member(disk, log.files, applied);
    dir = member_dir(disk);
    evidence = waltool::Directory(disk, dir).read().value();
    entries = entries_of(disk, dir);
  }

  /// Appends `count` puts that are not committed, and makes remember() raise the revision.
  void bump_after_puts(std::uint64_t count) {
    const auto opened =
        wal::open_and_read(disk, process, dir.wal, {}, {.sync_record = false}).value();
    const raft::HardState state = opened.contents.hard_state;
    const std::string put("\x22\x06\x0a\x01k\x12\x01v", 8);
    std::vector<raft::Entry> puts;
    for (std::uint64_t i = 1; i <= count; ++i)
      puts.push_back({state.term, raft::Index(log.last + i), raft::EntryType::kNormal,
                      SharedBytes::copy(put)});
    opened.wal->save(state, puts);
    opened.wal->close();
    evidence = waltool::Directory(disk, dir).read().value();
    entries = entries_of(disk, dir);
    bump = 1000;
    revision = static_cast<std::int64_t>(1 + count + bump);
    base = log.last + count;
  }

  waltool::RememberPlan plan() const {
    return waltool::plan_remember(evidence, waltool::judge(evidence), bump).value();
  }
  Result<std::vector<std::string>> remember() {
    return waltool::remember({disk, names, process}, evidence, plan(), three());
  }
  Result<std::vector<std::string>> undo(SimFileSystem& on) {
    SimNames on_names(on);
    return waltool::undo_remember({on, on_names, process}, dir, dir.remember_undo());
  }

  SimFileSystem disk;
  SimNames names{disk};
  SystemProcess process;
  ModelLog log;
  std::uint64_t applied = 0;
  std::uint64_t bump = 0;
  std::uint64_t base = 0;     ///< the snapshot index after remember()
  std::int64_t revision = 0;  ///< after remember(), if `bump` is set
  datadir::DataDir dir;
  waltool::Evidence evidence;
  Entries entries;
};

using Ids = std::vector<std::uint64_t>;

bool is_whole(const std::string& state) {
  return state == "old" || state == "new" || state == "sealed";
}

/// "old", "new", "sealed", or what is wrong.
std::string state_of(const Member& member, SimFileSystem& disk) {
  const auto now = waltool::Directory(disk, member_dir(disk)).read();
  if (exists(disk, member.dir.wal + "/0000000000000000-ffffffffffffffff.wal")) {
    const bool advises_undo = !now && tool::next_after(now.error()).contains("--undo");
    return advises_undo ? "sealed" : "sealed, but a reader does not advise the undo";
  }
  if (!now || !now->identity) return "unreadable";
  const Ids ids = db_members(disk, member.dir);
  if (now->identity->cluster_id == kOldCluster) {
    if (ids != Ids{kOldMember}) return "old log, other members in the db";
    if (now->db->meta.consistent_index != member.applied) return "old log, newer db";
    return entries_of(disk, member.dir) == member.entries ? "old" : "old log, other entries";
  }
  if (ids != Ids{11, 12, 13}) return "new log, other members in the db";
  if (member.bump > 0 && now->db->revision != member.revision) return "new log, other revision";
  const auto snap = std::ranges::find_if(
      now->snaps, [&](const auto& s) { return s.mark.index.value() == member.base; });
  if (snap == now->snaps.end() || !snap->readable || snap->members.size() != 3)
    return "new log without its .snap";
  return "new";
}

}  // namespace

TEST_CASE("remember: the new cluster gets the unapplied entries, and an undo leaves no trace") {
  Member member;
  const auto steps = member.remember();
  REQUIRE_MESSAGE(steps.has_value(), steps.error().message);
  CHECK(state_of(member, member.disk) == "new");
  Entries expected;
  std::ranges::copy_if(member.entries, std::back_inserter(expected),
                       [&](const auto& e) { return std::get<0>(e) > member.applied; });
  CHECK(entries_of(member.disk, member.dir) == expected);
  const auto now = waltool::Directory(member.disk, member.dir).read().value();
  CHECK(now.identity->node_id == raft::NodeId(12));
  CHECK(now.state.vote == raft::kNoNode);
  CHECK(now.state.commit.value() == member.log.commit);
  CHECK(now.db->membership.removed == std::vector{raft::NodeId(kOldMember)});
  CHECK(waltool::judge(now).verdict == waltool::Verdict::kClean);

  REQUIRE(member.undo(member.disk).has_value());
  CHECK(state_of(member, member.disk) == "old");
  CHECK(member.disk.list("/m/member").value() == std::vector<std::string>{"snap", "wal"});
  CHECK(member.disk.list("/m/member/snap").value() == std::vector<std::string>{"db"});
}

TEST_CASE("remember: a bump follows all entries, and undo needs the old database") {
  Member member(std::nullopt);
  member.bump_after_puts(3);
  const auto steps = member.remember();
  REQUIRE_MESSAGE(steps.has_value(), steps.error().message);
  CHECK(state_of(member, member.disk) == "new");
  CHECK(entries_of(member.disk, member.dir).empty());

  const std::string kept = member.dir.db + ".remembered.1";
  REQUIRE(member.disk.rename(kept, "/m/elsewhere").has_value());
  CHECK(member.undo(member.disk).error().code == Code::kFailedPrecondition);
  CHECK(state_of(member, member.disk) == "new");
  REQUIRE(member.disk.rename("/m/elsewhere", kept).has_value());
  REQUIRE(member.undo(member.disk).has_value());
  CHECK(state_of(member, member.disk) == "old");
  CHECK(member.disk.list("/m/member/snap").value() == std::vector<std::string>{"db"});
}

TEST_CASE("remember: refuses a second time, a member of before, and a log that is LOST") {
  Member member;
  auto again = three();
  again.members[0].id = raft::NodeId(kOldMember);
  const auto known = waltool::remember({member.disk, member.names, member.process}, member.evidence,
                                       member.plan(), again);
  REQUIRE_FALSE(known.has_value());
  CHECK(known.error().code == Code::kInvalidArgument);
  CHECK(state_of(member, member.disk) == "old");
  REQUIRE(member.remember().has_value());
  CHECK(member.remember().error().code == Code::kAlreadyExists);

  Member hurt;
  auto evidence = hurt.evidence;
  evidence.state.commit = raft::Index(hurt.log.last + 3);
  CHECK(waltool::plan_remember(evidence, waltool::judge(evidence)).error().code ==
        Code::kFailedPrecondition);
}

TEST_CASE(
    "remember: a crash at any point leaves the old, the new or a sealed directory; undo works") {
  std::uint64_t sealed = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const bool bumps = seed > 4;
    Member member(bumps ? std::nullopt : std::optional<std::uint64_t>(5));
    if (bumps) member.bump_after_puts(3);
    CrashSweep sweep({.seed = seed, .copies_per_point = 2},
                     [&](SimFileSystem& crashed) -> std::string {
                       const std::string state = state_of(member, crashed);
                       if (!is_whole(state)) return state;
                       sealed += state == "sealed";
                       if (!exists(crashed, member.dir.remember_undo())) {
                         return state == "old" ? "" : state + " without an undo file";
                       }
                       const auto undone = member.undo(crashed);
                       if (!undone) return state + ", undo: " + undone.error().message;
                       const std::string after = state_of(member, crashed);
                       return after == "old" ? "" : state + ", undone: " + after;
                     });
    sweep.attach(member.disk);
    REQUIRE(member.remember().has_value());
    sweep.crash_now(member.disk);
    CHECK_MESSAGE(sweep.failures() == 0, sweep.report());
    CHECK(sweep.crashes() > 40);
  }
  CHECK(sealed > 0);
}

TEST_CASE(
    "remember: a crash at any point of undoing leaves what no start mixes up, and can be undone") {
  Member member(std::nullopt);
  SUBCASE("without a bump") {}
  SUBCASE("with a bump") { member.bump_after_puts(3); }
  REQUIRE(member.remember().has_value());
  CrashSweep sweep({.seed = 9, .copies_per_point = 3}, [&](SimFileSystem& crashed) -> std::string {
    const std::string state = state_of(member, crashed);
    if (!is_whole(state)) return state;
    if (exists(crashed, member.dir.remember_undo())) {
      const auto undone = member.undo(crashed);
      if (!undone) return "undo: " + undone.error().message;
    }
    const std::string after = state_of(member, crashed);
    return after == "old" ? "" : after;
  });
  sweep.attach(member.disk);
  REQUIRE(member.undo(member.disk).has_value());
  sweep.crash_now(member.disk);
  CHECK_MESSAGE(sweep.failures() == 0, sweep.report());
}
