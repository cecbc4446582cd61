#include "truss/wal/salvage.h"

#include <cerrno>
#include <map>

#include "test_log.h"
#include "truss/wal/takeover.h"

using namespace truss;
using namespace truss::wal;

namespace {

constexpr Identity kOwner{raft::NodeId(7), 9};

Salvage salvage_dir(FileSystem& fs, const std::string& dir) {
  const auto names = inspect::segments_of(fs, dir).value_or(std::vector<SegmentName>());
  return salvage(summarize(fs, dir, names, {.salvage_from = raft::Index()}).value(),
                 read_sync_record(fs, dir));
}

/// Three segments with three terms. Each new leader replaces two entries of its predecessor.
struct RecordedLog : TestLog {
  RecordedLog() {
    options.segment_bytes = 4 << 10;
    create(encode_identity(kOwner));
    wal->record_syncs();
    for (std::uint64_t term = 2, index = 1; term <= 4; ++term, index -= 2) {
      for (int i = 0; i < 14; ++i, ++index) {
        const raft::Entry next = entry(term, index, std::string(150, static_cast<char>('a' + i)));
        state = hard_state(term, term + 10, std::max(state.commit.value() + 3, index) - 3);
        save({next}, state);
        truth.erase(truth.lower_bound(next.index), truth.end());
        truth[next.index] = next;
      }
    }
    wal->close();
    segments = list_segments(fs, dir).value();
    REQUIRE(segments.size() == 3);
  }

  raft::SnapshotMark last() const { return {truth.rbegin()->first, truth.rbegin()->second.term}; }

  void check_entries(const Salvage& found) const {
    for (const raft::Entry& one : found.entries) REQUIRE(truth.at(one.index) == one);
  }

  /// The remains must tell exactly what the log was.
  Salvage check_exact(FileSystem& copy) const {
    Salvage found = salvage_dir(copy, dir);
    REQUIRE(found.end_known);
    REQUIRE(found.last == last());
    REQUIRE(found.state == state);
    REQUIRE(found.identity == kOwner);
    check_entries(found);
    return found;
  }

  /// Calls `check` with a copy of the disk for every `step` bytes that `damage` has changed.
  template <class Damage, class Check>
  void sweep(std::size_t step, Damage damage, Check check) {
    for (const SegmentName& name : segments) {
      const std::string bytes = bytes_of(name.file_name());
      for (std::size_t at = 0; at < bytes.find_last_not_of('\0'); at += step) {
        CAPTURE(name.file_name());
        CAPTURE(at);
        const auto copy = fs.clone();
        damage(*copy->open(path(name.file_name()), {.write = true}).value(), bytes, at);
        check(*copy);
      }
    }
  }

  std::map<raft::Index, raft::Entry> truth;
  raft::HardState state;
  std::vector<SegmentName> segments;
};

void flip_one_bit(File& file, const std::string& bytes, std::size_t at) {
  REQUIRE(file.pwrite(std::string(1, static_cast<char>(bytes[at] ^ (1 << at % 3))), at));
}

void zero_one_sector(File& file, const std::string& bytes, std::size_t at) {
  REQUIRE(file.pwrite(std::string(std::min<std::size_t>(512, bytes.size() - at), '\0'), at));
}

}  // namespace

TEST_CASE_FIXTURE(RecordedLog, "the sync record describes the last sync") {
  const auto record = read_sync_record(fs, dir).value();
  CHECK(record.state == state);
  CHECK(record.log.last() == last());
  for (const auto& [index, one] : truth) CHECK(record.log.term_at(index) == one.term);
  CHECK_FALSE(may_lack(read_log(fs, dir, {}).value(), record));
  const Salvage found = check_exact(fs);
  CHECK(found.corruption.empty());
  CHECK(found.entries.size() == truth.size());
  overwrite(kSyncRecordName, "\x01", 47);
  CHECK_FALSE(read_sync_record(fs, dir));
}

TEST_CASE_FIXTURE(RecordedLog, "a misdirected write beyond the sync record does not disable it") {
  REQUIRE(mark_takeover(fs, dir, true));
  overwrite(kSyncRecordName, "misdirected", 4096);
  REQUIRE(read_sync_record(fs, dir));
  CHECK(read_sync_record(fs, dir)->log.last() == last());
  CHECK(read_takeover(fs, dir) == last());
}

