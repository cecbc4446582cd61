#include <cerrno>

#include "sim_counter.h"

using namespace truss;
using namespace truss::replica;

namespace {

/// A cluster of one node, whose counter is at 100.
struct CountedNode : SimCounters {
  CountedNode() : SimCounters(1) {
    REQUIRE(run(30));
    count(100);
  }
  void count(int times) {
    for (int i = 0; i < times; ++i) {
      first.add();
      REQUIRE(run(1));
    }
  }
  std::vector<std::string> files(ByteView suffix) {
    std::vector<std::string> names = first.disk.list("/node").value();
    std::erase_if(names, [&](const std::string& name) { return !name.ends_with(suffix); });
    return names;
  }
  void remove(ByteView suffix) {
    for (const std::string& name : files(suffix)) REQUIRE(first.disk.remove("/node/" + name));
  }
  SimCounter& join(raft::ConfChangeType type) {
    SimCounter& added = nodes.emplace_back(world, nodes.size() + 1, 0);
    REQUIRE(first.replica->node().propose_conf_change(
        raft::ConfChange{0, type, added.options.raft.id, {}}));
    REQUIRE(run(60));
    return added;
  }
  Code restart() {
    const Result<> started = first.start();
    return started ? Code::kOk : started.error().code;
  }

  SimCounter& first = nodes.front();
};

void wipe(SimCounter& node) {
  node.replica.reset();
  const std::vector<std::string> names = node.disk.list("/node").value();
  for (const std::string& name : names) REQUIRE(node.disk.remove("/node/" + name));
}

std::optional<testing::SimFault> no_space_for_snapshots(const testing::SimOp& op) {
  if (op.kind != testing::OpKind::kWrite || !op.path.ends_with(".snap")) return std::nullopt;
  return testing::SimFault::error(ENOSPC);
}

}  // namespace

TEST_CASE_FIXTURE(CountedNode, "old files are purged, but a corrupt snapshot has a predecessor") {
  CHECK(files(".wal").size() <= 3);
  REQUIRE(files(".snap").size() == 2);
  REQUIRE(first.disk.open("/node/" + files(".snap").back(), {.write = true, .truncate = true}));
  REQUIRE(restart() == Code::kOk);
  REQUIRE(run(30));
  CHECK(first.value == 100);
}

TEST_CASE_FIXTURE(CountedNode, "a directory that has lost data is rejected") {
  SUBCASE("all snapshots") { remove(".snap"); }
  SUBCASE("all segments") { remove(".wal"); }
  SUBCASE("the last segment") { remove(files(".wal").back()); }
  SUBCASE("applied entries") { first.options.raft.applied = raft::Index(1000); }
  CHECK(restart() == Code::kCorruption);
}

TEST_CASE_FIXTURE(CountedNode, "a directory has one owner") {
  CHECK_FALSE(
      Replica::open(first.disk, first.process, world.random, first.logger, "/node", first.options));
  first.options.cluster_id = 2;
  CHECK(restart() == Code::kFailedPrecondition);
}

TEST_CASE("options that cannot work are rejected") {
  SimCounters cluster(1);
  Options& options = cluster.nodes[0].options;
  SUBCASE("not a member") { options.raft.id = raft::NodeId(2); }
  SUBCASE("a member without an ID") { options.members.emplace_back(); }
  SUBCASE("async mode") { options.raft.async_storage_writes = true; }
  SUBCASE("no snapshot size") { options.snapshot_bytes = 0; }
  SUBCASE("no snapshot interval") { options.snapshot_entries = 0; }
  const Result<> started = cluster.nodes[0].start();
  REQUIRE_FALSE(started);
  CHECK(started.error().code == Code::kInvalidArgument);
}

TEST_CASE_FIXTURE(CountedNode, "an application with durable state receives each entry once") {
  first.on_apply = [&](const raft::Entry& entry) { first.options.raft.applied = entry.index; };
  for (int i = 0; i < 10; ++i) {
    count(1);
    REQUIRE(restart() == Code::kOk);
    REQUIRE(run(30));
  }
  CHECK(first.value == 110);
}

TEST_CASE_FIXTURE(CountedNode, "a callback may propose, but not process") {
  first.on_apply = [&](const raft::Entry&) {
    CHECK_FALSE(first.replica->process(first));
    if (first.value < 120) first.add();
  };
  count(1);
  CHECK(first.value == 120);
}

TEST_CASE_FIXTURE(CountedNode, "a full disk postpones the node's own snapshot") {
  const auto before = files(".snap");
  SUBCASE("no space") { first.disk.inject(no_space_for_snapshots); }
  SUBCASE("no descriptors") {
    first.disk.inject([](const testing::SimOp& op) {
      const bool opens = op.kind == testing::OpKind::kOpen || op.kind == testing::OpKind::kCreate;
      return opens && op.path.ends_with(".snap") ? std::optional(testing::SimFault::error(EMFILE))
                                                 : std::nullopt;
    });
  }
  count(20);
  CHECK(files(".snap") == before);
  first.disk.inject({});
  count(8);
  CHECK(files(".snap") != before);
}

TEST_CASE_FIXTURE(CountedNode, "a new member receives a snapshot, also after errors") {
  SimCounter& second = nodes.emplace_back(world, 2, 0);
  second.disk.inject(no_space_for_snapshots);
  second.restore_fails = true;
  REQUIRE(first.replica->node().propose_conf_change(
      raft::ConfChange{0, raft::ConfChangeType::kAddLearnerNode, raft::NodeId(2), {}}));
  CHECK_FALSE(run(30));
  second.disk.inject({});
  CHECK_FALSE(run(1));
  CHECK_FALSE(run(1));
  second.restore_fails = false;
  count(1);
  REQUIRE(run(30));
  CHECK(second.value == 101);
}

