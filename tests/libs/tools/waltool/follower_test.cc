#include <doctest/doctest.h>

#include <algorithm>
#include <random>

#include "model_log.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/waltool/entries.h"

using namespace truss;
using namespace truss::walctl_test;
using truss::testing::SimFileSystem;
using waltool::Follower;
using waltool::LogEntry;

namespace {

datadir::DataDir log_dir() { return {"/wal", "", ""}; }

/// Index and term of entries.
using Marks = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

Marks marks_from(const ModelLog& log, std::size_t segment) {
  Marks out;
  for (const ModelRecord& r : log.records)
    if (r.kind == Kind::kEntry && r.segment >= segment) out.emplace_back(r.index, r.term);
  return out;
}

ModelLog three_segments(std::uint64_t seed) {
  ModelLog log = make_log(seed, {.batches = 30, .segment_bytes = 3000, .last_bytes = 4096});
  REQUIRE(log.names.size() >= 3);
  return log;
}

/// A disk on which the log comes to lie as its writer would leave it from moment to moment.
class GrowingLog {
 public:
  explicit GrowingLog(const ModelLog& log) : log_(log) {
    REQUIRE(disk.make_dir("/wal").has_value());
    begin();
  }

  /// Writes that many bytes more, or the rest of the segment; false if all is there.
  bool write(std::uint64_t bytes) {
    const std::uint64_t used = log_.used_bytes(segment_);
    if (offset_ == used && segment_ + 1 == log_.names.size()) return false;
    if (offset_ == used) {
      REQUIRE(file_->truncate(used).has_value());
      ++segment_;
      begin();
    }
    const std::string piece = content().substr(offset_, std::min(bytes, used_bytes() - offset_));
    REQUIRE(file_->pwrite(piece, offset_).has_value());
    offset_ += piece.size();
    return true;
  }
  void write_all() {
    while (write(UINT64_MAX)) continue;
  }

  SimFileSystem disk;

 private:
  const std::string& content() const { return log_.files.at(log_.names[segment_]); }
  std::uint64_t used_bytes() const { return log_.used_bytes(segment_); }
  void begin() {
    file_ = disk.open("/wal/" + log_.names[segment_], {.write = true, .create = true}).value();
    REQUIRE(file_->truncate(used_bytes() + 4096).has_value());  // preallocated, in zeros
    offset_ = 0;
  }

  const ModelLog& log_;
  std::size_t segment_ = 0;
  std::uint64_t offset_ = 0;
  std::unique_ptr<File> file_;
};

Marks poll_all(Follower& follower) {
  Marks out;
  const auto polled = follower.poll([&](const LogEntry& entry) {
    out.emplace_back(entry.index.value(), entry.term.value());
    return true;
  });
  REQUIRE_MESSAGE(polled.has_value(), polled.error().message);
  return out;
}

}  // namespace

TEST_CASE("follower: each entry once, in order, though records are seen half written") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    const ModelLog log = three_segments(seed);
    std::mt19937_64 random(seed);
    GrowingLog growing(log);
    Follower follower(growing.disk, log_dir());
    Marks got;
    const auto take = [&](const LogEntry& entry) {
      got.emplace_back(entry.index.value(), entry.term.value());
      return random() % 5 != 0;  // now and then it stops, and goes on with the next poll
    };
    while (growing.write(1 + random() % 150)) REQUIRE(follower.poll(take).has_value());
    for (std::size_t i = 0; i < log.records.size(); ++i) REQUIRE(follower.poll(take).has_value());
    CHECK(got == marks_from(log, 0));
  }
}

TEST_CASE("follower: begins with the newest segment, or with the one that holds an entry") {
  const ModelLog log = three_segments(1);
  GrowingLog growing(log);
  growing.write_all();
  Follower newest(growing.disk, log_dir());
  CHECK(poll_all(newest) == marks_from(log, log.names.size() - 1));
  CHECK(poll_all(newest).empty());
  for (std::size_t segment = 0; segment < log.names.size(); ++segment) {
    const std::uint64_t first = std::max<std::uint64_t>(log.first_index[segment], 1);
    for (const std::uint64_t entry : {first, first + 1}) {
      Follower follower(growing.disk, log_dir(), raft::Index(entry));
      CHECK(poll_all(follower) == marks_from(log, segment));
    }
  }
}

TEST_CASE("follower: goes on with what is left when segments are purged before it read them") {
  const ModelLog log = three_segments(2);
  GrowingLog growing(log);
  growing.write(1500);
  Follower follower(growing.disk, log_dir());
  CHECK_FALSE(poll_all(follower).empty());
  growing.write_all();
  for (const std::size_t segment : {0, 1})
    REQUIRE(growing.disk.remove("/wal/" + log.names[segment]).has_value());
  CHECK(poll_all(follower) == marks_from(log, 2));
}

TEST_CASE("follower: damage is an error once the log goes on behind it") {
  const ModelLog log = three_segments(3);
  const ModelRecord& hurt = *std::ranges::find_if(
      log.records, [](const ModelRecord& r) { return r.kind == Kind::kEntry && r.index == 5; });
  REQUIRE(hurt.segment == 0);
  GrowingLog growing(log);
  growing.write(log.used_bytes(0));
  const auto file = growing.disk.open("/wal/" + log.names[0], {.write = true}).value();
  REQUIRE(file->pwrite("!", hurt.data_end - 1).has_value());
  Follower follower(growing.disk, log_dir());
  CHECK(poll_all(follower).size() == 4);
  CHECK(poll_all(follower).empty());  // it may be a record that is being written
  growing.write_all();
  const auto polled = follower.poll([](const LogEntry&) { return true; });
  REQUIRE_FALSE(polled.has_value());
  CHECK(polled.error().code == Code::kCorruption);
  CHECK(polled.error().message.find("offset " + std::to_string(hurt.offset)) != std::string::npos);
}