TEST_CASE_FIXTURE(RecordedLog, "a stale copy of records beyond the end does not shorten the log") {
  const std::string name = segments.back().file_name();
  const std::string bytes = bytes_of(name);
  const std::uint64_t end = read_sync_record(fs, dir).value().end.offset;
  for (std::uint64_t length = 8; length < end; length += 8) {
    CAPTURE(length);
    const auto copy = fs.clone();
    REQUIRE(copy->open(path(name), {.write = true}).value()->pwrite(bytes.substr(0, length), 8192));
    const Salvage found = salvage_dir(*copy, dir);
    REQUIRE(found.last == last());
    check_entries(found);
  }
}

TEST_CASE_FIXTURE(RecordedLog, "a stale sector in the unused space leaves the end known") {
  const std::string name = segments.back().file_name();
  const std::string bytes = bytes_of(name);
  const std::uint64_t end = read_sync_record(fs, dir).value().end.offset;
  SUBCASE("with the sync record") {}
  SUBCASE("without it") { REQUIRE(fs.remove(path(kSyncRecordName))); }
  for (std::uint64_t from = 0; from < end; from += kSectorBytes) {
    for (const std::uint64_t to : {(end / kSectorBytes + 1) * kSectorBytes, std::uint64_t{8192}}) {
      CAPTURE(from);
      CAPTURE(to);
      const auto copy = fs.clone();
      const auto file = copy->open(path(name), {.write = true}).value();
      REQUIRE(file->pwrite(bytes.substr(from, kSectorBytes), to));
      check_exact(*copy);
    }
  }
}

TEST_CASE_FIXTURE(TestLog, "a stale sector over the last records leaves the end unknown") {
  create(encode_identity(kOwner));
  for (std::uint64_t i = 1; i <= 40; ++i) save({entry(2, i, "value")}, hard_state(2, 1, i));
  wal->close();
  const std::string bytes = bytes_of(kFirstSegment);
  const std::uint64_t last_sector = bytes.find_last_not_of('\0') / kSectorBytes * kSectorBytes;
  overwrite(kFirstSegment, bytes.substr(kSectorBytes, kSectorBytes), last_sector);
  CHECK_FALSE(salvage_dir(fs, dir).end_known);
}

TEST_CASE_FIXTURE(RecordedLog, "with the sync record, any corruption leaves the end known") {
  const auto exact = [&](FileSystem& copy) {
    const Salvage found = check_exact(copy);
    if (found.entries.size() < truth.size()) REQUIRE_FALSE(found.corruption.empty());
  };
  SUBCASE("a flipped bit") { sweep(13, flip_one_bit, exact); }
  SUBCASE("a zeroed sector") { sweep(512, zero_one_sector, exact); }
  SUBCASE("a truncated segment") {
    sweep(
        104, [](File& file, const auto&, std::size_t at) { REQUIRE(file.truncate(at)); }, exact);
  }
  SUBCASE("missing segments") {
    for (const std::size_t i : {2, 0, 1}) {
      REQUIRE(fs.remove(path(segments[i].file_name())));
      exact(fs);
    }
  }
}

TEST_CASE_FIXTURE(RecordedLog, "without the sync record, no replaced entry is salvaged") {
  REQUIRE(fs.remove(path(kSyncRecordName)));
  sweep(512, zero_one_sector, [&](FileSystem& copy) {
    const Salvage found = salvage_dir(copy, dir);
    if (found.last.term == last().term) check_entries(found);
  });
}

TEST_CASE_FIXTURE(RecordedLog,
                  "a corrupt last record without a sync record leaves the end unknown") {
  REQUIRE(fs.remove(path(kSyncRecordName)));
  const std::string tail = segments.back().file_name();
  overwrite(tail, "\x7f", bytes_of(tail).find_last_not_of('\0'));
  const Salvage found = salvage_dir(fs, dir);
  CHECK_FALSE(found.corruption.empty());
  CHECK_FALSE(found.end_known);
}

