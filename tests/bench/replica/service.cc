// One node of a three-process service that batches as the counters in examples/ do.
// Usage: service ID DIRECTORY memory|bolt ADDRESS1 ADDRESS2 ADDRESS3
// The input line "CLIENTS SECONDS" runs closed-loop clients and prints their commits, or -1 if this
// node does not lead.
#include <atomic>
#include <iostream>
#include <optional>
#include <thread>
#include <utility>

#include "truss/bolt/bolt.h"
#include "truss/peer/endpoint.h"
#include "truss/replica/replica.h"

namespace {

using namespace truss;
using namespace std::chrono_literals;

class Service final : public replica::Application {
 public:
  explicit Service(const std::vector<std::string>& arguments) {
    const int id = std::stoi(arguments[0]);
    const auto url = [&](int node) { return "http://" + arguments[2 + node]; };
    replica::Options options;
    options.raft.id = raft::NodeId(id);
    options.create_if_missing = true;
    for (const int node : {1, 2, 3}) options.members.push_back({raft::NodeId(node), {}});
    replica_ =
        replica::Replica::open(files_, process_, random_, *log_, arguments[1], options).value();
    if (arguments[2] == "bolt")
      db_ = bolt::DB::open(files_, arguments[1] + "/state.db", {}).value();
    peers_ = peer::Endpoint::open(files_, runtime_, *log_, {.id = options.raft.id, .url = url(id)})
                 .value();
    for (const int node : {1, 2, 3}) check(peers_->add_peer(raft::NodeId(node), url(node)));
    check(peers_->start(*loop_, replica_->node(), [this] { process_soon(); }));
    loop_->post([this] { tick(); });
  }
  ~Service() override { loop_->stop(); }

  long run_clients(int clients, std::chrono::seconds time) {
    commits_ = 0;
    clients_ = clients;
    running_ = clients > 0;
    for (int i = 0; i < clients; ++i) submit();
    std::this_thread::sleep_for(time);
    running_ = false;
    while (clients_ > 0 && leads_) std::this_thread::sleep_for(1ms);
    return leads_ ? commits_.load() : -1;
  }

 private:
  void check(const Result<>& status) {
    if (!status) process_.fatal(status.error().message);
  }

  void submit() {
    loop_->post([this] {
      if (!replica_->node().propose(SharedBytes::copy(std::string(100, 'x'))))
        process_.fatal("the leader has rejected a proposal");
      process_soon();
    });
  }

  void tick() {
    replica_->node().tick();
    process_soon();
    leads_ = replica_->node().basic_status().soft_state.role == raft::Role::kLeader;
    loop_->post_at(runtime_.clock().now() + 100ms, [this] { tick(); });
  }

  void process_soon() {
    if (!std::exchange(process_queued_, true)) loop_->post([this] { process(); });
  }

  void process() {
    process_queued_ = false;
    check(replica_->process(*this));
    commit();
    for (; responses_ > 0; --responses_) {
      ++commits_;
      if (running_) {
        submit();
      } else {
        --clients_;
      }
    }
  }

  void commit() {
    if (batch_) check(batch_->commit());
    batch_.reset();
  }

  void apply(const raft::Entry& entry) override {
    ++responses_;
    if (!db_) return;
    if (!batch_) batch_ = db_->begin_write().value();
    auto data = batch_->create_bucket_if_absent("data").value();
    check(data.put(std::to_string(entry.index.value() % 1000), entry.data.view()));
    check(data.put("applied", std::to_string(entry.index.value())));
  }

  // Neither service puts its state into snapshots.
  SharedBytes snapshot() override {
    commit();
    return SharedBytes::copy("0");
  }
  Result<> restore(const raft::Snapshot&) override { return {}; }
  void send(std::vector<raft::Message> messages) override { peers_->send(std::move(messages)); }

  bool process_queued_ = false;
  long responses_ = 0;  // These wait for the commit.
  std::atomic<bool> leads_ = false, running_ = false;
  std::atomic<long> commits_ = 0, clients_ = 0;
  PosixFileSystem files_;
  SystemProcess process_;
  SeededRandom random_{entropy64()};
  std::unique_ptr<Logger> log_ = make_json_logger(LogLevel::kInfo, {"stderr"});
  std::unique_ptr<bolt::DB> db_;
  std::optional<bolt::Tx> batch_;
  ThreadRuntime runtime_;
  std::unique_ptr<Executor> loop_ = runtime_.make_executor("raft");
  std::unique_ptr<replica::Replica> replica_;
  std::unique_ptr<peer::Endpoint> peers_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 7) return 2;
  Service service({argv + 1, argv + argc});
  for (int clients = 0, seconds = 0; std::cin >> clients >> seconds;)
    std::cout << service.run_clients(clients, std::chrono::seconds(seconds)) << std::endl;
}
