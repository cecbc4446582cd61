// A counter that three processes replicate. docs/guides/replicated-service.md explains it.
// Usage: example-counter ID DIRECTORY URL1 URL2 URL3
// Each line of the standard input is a request, `add` or `get`, with an optional label after it.
// The response repeats the request and appends the value. A request can get lost while the cluster
// has no leader, and an `add` without a response may or may not have taken effect.
#include <charconv>
#include <iostream>
#include <string>
#include <vector>

#include "truss/peer/endpoint.h"
#include "truss/replica/replica.h"

using namespace truss;

Result<std::uint64_t> parse_number(ByteView text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size()) return number;
  return fail(Code::kInvalidArgument, "not a number: " + std::string(text));
}

// After start(), the replica and the value are used only by tasks of `loop_`, one at a time.
class Counter final : public replica::Application {
 public:
  ~Counter() override { loop_->stop(); }

  Result<> start(raft::NodeId id, const std::string& dir, const std::vector<std::string>& urls) {
    replica::Options options;
    options.raft.id = id;
    for (std::size_t i = 1; i <= urls.size(); ++i) options.members.push_back({raft::NodeId(i), {}});
    // These limits are small, so that you can watch snapshots and new WAL segments appear.
    options.snapshot_entries = 50;
    options.catch_up_entries = 10;
    options.wal.segment_bytes = 64 << 10;
    TRUSS_ASSIGN(replica_, replica::Replica::open(files_, process_, random_, *log_, dir, options));

    const peer::EndpointOptions address{.id = id, .url = urls[id.value() - 1]};
    TRUSS_ASSIGN(peers_, peer::Endpoint::open(files_, runtime_, *log_, address));
    for (const raft::Peer& member : options.members) {
      TRUSS_TRY(peers_->add_peer(member.id, urls[member.id.value() - 1]));
    }
    TRUSS_TRY(peers_->start(*loop_, replica_->node(), [this] { process(); }));
    loop_->post([this] { tick(); });
    return {};
  }

  void submit(const std::string& request) {
    loop_->post([this, request] {
      handle(request);
      process();
    });
  }

 private:
  void handle(const std::string& request) {
    // The prefix makes the request unique, and tells this process that it has to respond.
    const auto tagged = SharedBytes::copy(run_ + std::to_string(++requests_) + " " + request);
    if (request.starts_with("get")) {
      replica_->node().read_index(tagged);
    } else if (!request.starts_with("add")) {
      std::cout << request << ": unknown request; use add or get" << std::endl;
    } else if (const auto proposed = replica_->node().propose(tagged); !proposed) {
      std::cout << request << ": " << raft::reason(proposed.error()) << std::endl;
    }
  }

  void respond(ByteView tagged) const {
    if (!tagged.starts_with(run_)) return;
    std::cout << tagged.substr(tagged.find(' ') + 1) << ": " << value_ << std::endl;
  }

  // The leader sends a heartbeat at each tick. An election starts after 10 to 20 silent ticks.
  void tick() {
    replica_->node().tick();
    process();
    loop_->post_at(runtime_.clock().now() + std::chrono::milliseconds(50), [this] { tick(); });
  }

  void process() {
    if (const Result<> done = replica_->process(*this); !done) process_.fatal(done.error().message);
  }

  // Replica::process() calls the following methods.

  void apply(const raft::Entry& entry) override {
    ++value_;
    respond(entry.data.view());
  }

  void read(ByteView context) override { respond(context); }

  SharedBytes snapshot() override { return SharedBytes::copy(std::to_string(value_)); }

  Result<> restore(const raft::Snapshot& snapshot) override {
    TRUSS_ASSIGN(value_, parse_number(snapshot.data.view()));
    return {};
  }

  void send(std::vector<raft::Message> messages) override { peers_->send(std::move(messages)); }

  std::uint64_t value_ = 0;
  const std::string run_ = std::to_string(entropy64()) + "-";
  std::uint64_t requests_ = 0;

  // Each of these objects outlives those below it, which use it.
  PosixFileSystem files_;
  SystemProcess process_;
  SeededRandom random_{entropy64()};
  std::unique_ptr<Logger> log_ = make_json_logger(LogLevel::kInfo, {"stderr"});
  ThreadRuntime runtime_;
  std::unique_ptr<Executor> loop_ = runtime_.make_executor("raft");
  std::unique_ptr<replica::Replica> replica_;
  std::unique_ptr<peer::Endpoint> peers_;
};

Result<> run(const std::vector<std::string>& arguments) {
  if (arguments.size() != 5) {
    return fail(Code::kInvalidArgument, "usage: example-counter ID DIRECTORY URL1 URL2 URL3");
  }
  TRUSS_ASSIGN(const std::uint64_t id, parse_number(arguments[0]));
  const std::vector<std::string> urls(arguments.begin() + 2, arguments.end());
  Counter counter;
  TRUSS_TRY(counter.start(raft::NodeId(id), arguments[1], urls));
  for (std::string line; std::getline(std::cin, line);) counter.submit(line);
  return {};
}

int main(int argc, char** argv) {
  std::cin.tie(nullptr);  // Only the tasks use std::cout.
  const auto done = run({argv + 1, argv + argc});
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
