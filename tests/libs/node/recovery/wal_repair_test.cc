#include "truss/recovery/wal_repair.h"

#include <doctest/doctest.h>

#include <cerrno>
#include <map>

#include "truss/common/testing/sim_file_system.h"
#include "truss/common/testing/sim_runtime.h"
#include "truss/recovery/inspection.h"
#include "truss/recovery/recovery.h"

namespace truss::recovery {
namespace {

using raft::Index;
using raft::NodeId;
using raft::Term;

constexpr wal::Identity kOwner{NodeId(7), 9};
constexpr Index kApplied{8};

/// A member whose WAL has several segments and three terms. Each new leader has replaced two
/// entries of its predecessor.
struct StoppedMember {
  StoppedMember() {
    config.data_dir = "/data";
    REQUIRE(make_dirs(disk, config.dir().snap));
    wal::Options options;
    options.segment_bytes = 1 << 10;
    const auto log =
        wal::Wal::create(disk, process, wal_dir(), wal::encode_identity(kOwner), options).value();
    log->record_syncs();
    for (std::uint64_t term = 2, index = 1; term <= 4; ++term, index -= 2) {
      for (int i = 0; i < 14; ++i, ++index) {
        const raft::Entry entry{.term = Term(term), .index = Index(index)};
        state = {Term(term), NodeId(term + 10),
                 Index(std::max(state.commit.value() + 3, index) - 3)};
        log->save(state, std::vector{entry});
        entries[entry.index] = entry;
      }
    }
    log->close();
  }

  std::string wal_dir() const { return config.dir().wal; }
  Services services(FileSystem& files) { return {runtime, files, logger, process}; }

  std::optional<WalRepair> plan(FileSystem& files, std::uint64_t voters) const {
    DbSummary db;
    db.meta.consistent_index = kApplied.value();
    db.meta.term = entries.at(kApplied).term.value();
    for (std::uint64_t i = 0; i < voters; ++i)
      db.membership.members.push_back({.id = NodeId(7 + i)});
    const WalSummary summary = summarize_wal(files, wal_dir(), Index()).value();
    return WalRepair::plan({wal::salvage(summary, wal::read_sync_record(files, wal_dir())), db, {}},
                           config);
  }

  /// Calls `check` with copies of the disk on which one place of the WAL is corrupt.
  template <class Check>
  void for_each_corruption(const Check& check) {
    const auto names = wal::list_segments(disk, wal_dir()).value();
    for (const wal::SegmentName& name : names) {
      const std::string path = join_path(wal_dir(), name.file_name());
      const std::string bytes = read_file(disk, path).value();
      for (std::size_t at = 0; at < bytes.find_last_not_of('\0'); at += 37) {
        const std::string flipped(1, static_cast<char>(bytes[at] ^ 2));
        for (const std::string& corrupt : {flipped, std::string(100, '\0')}) {
          CAPTURE(path);
          CAPTURE(at);
          CAPTURE(corrupt.size());
          const auto copy = disk.clone();
          REQUIRE(copy->open(path, {.write = true}).value()->pwrite(corrupt, at));
          check(*copy);
        }
      }
    }
  }

  /// Writes the new WAL and checks its term, vote and entries. Returns whether it has every
  /// committed entry.
  bool repair_keeps_committed(const WalRepair& repair, FileSystem& files) {
    REQUIRE(repair.obstacle() == WalRepair::Obstacle::kNone);
    REQUIRE(repair.write(services(files)));
    const auto log = wal::read_log(files, wal_dir(), {kApplied, entries.at(kApplied).term}).value();
    CHECK(log.hard_state.term == state.term);
    CHECK(log.hard_state.vote == state.vote);
    CHECK(log.hard_state.commit >= kApplied);
    for (const raft::Entry& entry : log.entries) CHECK(entry.term == entries.at(entry.index).term);
    return log.hard_state.commit >= state.commit && kApplied + log.entries.size() >= state.commit;
  }

