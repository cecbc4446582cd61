// Snapshots from one transport to another.
#include <future>
#include <span>

#include "http_support.h"
#include "loopback.h"
#include "relay.h"
#include "truss/peer/snapshot_chunks.h"
#include "truss/peer/snapshot_envelope.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using namespace truss::peer;
using namespace truss::peer::testing;

namespace {

/// `size` bytes that tell their place; maybe an error instead of the end.
class Bytes final : public SnapshotSource {
 public:
  Bytes(std::size_t size, bool breaks, std::atomic<int>* alive)
      : size_(size), breaks_(breaks), alive_(alive) {
    ++*alive_;
  }
  ~Bytes() override { --*alive_; }
  std::uint64_t size_bytes() const override { return size_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset > 0 && held != nullptr) eventually([this] { return !*held; });
    into = into.first(std::min<std::uint64_t>(into.size(), size_ - offset));
    if (breaks_ && offset + into.size() == size_) return fail(Code::kDataLoss, "the disk is gone");
    std::uint64_t left = size_ - offset;
    for (char& c : into) c = static_cast<char>((left--) * 31 >> 3);
    return into.size();
  }
  static std::string all(std::size_t size) {
    std::atomic<int> alive{0};
    std::string out(size, '\0');
    out.resize(Bytes(size, false, &alive).read_at(0, out).value());
    return out;
  }

  const std::atomic<bool>* held = nullptr;  ///< While it is true, only the first piece can be read.

 private:
  const std::size_t size_;
  const bool breaks_;
  std::atomic<int>* const alive_;
};

raft::Message snapshot(std::uint64_t index) {
  raft::Message m = message(raft::MessageType::kSnap, 1, 2);
  m.snapshot.data = SharedBytes::copy("{}");
  m.snapshot.metadata.index = raft::Index(index);
  m.snapshot.metadata.term = raft::Term(1);
  m.snapshot.metadata.conf_state.voters = {raft::NodeId(1), raft::NodeId(2)};
  m.has_snapshot = true;
  return m;
}

struct Receiver {
  explicit Receiver(Options options = {}) : a(1, options), b(2, options) {
    b.local.snap_dir = dir.path();
    a.knows(2, b.url);
    a.start();
    b.start();
  }
  std::vector<std::string> files() { return b.local.files.list(dir.path()).value(); }

  test_support::TempDir dir;
  Station a;
  Station b;
};

}  // namespace

