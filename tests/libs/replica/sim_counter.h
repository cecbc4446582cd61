#pragma once

#include <doctest/doctest.h>

#include <deque>
#include <functional>
#include <map>

#include "truss/common/testing/memory_logger.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/common/testing/sim_runtime.h"
#include "truss/replica/replica.h"

namespace truss::replica {

/// What the nodes of a simulated cluster share.
struct World {
  SeededRandom random;
  std::vector<raft::Message> network{};
  std::map<std::uint64_t, std::string> increments{};  ///< the request that has produced each value
  std::uint64_t requests = 0;
  std::uint64_t reads = 0;
};

/// The counter of examples/counter.cc on a simulated disk. It checks that no increment which any
/// node has applied is ever replaced, or missed by a later read.
struct SimCounter final : Application {
  SimCounter(World& shared, std::uint64_t id, std::uint64_t members) : world(shared) {
    options.raft.id = raft::NodeId(id);
    for (std::uint64_t i = 0; i < members; ++i)
      options.members.push_back({raft::NodeId((id + i) % members + 1), {}});
    options.create_if_missing = true;
    options.snapshot_entries = 8;
    options.catch_up_entries = 2;
    options.wal.segment_bytes = 8 << 10;
  }

  Result<> start() {
    replica.reset();
    if (options.raft.applied == raft::Index()) value = 0;
    TRUSS_ASSIGN(replica, Replica::open(disk, process, world.random, logger, "/node", options));
    return replica->process(*this);
  }
  /// The padding makes writes span sectors, so that a power failure can tear them.
  void add() {
    const std::string padding(world.random.below(700), ' ');
    (void)replica->node().propose(SharedBytes::copy(std::to_string(++world.requests) + padding));
  }
  void get() {
    replica->node().read_index(SharedBytes::copy(std::to_string(world.increments.size()) + " " +
                                                 std::to_string(++world.requests)));
  }

  void apply(const raft::Entry& entry) override {
    const auto known = world.increments.emplace(++value, entry.data.view()).first;
    REQUIRE((known->second == entry.data.view()));
    if (on_apply) on_apply(entry);
  }
  void read(ByteView context) override {
    REQUIRE(value >= std::stoull(std::string(context)));
    ++world.reads;
  }
  void change_members(const raft::ConfChangeV2&) override { ++member_changes; }
  SharedBytes snapshot() override {
    ++snapshots;
    if (oversized) return SharedBytes::build(257 << 20, [](char*) {});
    return SharedBytes::copy(std::to_string(value));
  }
  Result<> restore(const raft::Snapshot& from) override {
    if (restore_fails) return fail(Code::kUnavailable, "not now");
    value = std::stoull(std::string(from.data.view()));
    return {};
  }
  void send(std::vector<raft::Message> messages) override {
    for (raft::Message& message : messages) world.network.push_back(std::move(message));
  }

  World& world;
  Options options;
  std::uint64_t value = 0;
  std::function<void(const raft::Entry&)> on_apply;
  int member_changes = 0;
  int snapshots = 0;
  bool oversized = false;
  bool restore_fails = false;
  testing::SimFileSystem disk{{.max_file_bytes = 1 << 20}};
  testing::SimProcess process;
  testing::MemoryLogger logger{LogLevel::kWarn};
  std::unique_ptr<Replica> replica;
};

struct SimCounters {
  explicit SimCounters(std::uint64_t size, std::uint64_t seed = 1) : world{SeededRandom(seed)} {
    for (std::uint64_t id = 1; id <= size; ++id) nodes.emplace_back(world, id, size);
  }

  /// Delivers the messages in flight, except those from and to `isolated`.
  void deliver() {
    for (raft::Message& message : std::exchange(world.network, {})) {
      SimCounter& to = nodes.at(message.to.value() - 1);
      if (message.type == raft::MessageType::kSnap) {
        ++snapshots_sent;
        SimCounter& from = nodes.at(message.from.value() - 1);
        if (from.replica) from.replica->node().report_snapshot(message.to, true);
      }
      if (to.replica && message.to != isolated && message.from != isolated)
        (void)to.replica->node().step(std::move(message));
    }
  }

  /// Runs all nodes without faults. Returns the first error.
  Result<> run(int ticks) {
    for (int i = 0; i < ticks; ++i) {
      deliver();
      for (SimCounter& node : nodes) {
        if (!node.replica) TRUSS_TRY(node.start());
        node.replica->node().tick();
        TRUSS_TRY(node.replica->process(node));
      }
    }
    return {};
  }

  World world;
  std::deque<SimCounter> nodes;
  raft::NodeId isolated;
  std::uint64_t snapshots_sent = 0;
};

}  // namespace truss::replica
