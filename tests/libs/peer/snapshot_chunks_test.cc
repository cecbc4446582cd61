// Tests chunked snapshot transfers on a simulated disk, with connections that break at any point.
#include "truss/peer/snapshot_chunks.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "truss/common/testing/sim_file_system.h"
#include "truss/peer/snapshot_inbox.h"

using namespace truss;
using namespace truss::peer;

namespace {

using Names = std::vector<std::string>;
using Turn = SnapshotInbox::Turn;

struct HandClock final : Clock {
  MonoTime now() const override { return time; }
  WallTime wall() const override { return {}; }
  MonoTime time{std::chrono::hours(1)};
};

/// A sender's image. It produces the request body from any offset, in chunks of 100 bytes.
struct Image {
  std::uint64_t name = 1;
  std::uint64_t term = 1;
  std::uint64_t index = 5;
  std::string bytes = std::string(950, 'x');

  SnapshotHead head(std::uint64_t offset = 0) const {
    SnapshotHead head{name, bytes.size(), offset, {}};
    head.message.type = raft::MessageType::kSnap;
    head.message.from = raft::NodeId(9);
    head.message.term = raft::Term(term);
    head.message.snapshot.metadata.index = raft::Index(index);
    head.message.has_snapshot = true;
    return head;
  }
  std::string body(std::uint64_t offset) const {
    std::string out;
    write_snapshot_head(head(offset), raft::MessageForm::k36, out);
    for (; offset < bytes.size(); offset += 100) {
      const std::string chunk = bytes.substr(offset, 100);
      char prefix[kChunkPrefixBytes];
      write_chunk_prefix(chunk, prefix);
      out.append(prefix, sizeof prefix).append(chunk);
    }
    return out;
  }
};

/// The receiving member.
struct Receiver {
  Receiver() {
    REQUIRE(disk.make_dir("/snap"));
    REQUIRE(disk.sync_dir("/"));
  }
  /// Simulates one connection that delivers `body` 7 bytes at a time. Returns the error code, or
  /// kOk if the whole body was accepted.
  Code connection(ByteView body) {
    SnapshotChunkReader reader(1000);
    turn = {};
    for (; !body.empty(); body.remove_prefix(std::min<std::size_t>(7, body.size()))) {
      ByteView piece = body.substr(0, 7);
      while (!piece.empty()) {
        const auto chunk = reader.receive(piece);
        if (!chunk) return chunk.error().code;
        if (!*chunk) break;
        if (const Code code = take(**chunk); code != Code::kOk) return code;
      }
    }
    return Code::kOk;
  }
  Code take(ByteView chunk) {
    if (turn != Turn{}) {
      const auto written = inbox.write(turn, chunk);
      return written ? Code::kOk : written.error().code;
    }
    const auto head = read_snapshot_head(chunk);
    if (!head) return head.error().code;
    const auto begun = inbox.begin(*head);
    if (!begun) return begun.error().code;
    turn = *begun;
    return Code::kOk;
  }
  std::uint64_t kept(const Image& image) { return inbox.kept(raft::NodeId(9), image.name).value(); }
  Names files() { return disk.list("/snap").value(); }

  truss::testing::SimFileSystem disk{{.capacity_bytes = 1 << 20}};
  HandClock clock;
  SnapshotInbox inbox{clock, std::chrono::minutes(4), [this](std::uint64_t size) {
                        return snap::DbReceiver::create(disk, "/snap", size, kDirectAlign);
                      }};
  Turn turn{};
};

Image numbered() {
  Image image;
  for (std::size_t i = 0; i < image.bytes.size(); ++i) {
    image.bytes[i] = static_cast<char>(i * 7 + i / 256);
  }
  return image;
}

}  // namespace

TEST_CASE("a transfer interrupted at any point resumes after the last complete chunk") {
  const Image image = numbered();
  const std::string whole = image.body(0);
  const std::size_t head = whole.size() - 950 - 10 * kChunkPrefixBytes;
  for (std::size_t cut = 0; cut <= whole.size(); ++cut) {
    CAPTURE(cut);
    Receiver r;
    REQUIRE(r.connection(ByteView(whole).substr(0, cut)) == Code::kOk);
    const std::uint64_t kept = r.kept(image);
    const std::size_t chunks = cut < head ? 0 : (cut - head) / (100 + kChunkPrefixBytes);
    CHECK(kept == (cut == whole.size() ? 950 : chunks * 100));
    REQUIRE(r.connection(image.body(kept)) == Code::kOk);
    const auto path = r.inbox.finish(r.turn);
    REQUIRE(path);
    CHECK(read_file(r.disk, *path).value() == image.bytes);
    CHECK(r.files() == Names{"0000000000000005.snap.db"});
  }
}

