// A key-value store with its state in bolt, and with membership changes.
// docs/guides/replicated-service.md explains it. Prepare a node's directory once, and then serve
// it:
//   example-key-value create DIRECTORY ID URL1 URL2 ...   an initial member
//   example-key-value join DIRECTORY ID URL PEER_URL      a later member
//   example-key-value reset DIRECTORY                     the survivor of a lost quorum
//   example-key-value serve DIRECTORY
// Each line of the standard input is a request: `put KEY VALUE`, `get KEY`, `add ID URL`,
// `remove ID`, `lead ID` or `status`.
#include <cstdlib>
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include "key_value_state.h"
#include "truss/replica/node.h"

using namespace truss;
using replica::Node;

raft::NodeId parse_id(const std::string& text) {
  std::uint64_t id = 0;
  std::istringstream in(text);
  return raft::NodeId(in >> id && in.eof() ? id : 0);
}

std::string describe(const replica::NodeStatus& status) {
  std::string text = "leader " + std::to_string(status.leader.value()) + ", members";
  for (const replica::Member& member : status.members)
    text += " " + std::to_string(member.id.value()) + (member.learner ? " (learner)" : "");
  return text;
}

Result<std::string> handle(Node& node, KeyValueState& state, const std::string& line) {
  std::string verb, key, value;
  std::istringstream words(line);
  std::getline(words >> verb >> key >> std::ws, value);
  const raft::NodeId id = parse_id(key);
  const auto ok = [](const auto&...) { return std::string("ok"); };
  if (verb == "put" && !key.empty()) return node.propose(key + " " + value).transform(ok);
  if (verb == "get") {
    TRUSS_ASSIGN(auto found, node.read([&] { return state.get(key); }));
    return found;
  }
  if (verb == "add") return node.add_member({id, value}, std::chrono::minutes(1)).transform(ok);
  if (verb == "remove") return node.remove_member(id).transform(ok);
  if (verb == "lead" && id != raft::kNoNode) return node.transfer_leadership(id).transform(ok);
  if (verb == "status") return describe(node.status());
  return fail(Code::kInvalidArgument,
              "use put KEY VALUE, get KEY, add ID URL, remove ID, lead ID or status");
}

Result<> serve(replica::NodeOptions options) {
  KeyValueState state(options.dir + "/state.db");
  TRUSS_TRY(state.open());
  options.on_stop = [](const Error&) { std::_Exit(1); };  // The node has logged the reason.
  TRUSS_ASSIGN(const auto node, Node::open(std::move(options), state));
  for (std::string line; std::getline(std::cin, line);) {
    const Result<std::string> response = handle(*node, state, line);
    std::cout << (response ? *response : "error: " + response.error().message) << std::endl;
  }
  return {};
}

Result<> run(const std::vector<std::string>& words) {
  const std::string verb = words.size() < 2 ? "" : words[0];
  const replica::NodeOptions options{.dir = verb.empty() ? "" : words[1]};
  if (verb == "serve" && words.size() == 2) return serve(options);
  if (verb == "reset" && words.size() == 2) return Node::reset_members(options);
  if (verb == "join" && words.size() == 5)
    return Node::join(options, {parse_id(words[2]), words[3]}, words[4]);
  if (verb == "create" && words.size() > 3) {
    std::vector<replica::Member> members;
    for (std::size_t i = 3; i < words.size(); ++i)
      members.push_back({raft::NodeId(i - 2), words[i]});
    return Node::create(options, parse_id(words[2]), members);
  }
  return fail(
      Code::kInvalidArgument,
      "usage: example-key-value create DIRECTORY ID URL... | join DIRECTORY ID URL PEER_URL "
      "| reset DIRECTORY | serve DIRECTORY");
}

int main(int argc, char** argv) {
  const Result<> done = run({argv + 1, argv + argc});
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
