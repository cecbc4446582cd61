// The service of counter.cc, with its state in bolt and with membership changes.
// docs/guides/drive-raft.md explains it.
// Usage: example-durable-counter [--new|--join] ID DIRECTORY URL1 URL2 ...
// The URLs are those of the nodes 1, 2 and so on. At its first start, an initial member needs
// --new, and a later one --join. The requests are `add`, `get`, `join ID URL` and `remove ID`.
#include <cstdlib>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/peer/endpoint.h"
#include "truss/replica/replica.h"

using namespace truss;

// A node that cannot store an entry must not continue with the next one.
template <class T>
T must(Result<T> result) {
  if (!result) SystemProcess().fatal(result.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

// The keys `applied`, `value` and `peer/ID`. A commit costs two syncs, so changes share one
// transaction until commit(). A crash discards them with their index, and the replica repeats them.
class State {
 public:
  [[nodiscard]] Result<> open(FileSystem& files, const std::string& path) {
    TRUSS_ASSIGN(db_, bolt::DB::open(files, path, {}));
    bucket();
    commit();
    return {};
  }

  bolt::Bucket bucket() {
    if (!batch_) batch_ = must(db_->begin_write());
    return must(batch_->create_bucket_if_absent("state"));
  }

  void commit() {
    if (batch_) must(batch_->commit());
    batch_.reset();
  }

  // A read transaction sees only what has been committed.
  std::map<std::string, std::string> committed() const {
    std::map<std::string, std::string> all;
    bolt::Tx tx = must(db_->begin_read());
    auto cursor = must(tx.bucket("state"))->cursor();
    while (const auto pair = must(cursor.next())) all.emplace(pair->key, pair->value);
    return all;
  }

 private:
  std::unique_ptr<bolt::DB> db_;
  std::optional<bolt::Tx> batch_;
};

std::uint64_t number_or_zero(ByteView text) {
  std::uint64_t number = 0;
  std::istringstream(std::string(text)) >> number;
  return number;
}

enum class Start { kRestart, kNew, kJoin };

// After start(), the replica and the state are used only by tasks of `loop_`, one at a time.
class Counter final : public replica::Application {
 public:
  ~Counter() override { loop_->stop(); }

  Result<> start(raft::NodeId id, const std::string& dir, const std::vector<std::string>& urls,
                 Start how) {
    TRUSS_TRY(state_.open(files_, dir + ".db"));
    replica::Options options;
    options.raft.id = id;
    options.raft.applied = raft::Index(number_or_zero(state_.committed()["applied"]));
    options.create_if_missing = how != Start::kRestart;
    for (std::size_t i = 1; how == Start::kNew && i <= urls.size(); ++i)
      options.members.push_back({raft::NodeId(i), {}});
    // Set this variable to watch snapshots and new WAL segments appear.
    if (std::getenv("COUNTER_SMALL_LIMITS") != nullptr) {
      options.snapshot_entries = 50;
      options.catch_up_entries = 10;
      options.wal.segment_bytes = 64 << 10;
    }
    TRUSS_ASSIGN(replica_, replica::Replica::open(files_, process_, random_, *log_, dir, options));

    const peer::EndpointOptions address{.id = id, .url = urls[id.value() - 1]};
    TRUSS_ASSIGN(peers_, peer::Endpoint::open(files_, runtime_, *log_, address));
    for (std::size_t i = 1; i <= urls.size(); ++i)
      TRUSS_TRY(peers_->add_peer(raft::NodeId(i), urls[i - 1]));
    update_peers();  // The replica does not repeat the changes up to `raft.applied`.
    TRUSS_TRY(peers_->start(*loop_, replica_->node(), [this] { process_soon(); }));
    loop_->post([this] { tick(); });
    return {};
  }

  void submit(const std::string& request) {
    loop_->post([this, request] {
      if (const Result<> taken = handle(request); !taken)
        responses_ += request + ": " + taken.error().message + "\n";
      process_soon();
    });
  }

 private:
  Result<> handle(const std::string& request) {
    std::string verb, number, url;
    std::istringstream(request) >> verb >> number >> url;
    const raft::NodeId id(number_or_zero(number));
    // The prefix makes the request unique, and tells this process that it has to respond.
    const auto tagged = SharedBytes::copy(run_ + std::to_string(++requests_) + " " + request);
    raft::RawNode& node = replica_->node();
    raft::StepResult proposed;
    if (verb == "get") {
      node.read_index(tagged);
    } else if (verb == "add") {
      proposed = node.propose(tagged);
    } else if (verb == "join") {
      TRUSS_TRY(peers_->add_peer(id, url));  // This keeps an invalid URL out of the log.
      proposed = node.propose_conf_change(
          raft::ConfChange{0, raft::ConfChangeType::kAddNode, id, SharedBytes::copy(url)});
    } else if (verb == "remove") {
      proposed =
          node.propose_conf_change(raft::ConfChange{0, raft::ConfChangeType::kRemoveNode, id, {}});
    } else {
      return fail(Code::kInvalidArgument, "unknown request; use add, get, join or remove");
    }
    if (!proposed) return Unexpected(raft::to_error(proposed.error()));
    return {};
  }

  void respond(ByteView tagged, std::uint64_t value) {
    if (!tagged.starts_with(run_)) return;
    responses_ +=
        std::string(tagged.substr(tagged.find(' ') + 1)) + ": " + std::to_string(value) + "\n";
  }

  // A removed node keeps its key with the value `-`, which overrides the command line.
  void update_peers() {
    for (const auto& [key, url] : state_.committed()) {
      if (!key.starts_with("peer/")) continue;
      const raft::NodeId id(number_or_zero(key.substr(5)));
      url == "-" ? peers_->remove_peer(id) : must(peers_->add_peer(id, url));
    }
  }

  void tick() {
    replica_->node().tick();
    process_soon();
    loop_->post_at(runtime_.clock().now() + std::chrono::milliseconds(50), [this] { tick(); });
  }

  // All inputs that are already queued share one sync of the log and one commit of the state.
  void process_soon() {
    if (!std::exchange(process_queued_, true)) loop_->post([this] { process(); });
  }

  void process() {
    process_queued_ = false;
    must(replica_->process(*this));
    state_.commit();
    std::cout << std::exchange(responses_, {}) << std::flush;
  }

  // Replica::process() calls the following methods.

  void apply(const raft::Entry& entry) override {
    bolt::Bucket bucket = state_.bucket();
    const std::uint64_t value = number_or_zero(must(bucket.get("value")).value_or("")) + 1;
    must(bucket.put("value", std::to_string(value)));
    must(bucket.put("applied", std::to_string(entry.index.value())));
    respond(entry.data.view(), value);
  }

  // A change has no index to store, so a restart can repeat it.
  void change_members(const raft::ConfChangeV2& change) override {
    for (const auto& one : change.changes) {
      const ByteView url =
          one.type == raft::ConfChangeType::kRemoveNode ? "-" : change.context.view();
      // The URLs of the initial members come from the command line.
      if (!url.empty())
        must(state_.bucket().put("peer/" + std::to_string(one.node_id.value()), url));
    }
    state_.commit();
    update_peers();
  }

  void read(ByteView context) override {
    state_.commit();
    respond(context, number_or_zero(state_.committed()["value"]));
  }

  SharedBytes snapshot() override {
    state_.commit();
    std::string text;
    for (const auto& [key, value] : state_.committed()) text += key + " " + value + "\n";
    return SharedBytes::copy(text);
  }

  Result<> restore(const raft::Snapshot& snapshot) override {
    state_.commit();
    bolt::Bucket bucket = state_.bucket();
    for (const auto& old : state_.committed()) must(bucket.remove(old.first));
    std::istringstream text{std::string(snapshot.data.view())};
    for (std::string key, value; text >> key >> value;) must(bucket.put(key, value));
    must(bucket.put("applied", std::to_string(snapshot.metadata.index.value())));
    state_.commit();
    update_peers();
    return {};
  }

  void send(std::vector<raft::Message> messages) override { peers_->send(std::move(messages)); }

  const std::string run_ = std::to_string(entropy64()) + "-";
  std::uint64_t requests_ = 0;
  std::string responses_;  // These wait for the commit.
  bool process_queued_ = false;

  // Each of these objects outlives those below it, which use it.
  PosixFileSystem files_;
  SystemProcess process_;
  SeededRandom random_{entropy64()};
  std::unique_ptr<Logger> log_ = make_json_logger(LogLevel::kInfo, {"stderr"});
  State state_;
  ThreadRuntime runtime_;
  std::unique_ptr<Executor> loop_ = runtime_.make_executor("raft");
  std::unique_ptr<replica::Replica> replica_;
  std::unique_ptr<peer::Endpoint> peers_;
};

Result<> run(std::vector<std::string> arguments) {
  Start how = Start::kRestart;
  if (std::erase(arguments, "--new") > 0) how = Start::kNew;
  if (std::erase(arguments, "--join") > 0) how = Start::kJoin;
  const std::uint64_t id = arguments.size() < 3 ? 0 : number_or_zero(arguments[0]);
  if (id == 0 || id > arguments.size() - 2) {
    return fail(Code::kInvalidArgument,
                "usage: example-durable-counter [--new|--join] ID DIRECTORY URL1 URL2 ...");
  }
  Counter counter;
  TRUSS_TRY(
      counter.start(raft::NodeId(id), arguments[1], {arguments.begin() + 2, arguments.end()}, how));
  for (std::string line; std::getline(std::cin, line);) counter.submit(line);
  return {};
}

int main(int argc, char** argv) {
  std::cin.tie(nullptr);  // Only the tasks use std::cout.
  const auto done = run({argv + 1, argv + argc});
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