TEST_CASE(
    "a transfer resumes after a restart of the receiver, at the first block that is corrupt") {
  constexpr std::uint64_t kBlocks = 5;
  Image image{.bytes = std::string(kBlocks * kDirectAlign, 'x')};
  for (std::size_t i = 0; i < image.bytes.size(); ++i) image.bytes[i] = static_cast<char>(i % 251);
  Receiver r;
  REQUIRE(r.connection(image.body(0)) == Code::kOk);
  r.inbox.suspend();
  const auto change_byte = [&](const char* path, std::uint64_t offset) {
    const char changed = static_cast<char>(~read_file(r.disk, path).value().at(offset));
    REQUIRE(r.disk.open(path, {.write = true}).value()->pwrite({&changed, 1}, offset));
  };
  std::uint64_t kept_blocks = kBlocks - 1;
  SUBCASE("nothing is corrupt") {}
  SUBCASE("a block is corrupt") {
    change_byte("/snap/db.tmp.received", 2 * kDirectAlign + 9);
    kept_blocks = 2;
  }
  SUBCASE("the identity of the transfer is corrupt") {
    change_byte("/snap/db.tmp.received.crc", 8);
    kept_blocks = 0;
  }
  SUBCASE("the sender has another image") {
    image.name = 2;
    image.bytes[0] = '!';
    kept_blocks = 0;
  }
  for (int restart = 0; restart < 2; ++restart) {
    r.inbox.suspend();
    if (auto db = snap::DbReceiver::resume(r.disk, "/snap")) r.inbox.restore(std::move(db));
    REQUIRE(r.kept(image) == kept_blocks * kDirectAlign);
  }
  REQUIRE(r.connection(image.body(r.kept(image))) == Code::kOk);
  CHECK(read_file(r.disk, r.inbox.finish(r.turn).value()).value() == image.bytes);
  CHECK(r.files() == Names{"0000000000000005.snap.db"});
}

TEST_CASE("a restored transfer that no sender resumes is discarded") {
  Receiver r;
  REQUIRE(r.connection(Image{.bytes = std::string(3 * kDirectAlign, 'x')}.body(0)) == Code::kOk);
  r.inbox.suspend();
  r.inbox.restore(snap::DbReceiver::resume(r.disk, "/snap"));
  r.clock.time += std::chrono::minutes(4);
  r.inbox.drop_unused();
  CHECK(r.files().empty());
}

TEST_CASE("a corrupt chunk is resent and never reaches the database") {
  const Image image = numbered();
  const std::string body = image.body(0);
  for (std::size_t chunk = 0; chunk < 10; ++chunk) {
    CAPTURE(chunk);
    Receiver r;
    std::string damaged = body;
    damaged[body.size() - (10 - chunk) * (100 + kChunkPrefixBytes) + 50 + kChunkPrefixBytes] ^= 1;
    CHECK(r.connection(damaged) == Code::kDataLoss);
    CHECK(r.kept(image) == chunk * 100);
    REQUIRE(r.connection(image.body(chunk * 100)) == Code::kOk);
    CHECK(read_file(r.disk, r.inbox.finish(r.turn).value()).value() == image.bytes);
  }
}

TEST_CASE("there is one database at a time: a newer one replaces the older, never the reverse") {
  Receiver r;
  const Image old;
  const Image later{.name = 2, .index = 6};
  const Image of_next_leader{.name = 3, .term = 2, .index = 5};
  const auto half = [](const Image& image) { return image.body(0).substr(0, 500); };
  REQUIRE(r.connection(half(old)) == Code::kOk);
  const Turn former = r.turn;
  REQUIRE(r.connection(half(later)) == Code::kOk);
  CHECK(r.files().size() == 1);
  CHECK(r.kept(old) == 0);
  CHECK(r.inbox.write(former, "more").error().code == Code::kAborted);
  CHECK(r.connection(half(old)) == Code::kFailedPrecondition);
  CHECK(r.kept(later) > 0);
  REQUIRE(r.connection(half(of_next_leader)) == Code::kOk);
  CHECK(r.connection(half(later)) == Code::kFailedPrecondition);
  CHECK(r.files().size() == 1);
}

