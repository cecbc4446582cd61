// Runs a raft cluster with a single voter. The application performs the work that ready() returns.
// A real application would also send the messages to its peers, and write the entries and hard
// state to disk.
#include <iostream>

#include "truss/raft/codec.h"
#include "truss/raft/raw_node.h"

using namespace truss::raft;

truss::Result<> work(RawNode& node, MemoryStorage& log) {
  while (node.has_ready()) {
    const Ready& ready = node.ready();
    if (ready.hard_state) log.set_hard_state(*ready.hard_state);
    log.append(ready.entries);
    for (const Entry& entry : ready.committed_entries) {
      if (entry.type == EntryType::kConfChange) {
        TRUSS_ASSIGN(const auto change, decode_conf_change(entry.data.view()));
        TRUSS_TRY(node.apply_conf_change(change));
      } else if (!entry.data.empty()) {
        std::cout << entry.data.view() << "\n";
      }
    }
    node.advance();
  }
  return {};
}

truss::Result<> run() {
  MemoryStorage log;
  truss::SeededRandom random(1);
  truss::NullLogger silent;
  Config config;
  config.id = NodeId(1);
  TRUSS_ASSIGN(const auto node, RawNode::create(config, log, random, silent));
  const Peer self{config.id, {}};
  TRUSS_TRY(node->bootstrap({&self, 1}));
  TRUSS_TRY(work(*node, log));
  node->campaign();
  TRUSS_TRY(work(*node, log));
  if (!node->propose(truss::SharedBytes::copy("hello")))
    return truss::fail(truss::Code::kUnavailable, "no leader");
  return work(*node, log);
}

int main() {
  const auto done = run();
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
