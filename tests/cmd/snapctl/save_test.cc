// Transfers that break off, from a server that breaks them.
#include "truss/snaptool/save.h"

#include <doctest/doctest.h>

#include <atomic>
#include <sstream>
#include <vector>

#include "../../libs/tools/snaptool/small_db.h"
#include "snapctl.h"
#include "truss/common/coding.h"
#include "truss/common/log.h"
#include "truss/net/server.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using snaptool_test::contents;
using snaptool_test::write_file;

using truss::snaptool_test::posix;

namespace {

/// SnapshotResponse: what remains (2), the bytes (3).
SharedBytes piece(const std::string& image, std::size_t from, std::size_t end) {
  std::string out;
  PbWriter writer(out);
  writer.field_varint(2, image.size() - end);
  writer.field_bytes(3, ByteView(image).substr(from, end - from));
  return SharedBytes::copy(out);
}

/// RangeResponse: the header (1), with the revision (3).
SharedBytes range_response(std::uint64_t revision) {
  std::string header, out;
  PbWriter(header).field_varint(3, revision);
  PbWriter(out).field_bytes(1, header);
  return SharedBytes::copy(out);
}

/// Sends a snapshot in two halves; the first `breaks` times only one.
class Sender final : public net::StreamHandler {
 public:
  Sender(const std::string& image, bool breaks, net::ServerStream stream)
      : image_(image), breaks_(breaks), stream_(std::move(stream)) {}
  void on_message(SharedBytes) override {
    stream_.send(piece(image_, 0, image_.size() / 2));
    if (breaks_) return stream_.finish({Code::kUnavailable, "transport is closing"});
    stream_.send(piece(image_, image_.size() / 2, image_.size()));
    stream_.finish({Code::kOk, ""});
  }

 private:
  const std::string& image_;
  const bool breaks_;
  net::ServerStream stream_;
};

struct Breaker {
  explicit Breaker(int times) : breaks(times) {
    server.add_unary(
        "/etcdserverpb.Maintenance/Status",
        [](net::CallContext, SharedBytes, net::UnaryReply reply) { reply.finish(SharedBytes()); });
    server.add_unary("/etcdserverpb.KV/Range",
                     [this](net::CallContext, SharedBytes, net::UnaryReply reply) {
                       reply.finish(range_response(revision));
                     });
    server.add_stream("/etcdserverpb.Maintenance/Snapshot",
                      [this](net::CallContext, net::ServerStream stream) {
                        return std::make_shared<Sender>(image, breaks-- > 0, std::move(stream));
                      });
    const auto bound = server.listen({"127.0.0.1:0"});
    REQUIRE(bound);
    address = *bound;
    server.start();
  }
  ~Breaker() { server.stop(); }

  const std::string image = contents(test_support::artefact_dir() + "/snapshot.db");
  std::atomic<int> breaks;
  std::atomic<std::uint64_t> revision = 271;  ///< of the cluster; the image has 271
  SystemClock clock;
  NullLogger logger;
  std::string address;
  net::Server server{{}, clock, logger};
};

snaptool::SaveOptions options_for(const std::string& address, const std::string& path,
                                  std::vector<std::uint64_t>& left) {
  snaptool::SaveOptions out;
  out.from.address = address;
  out.path = path;
  out.retries = 2;
  out.before_retry = [&left](const Error&, std::uint64_t n) { left.push_back(n); };
  return out;
}

}  // namespace

TEST_CASE("a transfer that breaks off starts over by itself") {
  Breaker member(2);
  const test_support::TempDir dir;
  std::vector<std::uint64_t> left;
  const auto saved =
      snaptool::save(posix, member.clock, options_for(member.address, dir / "s", left));
  REQUIRE_MESSAGE(saved, saved.error().message);
  CHECK(saved->broken == 2);
  CHECK(saved->from == member.address);
  CHECK(left == std::vector<std::uint64_t>{1, 0});
  CHECK(contents(dir / "s") == member.image);
  CHECK_FALSE(exists(posix, dir / "s.part"));
}

