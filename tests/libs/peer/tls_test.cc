// Tests all kinds of peer traffic over TLS.
#include <algorithm>
#include <span>

#include "loopback.h"
#include "truss/net/self_signed.h"
#include "truss/peer/queries.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using namespace truss::peer;
using namespace truss::peer::testing;

namespace {

Options secure(const std::string& folder) {
  PosixFileSystem files;
  const auto own = net::self_signed_certificate(files, folder, {"127.0.0.1"}, 1).value();
  Options options;
  options.tls = net::always(
      net::TlsContext::load(
          files, {.ca_file = own.certificate, .cert_file = own.certificate, .key_file = own.key})
          .value());
  return options;
}

class Zeros final : public SnapshotSource {
 public:
  explicit Zeros(std::size_t size) : size_(size) {}
  std::uint64_t size_bytes() const override { return size_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= size_) return 0;
    into = into.first(std::min<std::uint64_t>(into.size(), size_ - offset));
    std::fill(into.begin(), into.end(), '\0');
    return into.size();
  }

 private:
  const std::size_t size_;
};

}  // namespace

TEST_CASE("messages, snapshots and queries work over TLS") {
  const test_support::TempDir dir;
  const Options options = secure(dir / "own");
  Station a(1, options);
  Station b(2, options);
  b.local.snap_dir = dir.path();
  a.knows(2, b.url);
  b.knows(1, a.url);
  a.start();
  b.start();
  const auto streams_up = [](const Station& s) {
    return s.transport.counters().streams_attached >= 2;
  };
  REQUIRE(eventually([&] { return streams_up(a) && streams_up(b); }));
  std::vector<raft::Message> messages;
  for (std::uint64_t i = 0; i < 100; ++i) {
    messages.push_back(message(raft::MessageType::kAppResp, 1, 2, i + 1));
  }
  a.transport.send(messages);
  REQUIRE(eventually([&] { return b.sink.size() == messages.size(); }));
  CHECK(b.sink.messages() == messages);

  raft::Message snapshot = message(raft::MessageType::kSnap, 1, 2);
  snapshot.snapshot.data = SharedBytes::copy("{}");
  snapshot.snapshot.metadata.index = raft::Index(7);
  snapshot.snapshot.metadata.term = raft::Term(1);
  snapshot.has_snapshot = true;
  a.transport.send_snapshot(snapshot, std::make_unique<Zeros>(5'000'000));
  REQUIRE(eventually([&] { return a.sink.delivered_snapshots == 1; }));
  CHECK(b.local.files.stat(dir / "0000000000000007.snap.db").value().size == 5'000'000);

  Queries queries(a.thread, a.runtime, options.tls);
  std::atomic<int> answer{0};
  queries.lease_renew(b.url, 1, std::chrono::seconds(5),
                      [&](const Result<std::int64_t>& ttl) { answer = ttl ? int(*ttl) : -1; });
  CHECK(eventually([&] { return answer == 60; }));
}
