#include <doctest/doctest.h>

#include <cerrno>

#include "test_log.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/summary.h"

using namespace truss;
using namespace truss::wal;

namespace {

/// Ten saves of one 600-byte entry and a hard state each; where each save's records end.
struct SavedLog : TestLog {
  std::vector<std::uint64_t> ends;

  SavedLog() {
    create();
    for (std::uint64_t i = 1; i <= 10; ++i) {
      save({entry(1, i, std::string(600, static_cast<char>('a' + i)))}, hard_state(1, 1, i - 1));
      ends.push_back(read_log(fs, dir, {})->report.tail_offset);
    }
    wal.reset();
  }
  void zero(std::uint64_t from, std::uint64_t bytes) {
    overwrite(kFirstSegment, std::string(bytes, '\0'), from);
  }
  /// Zeroes the first whole sector in the n-th save's entry.
  void zero_sector_in(std::size_t n) { zero((ends[n - 2] / 512 + 1) * 512, 512); }
  Result<OpenedWal> opened() { return open_and_read(fs, process, dir, {}, options); }
};

}  // namespace

TEST_CASE("an intact log and a plain torn tail have no hole") {
  SavedLog log;
  CHECK_FALSE(find_hole(log.fs, log.dir).value().has_value());
  log.zero_sector_in(10);
  const auto hole = find_hole(log.fs, log.dir).value();
  CHECK((!hole || !hole->synced));
  CHECK(log.opened()->repaired);
}

TEST_CASE("a very large entry after a hole proves the sync too") {
  TestLog log;
  log.options.segment_bytes = 32 << 20;
  log.create();
  log.save({entry(1, 1, "a")});
  const std::uint64_t state_begins = read_log(log.fs, log.dir, {})->report.tail_offset;
  log.save({}, hard_state(1, 1, 1));
  log.save({entry(1, 2, std::string(17 << 20, 'x'))}, hard_state(1, 1, 1));
  log.save({}, hard_state(2, 1, 2));
  log.save({}, hard_state(3, 1, 2));
  log.wal.reset();
  log.overwrite(kFirstSegment, std::string(8, '\0'), state_begins);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->first_after == raft::Index(2));
  CHECK(hole->synced);
}

TEST_CASE("the log ends at a record above the reader's limit") {
  SavedLog log;
  const auto hole = find_hole(log.fs, log.dir, {.max_record_bytes = 500}).value();
  REQUIRE(hole.has_value());
  CHECK(hole->synced);
  CHECK(hole->last_before == raft::Index(0));
}

TEST_CASE("a lost sector under later saves is damage, and left as it is") {
  for (const std::size_t lost : {2, 5, 8}) {
    CAPTURE(lost);
    SavedLog log;
    log.zero_sector_in(lost);
    const std::string before = log.bytes_of(kFirstSegment);
    const auto hole = find_hole(log.fs, log.dir).value();
    REQUIRE(hole.has_value());
    CHECK(hole->synced);
    CHECK(hole->begin == log.ends[lost - 2]);
    CHECK(hole->last_before == raft::Index(lost - 1));
    CHECK(hole->last_after == raft::Index(10));
    const auto opened = log.opened();
    REQUIRE_FALSE(opened.has_value());
    CHECK(opened.error().code == Code::kCorruption);
    CHECK(opened.error().message.find("including entries " + std::to_string(lost)) !=
          std::string::npos);
    CHECK(log.bytes_of(kFirstSegment) == before);
    CHECK(log.files().size() == 1);

    log.options.limits.refuse_synced_hole = false;  // as etcd: cut, and forget
    CHECK(log.opened()->contents.entries.size() == lost - 1);
  }
}