TEST_CASE("one that never ends leaves the older file, and no part") {
  Breaker member(3);
  const test_support::TempDir dir;
  write_file(dir / "s", "older");
  std::vector<std::uint64_t> left;
  const auto saved =
      snaptool::save(posix, member.clock, options_for(member.address, dir / "s", left));
  REQUIRE_FALSE(saved);
  CHECK(saved.error().code == Code::kUnavailable);
  CHECK(left == std::vector<std::uint64_t>{1, 0});
  CHECK(contents(dir / "s") == "older");
  CHECK_FALSE(exists(posix, dir / "s.part"));
}

TEST_CASE("a second save to one file is refused, and the first keeps its bytes") {
  Breaker member(0);
  const test_support::TempDir dir;
  std::vector<std::uint64_t> left;
  const auto options = options_for(member.address, dir / "s", left);
  int refused = 0;
  const auto save_too = [&](std::uint64_t, std::uint64_t) {
    const auto second = snaptool::save(posix, member.clock, options);
    REQUIRE_FALSE(second);
    refused += second.error().code == Code::kFailedPrecondition ? 1 : 0;
  };
  REQUIRE(snaptool::save(posix, member.clock, options, save_too));
  CHECK(refused > 0);
  CHECK(contents(dir / "s") == member.image);
}

TEST_CASE("of several end points the first that answers is asked") {
  Breaker member(0);
  const test_support::TempDir dir;
  std::vector<std::uint64_t> left;
  const auto saved = snaptool::save(
      posix, member.clock,
      options_for("127.0.0.1:1,http://127.0.0.1:2,http://" + member.address, dir / "s", left));
  REQUIRE_MESSAGE(saved, saved.error().message);
  CHECK(saved->from == "http://" + member.address);
  const auto none = snaptool::save(posix, member.clock,
                                   options_for("127.0.0.1:1,http://127.0.0.1:2", dir / "n", left));
  REQUIRE_FALSE(none);
  CHECK(none.error().message.find("127.0.0.1:1") != std::string::npos);
  CHECK(none.error().message.find("; dial tcp 127.0.0.1:2") != std::string::npos);
  CHECK(left.empty());
  CHECK_FALSE(exists(posix, dir / "n"));
}

TEST_CASE("a snapshot that is older than a linearizable read is not saved") {
  Breaker member(0);
  const test_support::TempDir dir;
  std::vector<std::uint64_t> left;
  auto options = options_for(member.address, dir / "s", left);
  options.from.quorum_key = "";
  member.revision = 272;
  const auto stale = snaptool::save(posix, member.clock, options);
  REQUIRE_FALSE(stale);
  CHECK(stale.error().message.find("--consistency s") != std::string::npos);
  CHECK(posix.list(dir.path())->empty());
  member.revision = 271;
  CHECK(snaptool::save(posix, member.clock, options));
}

TEST_CASE("a stream that is older than a linearizable read fails, and gets no trailer") {
  Breaker member(0);
  const test_support::TempDir dir;
  std::vector<std::uint64_t> left;
  auto options = options_for(member.address, "-", left);
  options.from.quorum_key = "";
  options.scratch_file = [&] { return posix.open(dir / "copy", {.write = true, .create = true}); };
  for (const bool through_scratch : {false, true}) {
    options.drop_free_pages = through_scratch;
    for (const std::uint64_t revision : {1, 2, 270, 271, 272}) {
      CAPTURE(revision);
      member.revision = revision;
      std::string out;
      const auto saved = snaptool::save_to_stream(posix, member.clock, options, [&](ByteView part) {
        out += part;
        return Result<>();
      });
      CHECK(saved.has_value() == (revision <= 271));
      CHECK((out.size() == member.image.size()) == (revision <= 271));
    }
  }
}

TEST_CASE("snapctl lets a second pass before it asks again") {
  Breaker member(2);
  const test_support::TempDir dir;
  std::ostringstream out, err;
  tool::Console console{out, err};
  snaptool_test::Snapctl snapctl(posix);
  const int code =
      tool::run_tool(snapctl.root(), {"save", dir / "s", "--endpoints", member.address}, console);
  CHECK_MESSAGE(code == 0, err.str());
  CHECK(snapctl.waits == std::vector<Duration>(2, std::chrono::seconds(1)));
}
