// A replica::Node that tests/e2e/libraries controls.
//   node-service create DIR ID URL1 URL2 ...
//   node-service join DIR ID URL PEER_URL
//   node-service reset DIR LISTEN_ADDRESS [URL]
//   node-service memory|bolt DIR LISTEN_ADDRESS ELECTION_MS LOG_BYTES
// NODE_CA, NODE_CERT and NODE_KEY enable TLS. A request is `TAG TIMEOUT_MS VERB ARGUMENTS...`, and
// its response is `TAG ok TEXT`, `TAG unknown MESSAGE` or `TAG CODE MESSAGE`. Events have the tags
// `open`, `leader` and `stop`.
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <iostream>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "../../../examples/key_value_state.h"
#include "truss/replica/node.h"

using namespace truss;
using replica::Node;

namespace {

void respond(const std::string& tag, const Result<std::string>& result) {
  static std::mutex mutex;
  std::string line = tag + " ";
  if (result) {
    line += "ok " + *result;
  } else {
    line +=
        replica::is_outcome_unknown(result.error()) ? "unknown" : code_name(result.error().code);
    line += " " + result.error().message;
  }
  line += "\n";
  const std::lock_guard lock(mutex);
  if (::write(STDOUT_FILENO, line.data(), line.size()) < 0) std::abort();
}

/// Has the commands and results of KeyValueState.
struct MemoryState final : replica::StateMachine {
  Result<> apply(std::span<replica::Command> batch) override {
    for (replica::Command& command : batch) {
      const std::size_t space = command.data.find(' ');
      command.result = std::exchange(values[std::string(command.data.substr(0, space))],
                                     std::string(command.data.substr(space + 1)));
    }
    return {};
  }
  Result<replica::SnapshotWriter> snapshot() override {
    return [copy = values](const replica::Sink& sink) -> Result<> {
      for (const auto& [key, value] : copy) TRUSS_TRY(sink(key + " " + value + "\n"));
      return {};
    };
  }
  Result<> restore(const replica::Source& source, raft::Index) override {
    std::stringstream text;
    for (auto piece = source(); piece && !piece->empty(); piece = source()) text << *piece;
    values.clear();
    for (std::string key, value; text >> key >> value;) values[key] = value;
    return {};
  }

  std::map<std::string, std::string> values;
};

/// Stores each value as `INDEX:VALUE`, and returns `INDEX PREVIOUS`, so that a history shows the
/// order of its writes. The key `count` holds the number of commands, which reveals one that was
/// applied twice or not at all.
class State final : public replica::StateMachine {
 public:
  Result<> open(const std::string& kind, const std::string& dir) {
    if (kind == "memory") return {};
    inner_ = &bolt_.emplace(dir + ".db");
    return bolt_->open();
  }
  Result<std::string> get(const std::string& key) {
    if (bolt_) return bolt_->get(key);
    return memory_.values.contains(key) ? memory_.values[key] : "";
  }

  Result<> apply(std::span<replica::Command> batch) override {
    blocked.wait(true);
    std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
    if (failing) return fail(Code::kInternal, "as requested");
    std::vector<std::string> data;
    for (const replica::Command& command : batch) {
      data.emplace_back(command.data);
      data.back().insert(command.data.find(' ') + 1, std::to_string(command.index.value()) + ":");
    }
    TRUSS_ASSIGN(const std::string count, get("count"));
    data.push_back("count " + std::to_string(std::stoull("0" + count) + batch.size()));
    std::vector<replica::Command> stamped;
    for (const std::string& one : data) stamped.push_back({batch.back().index, one});
    TRUSS_TRY(inner_->apply(stamped));
    for (std::size_t i = 0; i < batch.size(); ++i)
      batch[i].result =
          std::to_string(batch[i].index.value()) + " " + stamped[i].result.substr(0, 64);
    return {};
  }
  Result<replica::SnapshotWriter> snapshot() override { return inner_->snapshot(); }
  Result<> restore(const replica::Source& source, raft::Index index) override {
    std::cerr << "restoring the state\n";
    return inner_->restore(source, index);
  }
  Result<raft::Index> durable_index() override { return inner_->durable_index(); }

  std::atomic<bool> blocked{false};
  std::atomic<bool> failing{false};
  std::atomic<int> delay_ms{0};

 private:
  MemoryState memory_;
  std::optional<KeyValueState> bolt_;
  replica::StateMachine* inner_ = &memory_;
};

/// Writes values to `keys` different keys with closed-loop clients. The response, `WRITTEN FAILED`,
/// comes when the last client has ended.
struct Load {
  ~Load() { respond(tag, std::to_string(written) + " " + std::to_string(failed)); }

