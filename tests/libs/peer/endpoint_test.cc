// The transport as an application uses it: without an etcd member, and with calls from callbacks.
#include "truss/peer/endpoint.h"

#include "../rpc/net/tls_support.h"
#include "loopback.h"
#include "truss/common/file_writes.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/child_process.h"

using namespace truss;
using namespace truss::peer;
using namespace truss::peer::testing;

namespace {

struct EndpointNode {
  explicit EndpointNode(std::uint64_t id, const std::optional<net::TlsOptions>& tls = {})
      : options{.id = raft::NodeId(id),
                .url = (tls ? "https://127.0.0.1:" : "http://127.0.0.1:") +
                       std::to_string(tool::free_port()),
                .tls = tls} {}

  EndpointOptions options;
  PosixFileSystem files;
  truss::testing::MemoryLogger logger{LogLevel::kWarn};
  SeededRandom random{1};
  raft::MemoryStorage storage;
  std::unique_ptr<raft::RawNode> node =
      raft::RawNode::create({.id = options.id, .applied = {}}, storage, random, logger).value();
  ThreadRuntime runtime;
  std::unique_ptr<Executor> loop = runtime.make_executor("raft");
  std::unique_ptr<Endpoint> endpoint = Endpoint::open(files, runtime, logger, options).value();
};

raft::Message snapshot_without_database() {
  raft::Message m = message(raft::MessageType::kSnap, 1, 2);
  m.has_snapshot = true;
  m.snapshot = {SharedBytes::copy(std::string(1 << 20, 's')),
                {{.voters = {m.from, m.to}}, raft::Index(7), m.term}};
  return m;
}

struct CallingSink final : TransportSink {
  void receive(raft::Message) override { call(); }
  void report_unreachable(raft::NodeId) override { call(); }
  void report_snapshot(raft::NodeId, bool) override {}
  void removed() override {}
  std::function<void()> call;
};

}  // namespace

TEST_CASE("an endpoint receives a snapshot, and its callback may destroy it") {
  test_support::TempDir dir;
  std::optional<net::TlsOptions> tls;
  SUBCASE("plain text") {}
  SUBCASE("TLS") {
    PosixFileSystem files;
    const net::testing::Identity own("IP:127.0.0.1");
    tls = {.ca_file = dir / "cert", .cert_file = dir / "cert", .key_file = dir / "key"};
    REQUIRE(replace_file(files, tls->cert_file, own.certificate_pem()));
    REQUIRE(replace_file(files, tls->key_file, own.key_pem()));
  }
  const raft::Message sent = snapshot_without_database();
  std::atomic<bool> received{false};
  EndpointNode a(1, tls);
  EndpointNode b(2, tls);
  const auto on_input = [&] {
    if (!b.node->has_ready()) return;
    b.endpoint.reset();
    received = b.node->ready().snapshot == sent.snapshot;
  };
  REQUIRE(b.endpoint->start(*b.loop, *b.node, on_input));
  REQUIRE(a.endpoint->start(*a.loop, *a.node, [] {}));
  REQUIRE(a.endpoint->add_peer(b.options.id, b.options.url));
  a.endpoint->send({sent});
  CHECK(eventually([&] { return received.load(); }));
}

TEST_CASE("an endpoint uses renewed certificates, and outlasts unusable ones") {
  test_support::TempDir dir;
  PosixFileSystem files;
  const net::TlsOptions tls{
      .ca_file = dir / "cert", .cert_file = dir / "cert", .key_file = dir / "key"};
  const auto issue = [&] {
    const net::testing::Identity own("IP:127.0.0.1");
    REQUIRE(replace_file(files, tls.cert_file, own.certificate_pem()));
    REQUIRE(replace_file(files, tls.key_file, own.key_pem()));
  };
  std::atomic<bool> received{false};
  issue();
  EndpointNode a(1, tls);
  bool broken = false;
  SUBCASE("renewed") { issue(); }
  SUBCASE("unusable") { broken = true; }
  EndpointNode b(2, tls);
  if (broken) REQUIRE(replace_file(files, tls.key_file, "half a key"));
  REQUIRE(b.endpoint->start(*b.loop, *b.node, [&] { received = b.node->has_ready(); }));
  REQUIRE(a.endpoint->start(*a.loop, *a.node, [] {}));
  REQUIRE(a.endpoint->add_peer(b.options.id, b.options.url));
  a.endpoint->send({snapshot_without_database()});
  CHECK(eventually([&] { return received.load(); }));
  CHECK(a.logger.contains("failed to reload TLS files") == broken);
}