TEST_CASE("a zeroed length field under later saves is damage too") {
  SavedLog log;
  log.zero(log.ends[3], 8);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->synced);
  CHECK(hole->begin == log.ends[3]);
  CHECK(hole->first_after == raft::Index(6));
  const std::string before = log.bytes_of(kFirstSegment);
  CHECK_FALSE(log.opened().has_value());
  CHECK(log.bytes_of(kFirstSegment) == before);
  log.options.limits.refuse_synced_hole = false;
  CHECK(log.opened()->contents.entries.size() == 4);
}

TEST_CASE("a wrong padding in a length field does not hide the later saves") {
  SavedLog log;
  const std::uint64_t at = log.ends[3] + kFrameHeaderBytes - 1;
  const char wrong = static_cast<char>((log.bytes_of(kFirstSegment)[at] ^ 1) | 0x80);
  log.overwrite(kFirstSegment, std::string(1, wrong), at);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->synced);
  CHECK_FALSE(log.opened().has_value());
}

TEST_CASE("the misplaced head of a long record does not hide the later saves") {
  TestLog other;
  other.create();
  const std::uint64_t begin = read_log(other.fs, other.dir, {})->report.tail_offset;
  other.save({entry(1, 1, std::string(8000, 'x'))});
  SavedLog log;
  log.zero(log.ends[3], 8);
  log.overwrite(kFirstSegment, other.bytes_of(kFirstSegment).substr(begin, 64), log.ends[3] + 8);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->synced);
}

TEST_CASE("a hole is found in a log whose records break raft's rules") {
  TestLog log;
  log.create();
  for (std::uint64_t i = 1; i <= 10; ++i)
    log.save({entry(0, i, std::string(600, 'x'))}, hard_state(0, 1, i));
  log.overwrite(kFirstSegment, std::string(512, '\0'), 1024);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->synced);
}

TEST_CASE("a lost hard state under later saves is damage: the entries behind it were synced too") {
  SavedLog log;
  log.zero(log.ends[3] - 24, 8);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->last_before == raft::Index(4));
  CHECK(hole->first_after == raft::Index(5));
  CHECK(hole->synced);
  CHECK_FALSE(log.opened().has_value());
}

TEST_CASE("a lost hard state under the last save proves nothing") {
  SavedLog log;
  log.zero(log.ends[8] - 24, 8);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK(hole->first_after == raft::Index(10));
  CHECK_FALSE(hole->synced);
}

TEST_CASE("a hole in the last save proves nothing: its sync may not have returned") {
  SavedLog log;
  log.zero(log.ends[8], 8);
  CHECK_FALSE(find_hole(log.fs, log.dir).value().has_value());
  CHECK(log.opened()->contents.entries.size() == 9);
}

TEST_CASE("a record that becomes unreadable during the scan is an error") {
  SavedLog log;
  log.zero(log.ends[8], 8);
  log.fs.inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (op.kind != testing::OpKind::kRead || op.offset == 0) return std::nullopt;
    return testing::SimFault::error(EIO);
  });
  CHECK_FALSE(summarize(log.fs, log.dir, {SegmentName()}, {}).has_value());
}

TEST_CASE("entries of many appends and one sync are not taken for later saves") {
  TestLog log;
  log.create();
  log.save({entry(1, 1, "a")}, hard_state(1, 1, 0));
  const std::uint64_t end = read_log(log.fs, log.dir, {})->report.tail_offset;
  for (std::uint64_t i = 2; i <= 9; ++i) {
    log.wal->append(hard_state(1, 1, i - 1), std::vector{entry(1, i, std::string(600, 'x'))});
  }
  log.wal->sync();
  log.overwrite(kFirstSegment, std::string(8, '\0'), end);
  const auto hole = find_hole(log.fs, log.dir).value();
  REQUIRE(hole.has_value());
  CHECK_FALSE(hole->synced);
  CHECK(hole->message().find("may belong to a write that a crash interrupted") !=
        std::string::npos);
}

TEST_CASE("without syncs nothing is proved") {
  SavedLog log;
  log.zero_sector_in(5);
  log.options.sync = false;
  CHECK(log.opened().has_value());
}
