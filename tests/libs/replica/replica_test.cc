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
  Code restart() {
    const Result<> started = first.start();
    return started ? Code::kOk : started.error().code;
  }

  SimCounter& first = nodes.front();
};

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
  first.disk.inject(no_space_for_snapshots);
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

TEST_CASE_FIXTURE(CountedNode, "the application does not receive a change that raft ignores") {
  const int before = first.member_changes;
  REQUIRE(first.replica->node().propose_conf_change(raft::ConfChange{}));
  REQUIRE(run(5));
  CHECK(first.member_changes == before);
}