TEST_CASE("an endpoint logs at a bounded rate that it lacks a peer's URL") {
  EndpointNode a(1);
  for (int i = 0; i < 1000; ++i) a.endpoint->send({message(raft::MessageType::kSnap, 1, 2)});
  CHECK(a.logger.contains("call add_peer()"));
  CHECK(a.logger.lines().size() < 50);
}

TEST_CASE("an endpoint logs the messages that its node cannot use") {
  EndpointNode a(1);
  EndpointNode b(2);
  REQUIRE(b.node->bootstrap(std::vector{raft::Peer{b.options.id, {}}}));
  REQUIRE(b.endpoint->start(*b.loop, *b.node, [] {}));
  REQUIRE(a.endpoint->start(*a.loop, *a.node, [] {}));
  REQUIRE(a.endpoint->add_peer(b.options.id, b.options.url));
  raft::Message append = message(raft::MessageType::kApp, 1, 2);
  append.index = raft::Index(1);
  append.term = append.log_term = raft::Term(2);
  a.endpoint->send({append, message(raft::MessageType::kVoteResp, 1, 2)});
  for (const char* text : {"an unknown node", "contradicts a committed entry", "raft rejected"})
    CHECK_MESSAGE(eventually([&] { return b.logger.contains(text); }), b.logger.text());
}

TEST_CASE("an endpoint rejects what cannot work") {
  EndpointNode a(1);
  const auto rejects = [&](const EndpointOptions& options) {
    const auto opened = Endpoint::open(a.files, a.runtime, a.logger, options);
    return !opened && opened.error().code == Code::kInvalidArgument;
  };
  const std::string https = "https" + a.options.url.substr(4);
  for (const std::string& url : std::vector<std::string>{https, "unixs://socket:1", ""}) {
    CHECK(rejects({.id = a.options.id, .url = url}));
    CHECK_FALSE(a.endpoint->add_peer(raft::NodeId(2), url));
  }
  CHECK(rejects({.url = a.options.url}));
  CHECK(rejects({.id = a.options.id, .url = a.options.url, .tls = net::TlsOptions()}));
  CHECK(rejects({.id = a.options.id, .url = https, .tls = net::TlsOptions()}));
  CHECK_FALSE(a.endpoint->start(*a.loop, *a.node, nullptr));
  CHECK(a.endpoint->start(*a.loop, *a.node, [] {}));
  CHECK_FALSE(a.endpoint->start(*a.loop, *a.node, [] {}));
}

TEST_CASE("a member that needs a database rejects a snapshot without one") {
  test_support::TempDir dir;
  Station a(1);
  Station b(2);
  b.local.snap_dir = dir.path();
  a.knows(2, b.url);
  a.start();
  b.start();
  a.transport.send_snapshot(snapshot_without_database(), nullptr);
  CHECK(eventually([&] { return a.sink.failed_snapshots == 1; }));
  CHECK(b.sink.size() == 0);
}

TEST_CASE("a callback may remove a peer and stop the transport") {
  std::atomic<bool> returned{false};
  CallingSink sink;
  Station a(1);
  Station b(2);
  sink.call = [&] {
    a.transport.remove_peer(raft::NodeId(2));
    a.transport.stop();
    returned = true;
  };
  a.knows(2, b.url);
  b.knows(1, a.url);
  b.start();
  a.transport.start(sink);
  a.server->start();
  REQUIRE(eventually([&] { return b.transport.counters().streams_attached >= 2; }));
  SUBCASE("while it sends") { a.transport.send({message(raft::MessageType::kSnap, 1, 2)}); }
  SUBCASE("while it receives") { b.transport.send({message(raft::MessageType::kVote, 2, 1)}); }
  CHECK(eventually([&] { return returned.load(); }));
}
