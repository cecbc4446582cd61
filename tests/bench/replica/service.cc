// One node of a three-process service on replica::Node. hashicorp/main.go is the same service.
// Usage: truss_replica_bench ID DIR memory|bolt ADDRESS1 ADDRESS2 ADDRESS3
// The input line "CLIENTS SECONDS" runs closed-loop clients and prints their commits, or -1 if this
// node does not lead.
#include <atomic>
#include <iostream>
#include <latch>

#include "truss/bolt/bolt.h"
#include "truss/replica/node.h"

using namespace truss;

namespace {

/// Neither service puts its state into snapshots.
struct State final : replica::StateMachine {
  Result<> apply(std::span<replica::Command> batch) override {
    if (!db) return {};
    TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
    TRUSS_ASSIGN(bolt::Bucket data, tx.create_bucket_if_absent("data"));
    for (const replica::Command& command : batch) {
      TRUSS_TRY(data.put(std::to_string(command.index.value() % 1000), command.data));
      TRUSS_TRY(data.put("applied", std::to_string(command.index.value())));
    }
    durable = batch.back().index;
    return tx.commit();
  }
  Result<raft::Index> durable_index() override { return durable; }
  Result<replica::SnapshotWriter> snapshot() override {
    return [](const replica::Sink&) { return Result<>(); };
  }
  Result<> restore(const replica::Source&, raft::Index) override { return {}; }

  std::unique_ptr<bolt::DB> db;
  raft::Index durable;
};

/// Each client makes its next proposal when it has the result of the previous one.
struct Clients {
  void propose() {
    node.propose(command, [this](const Result<std::string>& result) {
      if (result) ++commits;
      result&& std::chrono::steady_clock::now() < end ? propose() : finished.count_down();
    });
  }

  replica::Node& node;
  std::chrono::steady_clock::time_point end;
  std::latch finished;
  std::atomic<long> commits{0};
  const std::string command = std::string(100, 'x');
};

}  // namespace

int main(int, char** argv) {
  const replica::NodeOptions options{.dir = argv[2]};
  std::vector<replica::Member> members;
  for (const std::uint64_t id : {1u, 2u, 3u})
    members.push_back({raft::NodeId(id), std::string("http://") + argv[3 + id]});
  replica::Node::create(options, raft::NodeId(std::stoull(argv[1])), members).value();
  PosixFileSystem files;
  State state;
  if (argv[3] == std::string("bolt"))
    state.db = bolt::DB::open(files, options.dir + "/state.db", {}).value();
  const auto node = replica::Node::open(options, state).value();
  for (int count = 0, seconds = 0; std::cin >> count >> seconds;) {
    if (const replica::NodeStatus status = node->status(); status.leader != status.id) {
      std::cout << -1 << std::endl;
      continue;
    }
    Clients clients{*node, std::chrono::steady_clock::now() + std::chrono::seconds(seconds),
                    std::latch(count)};
    for (int i = 0; i < count; ++i) clients.propose();
    clients.finished.wait();
    std::cout << clients.commits << std::endl;
  }
}
