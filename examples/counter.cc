// A counter that three processes replicate. docs/guides/drive-raft.md explains it.
// Usage: example-counter [--new] ID DIRECTORY URL1 URL2 URL3
// Pass --new only at the first start of each process. Without it, an empty directory is an error.
// Each line of the standard input is a request, `add` or `get`, with an optional label after it.
// The response repeats the request and appends the value. A request can get lost while the cluster
// has no leader, and an `add` without a response may or may not have taken effect.
#include <charconv>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>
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

  Result<> start(raft::NodeId id, const std::string& dir, const std::vector<std::string>& urls,
                 bool is_new) {
    replica::Options options;
    options.raft.id = id;
    options.create_if_missing = is_new;
    for (std::size_t i = 1; i <= urls.size(); ++i) options.members.push_back({raft::NodeId(i), {}});
    // Set this variable to watch snapshots and new WAL segments appear.
    if (std::getenv("COUNTER_SMALL_LIMITS") != nullptr) {
      options.snapshot_entries = 50;
      options.catch_up_entries = 10;
      options.wal.segment_bytes = 64 << 10;
    }
    TRUSS_ASSIGN(replica_, replica::Replica::open(files_, process_, random_, *log_, dir, options));

    const peer::EndpointOptions address{.id = id, .url = urls[id.value() - 1]};
    TRUSS_ASSIGN(peers_, peer::Endpoint::open(files_, runtime_, *log_, address));
    for (const raft::Peer& member : options.members) {
      TRUSS_TRY(peers_->add_peer(member.id, urls[member.id.value() - 1]));
    }
    TRUSS_TRY(peers_->start(*loop_, replica_->node(), [this] { process_soon(); }));
    loop_->post([this] { tick(); });
    return {};
  }

  void submit(const std::string& request) {
    loop_->post([this, request] {
      handle(request);
      process_soon();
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
    std::cout << tagged.substr(tagged.find(' ') + 1) << ": " << value_ << '\n';
  }

  // The leader sends a heartbeat at each tick. An election starts after 10 to 20 silent ticks.
  void tick() {
    replica_->node().tick();
    process_soon();
    loop_->post_at(runtime_.clock().now() + std::chrono::milliseconds(50), [this] { tick(); });
  }

  // All inputs that are already queued share one call of process(), and therefore one sync.
  void process_soon() {
    if (!std::exchange(process_queued_, true)) loop_->post([this] { process(); });
  }

  void process() {
    process_queued_ = false;
    if (const Result<> done = replica_->process(*this); !done) process_.fatal(done.error().message);
    std::cout.flush();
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
  bool process_queued_ = false;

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

Result<> run(std::vector<std::string> arguments) {
  const bool is_new = std::erase(arguments, "--new") > 0;
  if (arguments.size() != 5) {
    return fail(Code::kInvalidArgument,
                "usage: example-counter [--new] ID DIRECTORY URL1 URL2 URL3");
  }
  TRUSS_ASSIGN(const std::uint64_t id, parse_number(arguments[0]));
  const std::vector<std::string> urls(arguments.begin() + 2, arguments.end());
  Counter counter;
  TRUSS_TRY(counter.start(raft::NodeId(id), arguments[1], urls, is_new));
  for (std::string line; std::getline(std::cin, line);) counter.submit(line);
  return {};
}

int main(int argc, char** argv) {
  std::cin.tie(nullptr);  // Only the tasks use std::cout.
  const auto done = run({argv + 1, argv + argc});
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
