// The interface of a Node in one process. tests/e2e/libraries has the clusters.
#include "truss/replica/node.h"

#include <doctest/doctest.h>

#include <atomic>
#include <future>

#include "node/calls.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/replica/replica.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/child_process.h"

namespace truss::replica {
namespace {

struct Length final : StateMachine {
  Result<> apply(std::span<Command> batch) override {
    blocked.wait(true);
    for (Command& command : batch) command.result = std::to_string(value += command.data.size());
    return {};
  }
  Result<SnapshotWriter> snapshot() override {
    return [this, text = std::to_string(value)](const Sink& sink) -> Result<> {
      ++snapshots;
      return unwritable ? fail(Code::kInternal, "not now") : sink(text);
    };
  }
  Result<> restore(const Source& source, raft::Index) override {
    TRUSS_ASSIGN(const ByteView text, source());
    value = std::stoull(std::string(text));
    return {};
  }

  std::uint64_t value = 0;
  std::atomic<bool> blocked{false};
  std::atomic<bool> unwritable{false};
  std::atomic<int> snapshots{0};
};

constexpr Duration kPatience = std::chrono::minutes(2);

struct SoleNode {
  SoleNode() {
    REQUIRE(Node::create(options, self.id, {self}));
    reopen();
  }
  void reopen() {
    node.reset();
    state.value = 0;
    node = Node::open(options, state).value();
  }

  test_support::TempDir dir;
  testing::MemoryLogger logger{LogLevel::kWarn};
  const Member self{raft::NodeId(1), "http://127.0.0.1:" + std::to_string(tool::free_port())};
  const NodeOptions options{.dir = dir / "node", .log_bytes = 64 << 10, .logger = &logger};
  Length state;
  std::unique_ptr<Node> node;
};

}  // namespace

TEST_CASE("the blocking calls of a node return results, and fail in a callback") {
  SoleNode one;
  CHECK(one.node->propose("abc", kPatience) == "3");
  CHECK(one.node->propose("", Duration::max()) == "3");
  CHECK(one.node->read([&] { return one.state.value; }, kPatience) == 3);
  CHECK(one.node->read([] {}, kPatience));
  CHECK_THROWS_AS((void)one.node->read([] { return std::string().at(1); }, kPatience),
                  std::out_of_range);
  CHECK(one.node->status().members == std::vector{one.self});
  std::promise<Code> nested;
  one.node->read([&](const Result<>&) { nested.set_value(one.node->propose("x").error().code); },
                 kPatience);
  CHECK(nested.get_future().get() == Code::kFailedPrecondition);
}

TEST_CASE("a node accepts the largest command, and rejects a larger one") {
  SoleNode one;
  const std::string command(kMaxCommandBytes, 'x');
  CHECK(one.node->propose(command + "x").error().code == Code::kInvalidArgument);
  CHECK(one.node->propose(command, kPatience) == std::to_string(kMaxCommandBytes));
  one.reopen();
  CHECK(one.state.value == kMaxCommandBytes);
}

TEST_CASE("a node rejects calls beyond its limit, and ends the waiting ones when it is destroyed") {
  SoleNode one;
  one.state.blocked = true;
  std::atomic<std::size_t> results{0};
  for (std::size_t i = 0; i < Calls::kMaxCalls; ++i)
    one.node->propose(
        "x", [&](const auto&) { ++results; }, kPatience);
  const Error rejected = one.node->propose("x").error();
  CHECK(rejected.code == Code::kResourceExhausted);
  CHECK(!is_outcome_unknown(rejected));
  one.state.blocked = false;
  one.state.blocked.notify_all();
  one.node.reset();
  CHECK(results == Calls::kMaxCalls);
}

TEST_CASE("a callback that always retries does not prevent the destruction of its node") {
  SoleNode one;
  Node& node = *one.node;
  std::atomic<Code> last{Code::kOk};
  const std::function<void()> retry = [&] {
    node.read([&](const Result<>& result) {
      if (!result) last = result.error().code;
      retry();
    });
  };
  retry();
  one.node.reset();
  CHECK(last == Code::kCanceled);
}

TEST_CASE("a node keeps its log while its snapshots fail") {
  SoleNode one;
  one.state.unwritable = true;
  std::uint64_t written = 0;
  for (; one.state.snapshots < 4; written += 10'000)
    REQUIRE(one.node->propose(std::string(10'000, 'x'), kPatience));
  one.reopen();
  CHECK(one.state.value == written);
  CHECK(one.logger.contains("failed to take a snapshot"));
}

TEST_CASE("bad input creates no directory") {
  test_support::TempDir dir;
  PosixFileSystem files;
  const NodeOptions options{.dir = dir / "node"};
  const raft::NodeId one(1), two(2);
  const std::string url = "http://127.0.0.1:1";
  for (const std::vector<Member>& members :
       std::vector<std::vector<Member>>{{},
                                        {{two, url}},
                                        {{one, "127.0.0.1:1"}},
                                        {{one, url, true}},
                                        {{one, "https://a:1"}},
                                        {{one, url}, {two, url}},
                                        {{one, url}, {one, url + "2"}},
                                        {{one, url}, {raft::kNoNode, url + "2"}}}) {
    CHECK(Node::create(options, one, members).error().code == Code::kInvalidArgument);
  }
  CHECK(!Node::create({.dir = options.dir, .election_timeout = Duration(1000)}, one, {{one, url}}));
  Length state;
  CHECK(Node::open(options, state).error().code == Code::kNotFound);
  CHECK(Node::reset_members(options).error().code == Code::kNotFound);
  CHECK(!exists(files, options.dir));
}

TEST_CASE("a directory is not opened twice, or by the other class") {
  SoleNode one;
  Length other;
  CHECK(Node::open(one.options, other).error().code == Code::kUnavailable);
  one.node.reset();
  PosixFileSystem files;
  SystemProcess process;
  SeededRandom random(1);
  Options options{.raft = {.id = one.self.id, .applied = {}}, .create_if_missing = true};
  CHECK(Replica::open(files, process, random, one.logger, one.options.dir, options).error().code ==
        Code::kFailedPrecondition);
  REQUIRE(Replica::open(files, process, random, one.logger, one.dir / "replica", options));
  CHECK(Node::open({.dir = one.dir / "replica"}, other).error().code == Code::kFailedPrecondition);
}

}  // namespace truss::replica