TEST_CASE(
    "a snapshot arrives whole, is on disk before raft hears of it, and its source goes first") {
  Receiver r;
  std::atomic<int> sources{0};
  const std::size_t size = 20'000'001;
  r.a.transport.send_snapshot(snapshot(0x1234), std::make_unique<Bytes>(size, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
  CHECK(sources == 0);
  REQUIRE(r.b.sink.size() == 1);
  CHECK(r.b.sink.messages()[0] == snapshot(0x1234));
  CHECK(r.files() == std::vector<std::string>{"0000000000001234.snap.db"});
  const std::string path = r.dir.path() + "/0000000000001234.snap.db";
  CHECK(read_file(r.b.local.files, path).value() == Bytes::all(size));
  CHECK(r.a.sink.failed_snapshots == 0);
}

TEST_CASE("a receiver that hangs after the last byte does not pin the sender's database") {
  Receiver r;
  std::atomic<int> sources{0};
  r.b.local.hangs = true;
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(300'000, false, &sources));
  CHECK(eventually([&] { return sources == 0; }));
  CHECK(r.a.sink.delivered_snapshots + r.a.sink.failed_snapshots == 0);
  r.b.local.hangs = false;
  CHECK(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
}

TEST_CASE("a database goes out on a thread of its own: messages pass while that one is stuck") {
  Receiver r;
  std::atomic<int> sources{0};
  std::promise<void> stuck;
  r.a.bulk.post([until = stuck.get_future().share()] { until.wait(); });
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(300'000, false, &sources));
  std::vector<raft::Message> one;
  one.push_back(message(raft::MessageType::kHeartbeat, 1, 2));
  r.a.transport.send(std::move(one));
  REQUIRE(eventually([&] { return r.b.sink.size() == 1; }));
  CHECK(r.b.sink.messages()[0].type == raft::MessageType::kHeartbeat);
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  CHECK(r.a.sink.delivered_snapshots == 0);
  stuck.set_value();
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
  CHECK(r.b.sink.size() == 2);
}

TEST_CASE("a snapshot under a rate cap arrives whole") {
  Options options;
  options.snapshot_bytes_per_second = 8u << 20;
  Receiver r(options);
  std::atomic<int> sources{0};
  r.a.transport.send_snapshot(snapshot(7), std::make_unique<Bytes>(2'000'000, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
  CHECK(read_file(r.b.local.files, r.dir.path() + "/0000000000000007.snap.db").value() ==
        Bytes::all(2'000'000));
}

TEST_CASE("half a snapshot leaves nothing behind for long, and may be sent again") {
  Options options;
  options.snapshot_keep = std::chrono::milliseconds(100);
  Receiver r(options);
  std::atomic<int> sources{0};
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(3'000'000, true, &sources));
  REQUIRE(eventually([&] { return r.a.sink.failed_snapshots == 1; }));
  CHECK(sources == 0);
  CHECK(r.b.sink.size() == 0);
  CHECK(eventually([&] { return r.files().empty(); }));
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(3'000'000, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
  CHECK(r.b.sink.size() == 1);
}

TEST_CASE("a snapshot whose connection breaks three times goes on from there") {
  const std::size_t size = 20'000'001;
  Options options;
  // The last byte may be sent before the third break, and the source is kept for a sixth of this.
  options.snapshot_stall_timeout = std::chrono::minutes(6);
  Receiver r(options);
  INFO(r.a.logger.text());
  Relay relay(r.b.url, 5'000'000, 3);
  r.a.transport.update_peer(raft::NodeId(2), {relay.url});
  std::atomic<int> sources{0};
  r.a.transport.send_snapshot(snapshot(7), std::make_unique<Bytes>(size, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots + r.a.sink.failed_snapshots > 0; }));
  REQUIRE(r.a.sink.delivered_snapshots == 1);
  CHECK(relay.broken == 3);
  CHECK(relay.carried < size + 3 * (1u << 20));
  CHECK(r.b.sink.size() == 1);
  CHECK(r.files() == std::vector<std::string>{"0000000000000007.snap.db"});
  CHECK(read_file(r.b.local.files, r.dir.path() + "/0000000000000007.snap.db").value() ==
        Bytes::all(size));
  CHECK(r.a.sink.failed_snapshots == 0);
}

TEST_CASE("a receiver that starts anew gets the whole, and breaks far apart aren't one long one") {
  Options options;
  options.snapshot_patience = std::chrono::seconds(20);
  const std::size_t size = 2'000'001;
  test_support::TempDir dir;
  const auto receiver = [&dir] {
    auto station = std::make_unique<Station>(2);
    station->local.snap_dir = dir.path();
    station->start();
    return station;
  };
  auto before = receiver();
  const auto after = receiver();
  const auto files = [&] { return after->local.files.list(dir.path()).value(); };
  Relay relay(after->url, 1'500'000, 1);
  std::atomic<int> sources{0};
  std::atomic<bool> held{true};
  Station a(1, options);
  a.knows(2, before->url);
  a.start();
  auto source = std::make_unique<Bytes>(size, false, &sources);
  source->held = &held;
  a.transport.send_snapshot(snapshot(7), std::move(source));
  REQUIRE(eventually([&] { return !files().empty(); }));
  a.transport.update_peer(raft::NodeId(2), {relay.url});
  before.reset();
  REQUIRE(eventually([&] { return after->logger.contains("receiving database snapshot"); }));
  a.runtime.advance_clock(options.snapshot_patience);
  held = false;
  REQUIRE(eventually([&] { return a.sink.delivered_snapshots + a.sink.failed_snapshots == 1; }));
  CHECK(a.sink.delivered_snapshots == 1);
  CHECK(relay.broken == 1);
  CHECK(files() == std::vector<std::string>{"0000000000000007.snap.db"});
  CHECK(read_file(after->local.files, dir.path() + "/0000000000000007.snap.db").value() ==
        Bytes::all(size));
}

TEST_CASE("a receiver that is gone for good is given up after a while, and a new one at once") {
  Options options;
  options.snapshot_patience = std::chrono::milliseconds(300);
  auto r = std::make_unique<Receiver>(options);
  auto relay = std::make_unique<Relay>(r->b.url, 1'000'000, 1'000'000);
  r->a.transport.update_peer(raft::NodeId(2), {relay->url});
  std::atomic<int> sources{0};
  r->a.transport.send_snapshot(snapshot(7), std::make_unique<Bytes>(90'000'000, false, &sources));
  REQUIRE(eventually([&] { return relay->broken >= 2; }));
  relay.reset();
  REQUIRE(eventually([&] { return r->a.sink.failed_snapshots == 1; }));
  CHECK(sources == 0);
  r->a.transport.send_snapshot(snapshot(8), std::make_unique<Bytes>(10, false, &sources));
  REQUIRE(eventually([&] { return r->a.sink.failed_snapshots == 2; }));
}

TEST_CASE("a later term's snapshot ends the one that is on its way") {
  Options options;
  options.snapshot_bytes_per_second = 1u << 20;
  Receiver r(options);
  std::atomic<int> sources{0};
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(90'000'000, false, &sources));
  raft::Message later = snapshot(6);
  later.term = raft::Term(2);
  r.a.transport.send_snapshot(later, std::make_unique<Bytes>(10, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.failed_snapshots == 2; }));
  CHECK(sources == 0);
  r.a.transport.send_snapshot(later, std::make_unique<Bytes>(10, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.delivered_snapshots == 1; }));
  CHECK(r.files() == std::vector<std::string>{"0000000000000006.snap.db"});
}

TEST_CASE("a peer that knows no chunks gets the whole by one POST, as etcd sends it") {
  Station a(1);
  ThreadRuntime runtime;
  net::Server peer({}, runtime.clock(), a.logger);
  std::mutex mutex;
  std::string body;
  peer.add_http({.path = "/", .handler = [](const net::HttpRequest&, net::HttpReply reply) {
                   reply.send(404, {}, "404 page not found\n");
                 }});
  peer.add_http({.path = "/raft/snapshot",
                 .handler = [&](const net::HttpRequest& request, net::HttpReply reply) {
                   const std::lock_guard lock(mutex);
                   body = request.body;
                   reply.send(204, {}, {});
                 }});
  a.knows(2, "http://" + peer.listen({"127.0.0.1:0", net::Protocols::kHttpOnly}).value());
  peer.start();
  a.start();
  std::atomic<int> sources{0};
  a.transport.send_snapshot(snapshot(7), std::make_unique<Bytes>(1'000'001, false, &sources));
  REQUIRE(eventually([&] { return a.sink.delivered_snapshots == 1; }));
  std::string whole;
  write_snapshot_envelope(snapshot(7), raft::MessageForm::k34, whole);
  const std::lock_guard lock(mutex);
  CHECK(body == whole + Bytes::all(1'000'001));
  peer.stop();
}

TEST_CASE("the question what is there, and who may not ask it") {
  Receiver r;
  Browser browser(r.b);
  const std::string path = "/raft/snapshot/chunks";
  CHECK(browser.said("GET", path + "?image=ab", passing()) == "200 0");
  CHECK(browser.said("GET", path + "?image=x", passing()) ==
        "400 invalid snapshot image ID or sender ID\n");
  CHECK(browser.said("GET", path + "?image=ab") == "412 incompatible version\n");
  CHECK(browser.said("PUT", path, passing()) == "405 Method Not Allowed\n");
  CHECK(browser.said("POST", path, passing()) == "400 unexpected EOF\n");
}

TEST_CASE(
    "a chunk with a wrong digest is asked for again, and nothing is in place before it came") {
  Receiver r;
  Browser browser(r.b);
  const std::string path = "/raft/snapshot/chunks";
  const auto post = [&](std::uint64_t offset, const std::vector<std::string>& chunks) {
    std::string body;
    write_snapshot_head({0xab, 200, offset, snapshot(7)}, raft::MessageForm::k34, body);
    for (const std::string& chunk : chunks) {
      char prefix[kChunkPrefixBytes];
      write_chunk_prefix(std::string(100, 'x'), prefix);
      body.append(prefix, sizeof prefix).append(chunk);
    }
    return browser.said("POST", path, passing(), std::move(body));
  };
  const std::string right(100, 'x');
  CHECK(post(0, {right, std::string(100, 'y')}) == "409 checksum mismatch in a snapshot chunk\n");
  CHECK(r.files() == std::vector<std::string>{"tmp1"});
  CHECK(r.b.sink.size() == 0);
  CHECK(post(100, {right}) == "204 ");
  CHECK(r.files() == std::vector<std::string>{"0000000000000007.snap.db"});
  CHECK(r.b.sink.size() == 1);
}

TEST_CASE(
    "a database that doesn't fit is refused, and the next at once, until a while has passed") {
  Receiver r;
  r.b.runtime.pause_clock();
  r.b.local.fits = false;
  std::atomic<int> sources{0};
  const auto send = [&] {
    const int before = r.a.sink.failed_snapshots + r.a.sink.delivered_snapshots;
    r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(3'000'000, false, &sources));
    REQUIRE(eventually(
        [&] { return r.a.sink.failed_snapshots + r.a.sink.delivered_snapshots == before + 1; }));
  };
  send();
  CHECK(r.a.sink.failed_snapshots == 1);
  CHECK(r.b.local.checked == 1);
  r.b.local.fits = true;
  send();
  CHECK(r.a.sink.failed_snapshots == 2);
  CHECK(r.b.local.checked == 1);  // turned away before
  CHECK(r.b.sink.size() == 0);
  CHECK(eventually([&] { return r.files().empty(); }));
  r.b.runtime.advance_clock(std::chrono::seconds(1));
  send();
  CHECK(r.a.sink.delivered_snapshots == 1);
  CHECK(r.b.sink.size() == 1);
}

TEST_CASE("a receiver whose disk fails says so") {
  Receiver r;
  r.b.local.snap_dir = r.dir.path() + "/absent";
  std::atomic<int> sources{0};
  r.a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(3'000'000, false, &sources));
  REQUIRE(eventually([&] { return r.a.sink.failed_snapshots == 1; }));
  CHECK(r.b.sink.size() == 0);
}

TEST_CASE(
    "a snapshot to nobody, a second one at a time, and one at the stop are reported as failed") {
  Options options;
  options.snapshot_bytes_per_second = 1u << 20;
  options.snapshot_keep = std::chrono::milliseconds(100);
  auto r = std::make_unique<Receiver>(options);
  std::atomic<int> sources{0};
  raft::Message stray = snapshot(5);
  stray.to = raft::NodeId(99);
  r->a.transport.send_snapshot(stray, std::make_unique<Bytes>(10, false, &sources));
  REQUIRE(eventually([&] { return r->a.sink.failed_snapshots == 1; }));
  r->a.transport.send_snapshot(snapshot(5), std::make_unique<Bytes>(90'000'000, false, &sources));
  r->a.transport.send_snapshot(snapshot(6), std::make_unique<Bytes>(90'000'000, false, &sources));
  REQUIRE(eventually([&] { return r->a.sink.failed_snapshots == 2; }));
  r->a.transport.remove_peer(raft::NodeId(2));
  REQUIRE(eventually([&] { return r->a.sink.failed_snapshots == 3; }));
  CHECK(sources == 0);
  CHECK(eventually([&] { return r->files().empty(); }));
}
