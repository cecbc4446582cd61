// Cuts the power at every disk operation of a node's creation, writes, snapshots and reset.
#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <mutex>

#include "node/directory.h"
#include "node/node_loop.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/tool/child_process.h"

namespace truss::replica {
namespace {

/// Counts commands. With `on_disk`, it flushes only when the node asks for its durable index.
struct Tally final : StateMachine {
  struct Value {
    std::uint64_t commands = 0;
    raft::Index index{};
  };

  Result<> apply(std::span<Command> batch) override {
    now = {now.commands + batch.size(), batch.back().index};
    return {};
  }
  Result<SnapshotWriter> snapshot() override {
    return [text = std::to_string(now.commands)](const Sink& sink) { return sink(text); };
  }
  Result<> restore(const Source& source, raft::Index index) override {
    TRUSS_ASSIGN(const ByteView text, source());
    now = {std::stoull(std::string(text)), index};
    return {};
  }
  Result<raft::Index> durable_index() override {
    const std::lock_guard lock(mutex);
    if (on_disk) flushed = now;
    return flushed.index;
  }

  bool on_disk = false;
  Value now;
  std::mutex mutex;  ///< guards `flushed`
  Value flushed;
};

struct PowerCuts {
  struct Cut {
    std::unique_ptr<testing::SimFileSystem> disk;
    std::string label;
    Tally::Value state;
    std::uint64_t acknowledged = 0;  ///< before the disk was copied
    std::uint64_t proposed = 0;      ///< after it was copied, because the node keeps running
    bool created = false;
  };

  Environment on(FileSystem& files) { return {files, process, runtime, random, logger}; }

  /// Opens the node, and makes `count` proposals after a read.
  Result<> run(FileSystem& files, Tally& state, int count) {
    TRUSS_ASSIGN(NodeRecord record, read_node_record(files, options.dir));
    NodeContext node(on(files), options, std::move(record));
    NodeLoop loop(node, state, *state.durable_index());
    TRUSS_TRY(loop.open());
    for (int i = 0; i <= count; ++i) {
      std::promise<Result<std::string>> promise;
      auto result = promise.get_future();
      auto done = [promise = std::move(promise)](auto value) mutable { promise.set_value(value); };
      const Duration patience = std::chrono::minutes(2);
      if (i > 0) ++proposed;
      i == 0 ? node.read(std::move(done), patience)
             : node.propose(std::string(12'000, 'x'), std::move(done), patience);
      TRUSS_TRY(result.get());
      if (i > 0) ++acknowledged;
    }
    return {};
  }

  SystemProcess process;
  ThreadRuntime runtime;
  SeededRandom random{1};
  NullLogger logger;
  const Member self{raft::NodeId(1), "http://127.0.0.1:" + std::to_string(tool::free_port())};
  const NodeOptions options{.dir = "/simulated-node", .log_bytes = 64 << 10};
  std::atomic<std::uint64_t> acknowledged{0};
  std::atomic<std::uint64_t> proposed{0};
};

}  // namespace

TEST_CASE("a node loses no acknowledged command in a power failure") {
  Tally state;
  SUBCASE("in memory") {}
  SUBCASE("on disk") { state.on_disk = true; }
  PowerCuts test;
  testing::SimFileSystem disk({.max_file_bytes = 1 << 20});
  std::mutex mutex;
  SeededRandom dice(2);
  std::vector<PowerCuts::Cut> cuts;
  std::atomic<bool> created{false};
  disk.observe([&](const testing::SimOp& op) {
    const std::scoped_lock lock(mutex, state.mutex);
    const std::uint64_t acknowledged = test.acknowledged;
    const bool was_created = created;
    auto copy = disk.crashed(dice);
    cuts.push_back(
        {std::move(copy), op.label(), state.flushed, acknowledged, test.proposed, was_created});
  });
  REQUIRE(create_directory(test.on(disk), test.options, test.self.id, {test.self}));
  created = true;
  while (exists(disk, join_path(test.options.dir, wal::SegmentName().file_name()))) {
    REQUIRE(test.acknowledged < 500);
    state.now = state.flushed;
    REQUIRE(test.run(disk, state, 10));
  }
  REQUIRE(reset_directory(test.on(disk), test.options, {}));

  for (const PowerCuts::Cut& cut : cuts) {
    CAPTURE(cut.label);
    if (!cut.created && !wal::has_wal(*cut.disk, test.options.dir))
      REQUIRE(create_directory(test.on(*cut.disk), test.options, test.self.id, {test.self}));
    Tally recovered;
    recovered.on_disk = state.on_disk;
    recovered.now = cut.state;
    const Result<> ran = test.run(*cut.disk, recovered, 1);
    if (!ran) FAIL(ran.error().message);
    REQUIRE(recovered.now.commands >= cut.acknowledged + 1);
    REQUIRE(recovered.now.commands <= cut.proposed + 1);
  }
}

}  // namespace truss::replica