TEST_CASE_FIXTURE(RecordedLog, "entries around an unreadable block are salvaged") {
  fs.inject([&](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    const bool hit = op.kind == testing::OpKind::kRead && op.offset < kDirectAlign &&
                     op.path.ends_with(segments[1].file_name());
    return hit ? std::optional(testing::SimFault::error(EIO)) : std::nullopt;
  });
  const Salvage found = check_exact(fs);
  CHECK(found.corrupt_segments.front() == segments[1]);
  CHECK(found.entries.front().index == raft::Index(1));
  CHECK(found.entries.back().index == last().index);
}

TEST_CASE_FIXTURE(RecordedLog, "a power failure or another writer raises no alarm") {
  reopen();
  SUBCASE("this writer records its syncs") { wal->record_syncs(); }
  SUBCASE("this writer does not know the record") {}
  SeededRandom random(3);
  fs.observe([&](const testing::SimOp&) {
    for (int i = 0; i < 4; ++i) {
      const auto copy = fs.crashed(random);
      const auto record = read_sync_record(*copy, dir);
      const auto log = read_log(*copy, dir, {}).value();
      if (record) CHECK_FALSE(may_lack(log, *record));
    }
  });
  for (std::uint64_t i = 1; i <= 6; ++i) {
    save({entry(5, last().index.value() + i, std::string(1500, 'x'))}, hard_state(5, 1, 35));
  }
  fs.observe({});
}

TEST_CASE_FIXTURE(RecordedLog, "a torn write is no corruption, whichever sectors have arrived") {
  const std::string name = segments.back().file_name();
  const std::string record = bytes_of(kSyncRecordName);
  const std::uint64_t begin = read_sync_record(fs, dir).value().end.offset;
  reopen();
  std::vector batch{entry(5, last().index.value() + 1, std::string(4000, 'x'))};
  SUBCASE("one record") {}
  SUBCASE("two records") { batch.push_back(entry(5, last().index.value() + 2, "y")); }
  wal->append({}, batch);
  wal->close();
  const std::string written = bytes_of(name);
  REQUIRE(written.size() > options.segment_bytes);
  REQUIRE(fs.remove(path(list_segments(fs, dir).value().back().file_name())));
  overwrite(kSyncRecordName, record, 0);
  const std::uint64_t first = begin / kSectorBytes;
  const std::uint64_t sectors = (written.size() - 1) / kSectorBytes + 1 - first;
  for (const std::uint64_t size : {options.segment_bytes, written.size()}) {
    for (std::uint64_t missing = 1; missing < (std::uint64_t{1} << sectors); ++missing) {
      CAPTURE(size);
      CAPTURE(missing);
      std::string torn = written;
      for (std::uint64_t at = begin; at < torn.size(); ++at) {
        if (((missing >> (at / kSectorBytes - first)) & 1U) != 0) torn[at] = '\0';
      }
      const auto copy = fs.clone();
      const auto file = copy->open(path(name), {.write = true}).value();
      REQUIRE(file->pwrite(torn, 0));
      REQUIRE(file->truncate(size));
      const Salvage found = batch.size() == 1 ? check_exact(*copy) : salvage_dir(*copy, dir);
      REQUIRE(found.corruption == "");
    }
  }
}

TEST_CASE_FIXTURE(RecordedLog,
                  "a stale copy of a replaced term's entries does not set the end back") {
  const std::string older = bytes_of(segments[1].file_name());
  for (std::uint64_t length = 8; length <= older.size(); length += 8) {
    CAPTURE(length);
    const auto copy = fs.clone();
    const auto tail = copy->open(path(segments.back().file_name()), {.write = true}).value();
    REQUIRE(tail->pwrite(older.substr(0, length), 8192));
    const Salvage found = salvage_dir(*copy, dir);
    REQUIRE(found.last == last());
    check_entries(found);
  }
}