TEST_CASE("an idle transfer that claims a high term does not block the leader's transfer") {
  Receiver r;
  REQUIRE(r.connection(Image{.name = 3, .term = 1000}.body(0).substr(0, 100)) == Code::kOk);
  CHECK(r.connection(Image().body(0)) == Code::kFailedPrecondition);
  r.clock.time += std::chrono::seconds(11);
  CHECK(r.connection(Image().body(0)) == Code::kOk);
}

TEST_CASE("a resuming connection replaces a stalled one") {
  Receiver r;
  const Image image = numbered();
  REQUIRE(r.connection(image.body(0).substr(0, 500)) == Code::kOk);
  const Turn hanging = r.turn;
  REQUIRE(r.connection(image.body(r.kept(image))) == Code::kOk);
  CHECK(r.inbox.write(hanging, "x").error().code == Code::kAborted);
  CHECK(r.inbox.finish(hanging).error().code == Code::kAborted);
  CHECK(read_file(r.disk, r.inbox.finish(r.turn).value()).value() == image.bytes);
}

TEST_CASE("a sender that starts at the wrong offset or ends early is told to retry") {
  Receiver r;
  const Image image = numbered();
  CHECK(r.connection(image.body(300)) == Code::kAborted);
  REQUIRE(r.connection(image.body(0).substr(0, 500)) == Code::kOk);
  CHECK(r.inbox.finish(r.turn).error().code == Code::kAborted);
  CHECK(r.connection(image.body(0)) == Code::kAborted);
  CHECK(r.kept(image) > 0);
}

TEST_CASE("an abandoned or superseded transfer is discarded") {
  Receiver r;
  const Image image;
  REQUIRE(r.connection(image.body(0).substr(0, 500)) == Code::kOk);
  r.clock.time += std::chrono::minutes(3);
  r.inbox.drop_unused();
  CHECK(r.files().size() == 1);
  r.clock.time += std::chrono::minutes(1);
  r.inbox.drop_unused();
  CHECK(r.files().empty());
  CHECK(r.kept(image) == 0);

  REQUIRE(r.connection(image.body(0).substr(0, 500)) == Code::kOk);
  r.inbox.outdate(Image{.index = 4}.head().message);
  CHECK(r.files().size() == 1);
  r.inbox.outdate(image.head().message);
  CHECK(r.files().empty());
}

TEST_CASE("a sender that missed the response learns whether the snapshot was accepted") {
  for (const bool taken : {true, false}) {
    Receiver r;
    const Image image;
    REQUIRE(r.connection(image.body(0)) == Code::kOk);
    REQUIRE(r.inbox.finish(r.turn));
    const Turn turn = r.turn;
    CHECK(r.inbox.kept(raft::NodeId(9), image.name).error().code == Code::kUnavailable);
    CHECK(r.connection(image.body(0)) == Code::kAborted);
    r.inbox.checked(turn, taken);
    CHECK(r.kept(image) == (taken ? image.bytes.size() : 0));
  }
}

TEST_CASE("a database that does not fit on the disk is rejected at its header and leaves no file") {
  Receiver r;
  const Image image{.bytes = std::string(2 << 20, 'x')};
  CHECK(r.connection(image.body(0)) == Code::kResourceExhausted);
  CHECK(r.files().empty());
}

TEST_CASE(
    "oversized chunks, empty chunks and invalid headers are rejected before they are buffered") {
  const auto ends = [](std::string bytes) {
    Receiver r;
    return r.connection(bytes + std::string(100, '\0'));
  };
  CHECK(ends(std::string("\xff\xff\xff\xff\0\0\0\0", 8)) == Code::kResourceExhausted);
  CHECK(ends(std::string("\0\0\x03\xe9\0\0\0\0", 8)) == Code::kResourceExhausted);  // 1001
  CHECK(ends(std::string(8, '\0')) == Code::kResourceExhausted);
  std::string chunk(8, '\0');
  write_chunk_prefix("short", chunk.data());
  CHECK(ends(chunk + "short") == Code::kCorruption);
  std::string past_end;
  write_snapshot_head(Image().head(951), raft::MessageForm::k36, past_end);
  CHECK(ends(past_end) == Code::kCorruption);
}