  testing::SimRuntime runtime{1};
  testing::SimFileSystem disk;
  testing::SimProcess process;
  NullLogger logger;
  Settings config;
  std::map<Index, raft::Entry> entries;
  raft::HardState state;
};

}  // namespace

TEST_CASE_FIXTURE(StoppedMember, "an intact WAL needs no repair") { CHECK_FALSE(plan(disk, 3)); }

TEST_CASE_FIXTURE(StoppedMember, "a peer's database replaces uncommitted entries of another term") {
  wal::Salvage log = wal::salvage(summarize_wal(disk, wal_dir(), Index()).value(), std::nullopt);
  log.corruption = "an old entry is unreadable";
  const raft::SnapshotMark adopted{state.commit + 1, Term(5)};
  REQUIRE(log.term_at(adopted.index) == Term(4));
  DbSummary db;
  db.meta.consistent_index = adopted.index.value();
  SUBCASE("the database stores its term") { db.meta.term = adopted.term.value(); }
  SUBCASE("the database has level 3.4") { db.meta.term = 0; }
  raft::Snapshot snapshot;
  snapshot.metadata.index = adopted.index;
  snapshot.metadata.term = adopted.term;
  for (const NodeId id : {NodeId(7), NodeId(8), NodeId(9)}) {
    db.membership.members.push_back({.id = id});
    snapshot.metadata.conf_state.voters.push_back(id);
  }
  const auto repair = WalRepair::plan({std::move(log), db, snapshot}, config);
  REQUIRE(repair);
  CHECK(repair->kept_end() == adopted);
  CHECK_FALSE(repair->has_lost());
}

TEST_CASE_FIXTURE(StoppedMember, "a wrong term in the database is an obstacle, not a crash") {
  wal::Salvage log = wal::salvage(summarize_wal(disk, wal_dir(), Index()).value(), std::nullopt);
  log.corruption = "the entries around the change of the term are unreadable";
  std::erase_if(log.entries, [](const raft::Entry& entry) {
    return entry.index >= Index(5) && entry.index <= Index(15);
  });
  DbSummary db;
  db.meta.consistent_index = kApplied.value();
  db.meta.term = 7;
  for (const std::uint64_t id : {7, 8, 9}) db.membership.members.push_back({.id = NodeId(id)});
  const auto repair = WalRepair::plan({log, db, {}}, config);
  REQUIRE(repair);
  CHECK(repair->obstacle() == WalRepair::Obstacle::kDatabaseCorrupt);
}

TEST_CASE_FIXTURE(StoppedMember, "a member with peers records every loss of a committed entry") {
  std::map<bool, int> outcomes;
  for_each_corruption([&](FileSystem& files) {
    const auto repair = plan(files, 3);
    if (!repair) return;
    const bool complete = repair_keeps_committed(*repair, files);
    CHECK((complete || exists(files, config.dir().lost_data())));
    ++outcomes[complete];
  });
  CHECK(outcomes[true] > 10);
  CHECK(outcomes[false] > 10);
}

TEST_CASE_FIXTURE(StoppedMember, "the only member drops committed entries only on request") {
  int refusals = 0;
  for_each_corruption([&](FileSystem& files) {
    config.force_new_cluster = false;
    const auto repair = plan(files, 1);
    if (!repair) return;
    if (repair->obstacle() != WalRepair::Obstacle::kNoCopy) {
      CHECK(repair_keeps_committed(*repair, files));
      return;
    }
    ++refusals;
    config.force_new_cluster = true;
    repair_keeps_committed(plan(files, 1).value(), files);
  });
  CHECK(refusals > 10);
}

TEST_CASE("a hard state may gain a term, but may not lose one or change its vote") {
  const raft::HardState voted{Term(5), NodeId(1), Index(9)};
  CHECK(keeps_term_and_vote(voted, voted));
  CHECK(keeps_term_and_vote(voted, {Term(6), raft::kNoNode, Index(9)}));
  CHECK_FALSE(keeps_term_and_vote(voted, {Term(4), NodeId(1), Index(9)}));
  CHECK_FALSE(keeps_term_and_vote(voted, {Term(5), NodeId(2), Index(9)}));
  CHECK_FALSE(keeps_term_and_vote(voted, {Term(5), raft::kNoNode, Index(9)}));
}

TEST_CASE_FIXTURE(StoppedMember, "an inspection scans a corrupt WAL once") {
  const std::string path =
      join_path(wal_dir(), wal::list_segments(disk, wal_dir()).value().front().file_name());
  REQUIRE(disk.open(path, {.write = true}).value()->pwrite(std::string(100, '\0'), 500));
  int passes = 0;
  disk.inject([&](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    passes += op.kind == testing::OpKind::kRead && op.path == path && op.offset == 0 ? 1 : 0;
    return std::nullopt;
  });
  CHECK(inspect_directory(config, services(disk), {}).wal_repair.has_value());
  CHECK(passes == 2);  // The first pass is the attempt to open the WAL as it is.
  disk.inject({});
}

TEST_CASE_FIXTURE(StoppedMember, "segments that cannot be opened are not treated as lost") {
  disk.inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (op.kind != testing::OpKind::kOpen || !op.path.ends_with(".wal")) return std::nullopt;
    return testing::SimFault::error(ENOENT);  // This is the error for a dangling link.
  });
  const Inspection found = inspect_directory(config, services(disk), {});
  CHECK_FALSE(found.opening.has_value());
  CHECK_FALSE(found.wal_repair.has_value());
  disk.inject({});
}

TEST_CASE_FIXTURE(StoppedMember, "a failed start is not repeated unless a repair can help") {
  const Services env = services(disk);
  PeerRpcService peer_rpc(env);
  int opens = 0;
  Result<> loaded;
  const StartSteps steps{[&](const OpenPlan& plan) {
                           CHECK(plan.identity == kOwner);
                           ++opens;
                           return Result<>();
                         },
                         [&] { return loaded; }};
  SUBCASE("the database loads") {}
  SUBCASE("it fails to load") { loaded = fail(Code::kPermissionDenied, "denied"); }
  const Result<> started = recover_and_start(config, env, peer_rpc, steps);
  REQUIRE(started.has_value() == loaded.has_value());
  if (!started) CHECK(started.error().message == "denied");
  CHECK(opens == 1);
}

}  // namespace truss::recovery