TEST_CASE("an entry whose committed replacement is corrupt does not count as good") {
  const auto check = [](std::uint64_t old_last, std::uint64_t new_last, std::uint64_t new_term,
                        std::size_t zeroed) {
    INFO(old_last, " ", new_last, " ", new_term, " ", zeroed);
    TestLog log;
    log.create(encode_identity(kOwner));
    log.save({entry(1, 1, "kept")}, hard_state(3, 1, 1));
    for (std::uint64_t index = 2; index <= old_last; ++index) log.save({entry(3, index, "old")});
    log.save({}, hard_state(4, 0, 1));
    for (std::uint64_t index = 2; index <= new_last; ++index)
      log.save({entry(new_term, index, "new" + std::string(100, '.'))});
    log.save({}, hard_state(4, 0, new_last));
    log.wal->close();
    // Zeros before the data also destroy the record's length.
    log.overwrite(kFirstSegment, std::string(zeroed, '\0') + "o",
                  log.bytes_of(kFirstSegment).find("new") - zeroed);
    const auto names = inspect::segments_of(log.fs, log.dir).value();
    const LogSummary summary = summarize(log.fs, log.dir, names, {}).value();
    CHECK(summary.entries.good_through(raft::Index()).value() == 1);
  };
  for (const std::uint64_t old_last : {2, 3, 5})
    for (const std::uint64_t new_last : {2, 3, 6})
      for (const std::uint64_t new_term : {2, 4})
        for (const std::size_t zeroed : {0, 28}) check(old_last, new_last, new_term, zeroed);
}

TEST_CASE_FIXTURE(TestLog, "a stale copy does not undo a replacement that is not committed yet") {
  create(encode_identity(kOwner));
  wal->record_syncs();
  save({entry(2, 1, "kept"), entry(2, 2, "old"), entry(2, 3, "old")}, hard_state(2, 1, 1));
  const std::string older = bytes_of(kFirstSegment).substr(0, kSectorBytes);
  save({entry(3, 2, "new")}, hard_state(3, 1, 1));
  wal->close();
  overwrite(kFirstSegment, older, 8192);
  const Salvage found = salvage_dir(fs, dir);
  CHECK(found.last == mark(2, 3));
  for (const raft::Entry& one : found.entries) CHECK(one.data.view() != "old");
}

TEST_CASE_FIXTURE(RecordedLog, "a misplaced copy of later records revives no replaced entry") {
  const std::string later = bytes_of(segments.back().file_name());
  for (std::size_t from = 0; from < later.find_last_not_of('\0'); from += kSectorBytes) {
    CAPTURE(from);
    const auto misdirect = [&](File& file, const std::string&, std::size_t at) {
      REQUIRE(file.pwrite(later.substr(from, kSectorBytes), at));
    };
    sweep(kSectorBytes, misdirect,
          [&](FileSystem& copy) { check_entries(salvage_dir(copy, dir)); });
  }
}

TEST_CASE_FIXTURE(RecordedLog, "a failing write of the sync record does not stop the writer") {
  reopen();
  fs.inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (!op.path.ends_with(kSyncRecordName)) return std::nullopt;
    return testing::SimFault::error(ENOSPC);
  });
  wal->record_syncs();
  save({entry(5, last().index.value() + 1)}, hard_state(5, 1, 35));
  CHECK(wal->durable_index() == last().index + 1);
}

TEST_CASE_FIXTURE(RecordedLog, "a crash during a rewrite leaves the old WAL or the new one") {
  const std::vector<raft::Entry> entries{truth.at(raft::Index(31)), truth.at(raft::Index(32))};
  const Rewrite contents{kOwner, {mark(30, 4), {}}, entries, hard_state(4, 14, 31)};
  SeededRandom random(5);
  int rewritten = 0;
  const auto check = [&](const testing::SimOp&) {
    const auto copy = fs.crashed(random);
    REQUIRE(finish_rewrite(*copy, dir));
    const bool is_new = list_segments(*copy, dir)->size() == 1;
    rewritten += is_new;
    const ReadResult log = read_log(*copy, dir, mark(30, 4)).value();
    CHECK(log.hard_state == (is_new ? contents.state : state));
    CHECK(log.entries.size() == (is_new ? 2 : last().index.value() - 30));
    CHECK(log.report.findings.empty());
  };
  fs.observe(check);
  REQUIRE(rewrite(fs, dir, contents, std::span(segments).first(1)));
  fs.observe({});
  CHECK(rewritten > 2);
  CHECK(exists(fs, path(std::string(kFirstSegment) + ".corrupt")));
  CHECK(reopen(mark(30, 4)).entries == entries);
}
