// A job queue that several processes replicate. docs/guides/replicated-service.md explains it.
// Usage: example-job-queue [--new] ID DIRECTORY URL1 URL2 URL3
// Pass --new only at the first start of each process. Each line of the standard input is a
// request: `push JOB`, `pop` or `size`.
#include <cstdlib>
#include <deque>
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include "truss/replica/node.h"

using namespace truss;

struct JobQueue final : replica::StateMachine {
  Result<> apply(std::span<replica::Command> batch) override {
    for (replica::Command& command : batch) {
      if (command.data.starts_with("push ")) {
        jobs.emplace_back(command.data.substr(5));
        command.result = "queued";
      } else if (command.data == "pop" && !jobs.empty()) {
        command.result = std::move(jobs.front());
        jobs.pop_front();
      } else {
        command.result = command.data == "pop" ? "no job" : "use push JOB, pop or size";
      }
    }
    return {};
  }

  Result<replica::SnapshotWriter> snapshot() override {
    return [copy = jobs](const replica::Sink& sink) -> Result<> {
      for (const std::string& job : copy) TRUSS_TRY(sink(job + "\n"));
      return {};
    };
  }

  Result<> restore(const replica::Source& source, raft::Index) override {
    std::stringstream text;
    for (auto piece = source(); piece && !piece->empty(); piece = source()) text << *piece;
    jobs.clear();
    for (std::string job; std::getline(text, job);) jobs.push_back(job);
    return {};
  }

  std::deque<std::string> jobs;
};

Result<> serve(const std::string& dir) {
  JobQueue queue;
  TRUSS_ASSIGN(const auto node, replica::Node::open({.dir = dir}, queue));
  for (std::string line; std::getline(std::cin, line);) {
    const auto size = [&] { return std::to_string(queue.jobs.size()); };
    const Result<std::string> response = line == "size" ? node->read(size) : node->propose(line);
    std::cout << (response ? *response : "error: " + response.error().message) << std::endl;
  }
  return {};
}

int main(int argc, char** argv) {
  std::vector<std::string> arguments(argv + 1, argv + argc);
  const bool is_new = std::erase(arguments, "--new") > 0;
  if (arguments.size() < 2) {
    std::cerr << "usage: example-job-queue [--new] ID DIRECTORY URL1 URL2 URL3\n";
    return 1;
  }
  std::vector<replica::Member> members;
  for (std::size_t i = 2; i < arguments.size(); ++i)
    members.push_back({raft::NodeId(i - 1), arguments[i]});
  const raft::NodeId self(std::strtoull(arguments[0].c_str(), nullptr, 10));
  Result<> done = is_new ? replica::Node::create({.dir = arguments[1]}, self, members) : Result<>();
  if (done) done = serve(arguments[1]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