TEST_CASE_FIXTURE(CountedNode, "a voter that was added on a full disk catches up afterwards") {
  const SimCounter& second = nodes.emplace_back(world, 2, 0);
  first.disk.inject(no_space_for_snapshots);
  REQUIRE(first.replica->node().propose_conf_change(
      raft::ConfChange{0, raft::ConfChangeType::kAddNode, raft::NodeId(2), {}}));
  REQUIRE(run(30));
  CHECK(second.value == 0);
  first.disk.inject({});
  REQUIRE(run(60));
  CHECK(second.value == 100);
}

TEST_CASE_FIXTURE(CountedNode, "a leader that removes itself lets the others continue") {
  SUBCASE("default options") {}
  SUBCASE("options in braces") {
    first.options.raft = {.id = first.options.raft.id, .applied = {}};
    REQUIRE(restart() == Code::kOk);
    REQUIRE(run(30));
  }
  SimCounter& second = nodes.emplace_back(world, 2, 0);
  REQUIRE(first.replica->node().propose_conf_change(
      raft::ConfChange{0, raft::ConfChangeType::kAddNode, raft::NodeId(2), {}}));
  REQUIRE(run(60));
  REQUIRE(first.replica->node().propose_conf_change(
      raft::ConfChange{0, raft::ConfChangeType::kRemoveNode, raft::NodeId(1), {}}));
  REQUIRE(run(60));
  second.add();
  REQUIRE(run(5));
  CHECK(second.value == 101);
}

TEST_CASE("options in braces keep pre-vote and the quorum check") {
  SimCounters cluster(3);
  for (SimCounter& node : cluster.nodes)
    node.options.raft = {.id = node.options.raft.id, .applied = {}};
  REQUIRE(cluster.run(100));
  const raft::BasicStatus before = cluster.nodes[0].replica->node().basic_status();
  cluster.isolated = before.soft_state.leader;
  REQUIRE(cluster.run(100));
  const raft::BasicStatus after =
      cluster.nodes.at(cluster.isolated.value() - 1).replica->node().basic_status();
  CHECK(after.soft_state.leader == raft::kNoNode);
  CHECK(after.hard_state.term == before.hard_state.term);
}

TEST_CASE_FIXTURE(CountedNode, "the application does not receive a change that raft ignores") {
  const int before = first.member_changes;
  REQUIRE(first.replica->node().propose_conf_change(raft::ConfChange{}));
  REQUIRE(run(5));
  CHECK(first.member_changes == before);
}

TEST_CASE_FIXTURE(CountedNode, "a node that has lost its log fails at the leader's heartbeat") {
  SimCounter& second = join(raft::ConfChangeType::kAddNode);
  SimCounter* wiped = &join(raft::ConfChangeType::kAddNode);
  first.replica->node().transfer_leader(second.options.raft.id);
  REQUIRE(run(30));
  SUBCASE("a node that has joined") {}
  SUBCASE("the only initial member") { wiped = &first; }
  wipe(*wiped);
  const Result<> status = run(5);
  REQUIRE_FALSE(status);
  CHECK(status.error().code == Code::kCorruption);
  CHECK_FALSE(wiped->replica->process(*wiped));
}

TEST_CASE_FIXTURE(CountedNode, "no log is created by default") {
  first.options.create_if_missing = Options().create_if_missing;
  CHECK(restart() == Code::kOk);
  wipe(first);
  CHECK(restart() == Code::kNotFound);
  CHECK(files("").empty());
}

TEST_CASE_FIXTURE(CountedNode, "bytes trigger a snapshot and bound the kept entries") {
  first.options.snapshot_entries = first.options.catch_up_entries = 10'000;
  first.options.snapshot_bytes = 100'000;
  first.options.catch_up_bytes = 25'000;
  REQUIRE(restart() == Code::kOk);
  REQUIRE(run(30));
  first.snapshots = 0;
  raft::RawNode& node = first.replica->node();
  for (int i = 0; i < 30; ++i) {
    REQUIRE(node.propose(SharedBytes::copy(std::string(10'000, 'x'))));
    REQUIRE(run(1));
  }
  CHECK(first.snapshots == 3);
  const raft::Index last = node.basic_status().last_index;
  CHECK(node.term_at(last - 2) != raft::Term());
  CHECK(node.term_at(last - 3) == raft::Term());
  CHECK(node.propose(SharedBytes::copy(std::string(200'000, 'x'))));
}

TEST_CASE_FIXTURE(CountedNode, "an oversized snapshot is logged and not rebuilt in a loop") {
  first.oversized = true;
  first.snapshots = 0;
  const SimCounter& learner = join(raft::ConfChangeType::kAddLearnerNode);
  REQUIRE(run(500));
  CHECK(first.snapshots == 1);
  CHECK(snapshots_sent == 0);
  CHECK(first.logger.contains("exceeds the limit"));
  CHECK(first.logger.lines().size() == 2);
  count(47);
  CHECK(first.snapshots == 2);
  first.oversized = false;
  count(1);
  REQUIRE(run(30));
  CHECK(learner.value == first.value);
}

TEST_CASE_FIXTURE(CountedNode, "snapshots for a new member become rarer on a full disk") {
  first.disk.inject(no_space_for_snapshots);
  first.snapshots = 0;
  join(raft::ConfChangeType::kAddLearnerNode);
  REQUIRE(run(300));
  CHECK(first.snapshots < 20);
  CHECK(first.logger.lines().size() < 8);
}