  static void run(const std::shared_ptr<Load>& load) {
    const std::int64_t number = load->halted ? -1 : --load->left;
    if (number < 0) return;
    load->node.propose(
        load->prefix + std::to_string(number % load->keys) + " " + load->value,
        [load](const Result<std::string>& result) {
          ++(result ? load->written : load->failed);
          run(load);
        },
        load->timeout);
  }

  Node& node;
  const std::atomic<bool>& halted;
  const std::string tag;
  const Duration timeout;
  const std::string prefix;
  const std::int64_t keys;
  const std::string value;
  std::atomic<std::int64_t> left;
  std::atomic<std::int64_t> written{0};
  std::atomic<std::int64_t> failed{0};
};

std::string describe(const replica::NodeStatus& status) {
  std::ostringstream out;
  out << status.leader.value() << " " << status.term.value() << " " << status.applied.value();
  for (const replica::Member& member : status.members)
    out << " " << member.id.value() << (member.learner ? "L" : "");
  return out.str();
}

raft::NodeId id_of(const std::string& text) { return raft::NodeId(std::stoull(text)); }

void handle(Node& node, State& state, std::atomic<bool>& halted, const std::string& line) {
  std::istringstream words(line);
  std::string tag, verb, first, second;
  std::int64_t milliseconds = 0;
  words >> tag >> milliseconds >> verb >> first >> second;
  const Duration timeout = std::chrono::milliseconds(milliseconds);
  const auto done = [tag](const Result<>& result) {
    respond(tag, result.transform([] { return std::string(); }));
  };
  if (verb == "put") {
    node.propose(
        first + " " + second, [tag](const auto& result) { respond(tag, result); }, timeout);
  } else if (verb == "get") {
    node.read(
        [&state, tag, first](const Result<>& result) {
          respond(tag, result.and_then([&] { return state.get(first); })
                           .transform([](const auto& value) { return value.substr(0, 64); }));
        },
        timeout);
  } else if (verb == "add" || verb == "add-learner") {
    node.add_member({id_of(first), second, verb != "add"}, done, timeout);
  } else if (verb == "remove") {
    node.remove_member(id_of(first), done, timeout);
  } else if (verb == "transfer") {
    node.transfer_leadership(id_of(first), done, timeout);
  } else if (verb == "load") {  // PREFIX COUNT KEYS BYTES CLIENTS
    std::int64_t keys = 0, clients = 0;
    std::size_t bytes = 0;
    words >> keys >> bytes >> clients;
    halted = false;
    const auto load = std::make_shared<Load>(node, halted, tag, timeout, first, keys,
                                             std::string(bytes, 'v'), std::stoll(second));
    while (clients-- > 0) Load::run(load);
  } else {
    if (verb == "halt") halted = true;
    if (verb == "slow") state.delay_ms = std::stoi(first);
    if (verb == "fail") state.failing = true;
    if (verb == "block" || verb == "unblock") state.blocked = verb == "block";
    state.blocked.notify_all();
    respond(tag, describe(node.status()));
  }
}

Result<> serve(const std::vector<std::string>& words, replica::NodeOptions options) {
  const auto logger = make_json_logger(LogLevel::kInfo, {"stderr"});
  options.logger = logger.get();
  options.listen_address = words.at(2);
  options.election_timeout = std::chrono::milliseconds(std::stoll(words.at(3)));
  options.log_bytes = std::stoull(words.at(4));
  options.on_leader = [](raft::NodeId id) { respond("leader", std::to_string(id.value())); };
  options.on_stop = [](const Error& why) { respond("stop", Unexpected(why)); };
  State state;
  std::atomic<bool> halted{false};
  TRUSS_TRY(state.open(words[0], options.dir));
  TRUSS_ASSIGN(const auto node, Node::open(options, state));
  respond("open", std::string());
  for (std::string line; std::getline(std::cin, line);) handle(*node, state, halted, line);
  halted = true;
  return {};
}

Result<> run(const std::vector<std::string>& words) {
  replica::NodeOptions options{.dir = words.at(1)};
  if (const char* ca = std::getenv("NODE_CA"))
    options.tls = {
        .ca_file = ca, .cert_file = std::getenv("NODE_CERT"), .key_file = std::getenv("NODE_KEY")};
  if (words[0] == "reset") {
    options.listen_address = words.at(2);
    return Node::reset_members(options, words.size() > 3 ? words[3] : "");
  }
  if (words[0] == "join")
    return Node::join(options, {id_of(words.at(2)), words.at(3)}, words.at(4));
  if (words[0] != "create") return serve(words, options);
  std::vector<replica::Member> members;
  for (std::size_t i = 3; i < words.size(); ++i) members.push_back({raft::NodeId(i - 2), words[i]});
  return Node::create(options, id_of(words.at(2)), members);
}

}  // namespace

int main(int argc, char** argv) {
  std::cin.tie(nullptr);
  const Result<> done = run({argv + 1, argv + argc});
  if (!done) respond("open", Unexpected(done.error()));
  return done ? 0 : 1;
}
