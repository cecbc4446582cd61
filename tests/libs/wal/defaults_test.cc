// The rules that protect an application which uses the WAL with its default options.
#include "test_log.h"

using namespace truss;
using namespace truss::wal;

TEST_CASE_FIXTURE(TestLog, "defaults: replaced entries are not returned") {
  // The replaced entries can have an earlier or a later term than the snapshot.
  std::uint64_t old_term = 0;
  bool overwritten = false;
  SUBCASE("by an entry of a later term") { old_term = 2, overwritten = true; }
  SUBCASE("by an entry of an earlier term") { old_term = 4, overwritten = true; }
  SUBCASE("by a snapshot of a later term") { old_term = 2; }
  SUBCASE("by a snapshot of an earlier term") { old_term = 4; }
  create();
  save({entry(1, 1), entry(old_term, 2), entry(old_term, 3)}, hard_state(old_term, 1, 1));
  if (overwritten) save({entry(3, 2)}, hard_state(5, 0, 2));
  wal->save_snapshot(mark(2, 3), nullptr);
  save({}, hard_state(5, 0, 2));
  CHECK(read_log(fs, dir, {}).has_value() == overwritten);
  CHECK(read_log(fs, dir, mark(2, 3)).value().entries.empty());
  CHECK(reopen(mark(2, 3)).entries.empty());
  CHECK(wal->last_index() == raft::Index(2));

  save({entry(5, 3)});
  wal->save_snapshot(mark(2, 3), nullptr);
  CHECK(reopen(mark(2, 3)).entries == std::vector{entry(5, 3)});
}

TEST_CASE_FIXTURE(TestLog, "defaults: no reader drops synced entries") {
  create(encode_identity({raft::NodeId(1), 1}));
  std::size_t zeros = 512;
  SUBCASE("later writes prove the sync") {}
  SUBCASE("the sync record proves it") {
    wal->record_syncs();
    zeros = 8192;
  }
  for (std::uint64_t i = 1; i <= 10; ++i)
    save({entry(1, i, std::string(600, 'x'))}, hard_state(1, 1, i - 1));
  wal.reset();
  overwrite(kFirstSegment, std::string(zeros, '\0'), 1024);
  const std::string before = bytes_of(kFirstSegment);
  const auto refused = [](const auto& result) {
    return !result && result.error().code == Code::kCorruption && !is_torn(result.error());
  };
  CHECK(refused(read_log(fs, dir, {})));
  CHECK(refused(verify(fs, dir, {})));
  CHECK(refused(Wal::open(fs, process, dir, {}, {}).value()->read_all()));
  CHECK(refused(repair(fs, dir)));
  CHECK(refused(open_and_read(fs, process, dir, {}, {})));
  CHECK((bytes_of(kFirstSegment) == before));
  options.limits.refuse_synced_hole = false;
  CHECK(open_and_read(fs, process, dir, {}, options).value().contents.entries.size() == 1);
}

TEST_CASE("defaults: a lost end is noticed with any metadata") {
  for (const std::string& metadata :
       {encode_identity({raft::NodeId(1), 1}), std::string(), std::string("my service")}) {
    for (const bool reopened : {false, true}) {
      CAPTURE(metadata);
      CAPTURE(reopened);
      TestLog log;
      if (!reopened) log.options.sync_record = Options().sync_record;
      log.create(metadata);
      log.save({entry(1, 1)}, hard_state(1, 1, 0));
      log.options.sync_record = Options().sync_record;
      if (reopened) log.reopen();
      const std::string before = log.bytes_of(kFirstSegment);
      log.save({entry(1, 2)});
      log.wal.reset();
      CHECK(read_log(log.fs, log.dir, {}).value().entries.size() == 2);
      log.overwrite(kFirstSegment, before, 0);
      CHECK_FALSE(read_log(log.fs, log.dir, {}).has_value());
      const auto opened = open_and_read(log.fs, log.process, log.dir, {}, log.options);
      REQUIRE_FALSE(opened.has_value());
      CHECK(opened.error().code == Code::kCorruption);

      log.options.limits.refuse_synced_hole = false;
      CHECK(log.reopen().entries.size() == 1);
      CHECK(read_log(log.fs, log.dir, {}).has_value());
    }
  }
}

TEST_CASE_FIXTURE(TestLog, "defaults: the sync record of a WAL with other metadata is ignored") {
  options.sync_record = true;
  create("my service");
  save({entry(1, 1)}, hard_state(1, 1, 0));
  const std::string record = bytes_of("last-sync");
  dir = "/data/other";
  create("my other service");
  overwrite("last-sync", record, 0);
  CHECK(reopen().entries.empty());
}

TEST_CASE_FIXTURE(TestLog, "defaults: the sync record does not reject an intact log of term 0") {
  options.sync_record = true;
  create();
  save({entry(0, 1), entry(0, 2), entry(0, 3)}, {});
  wal->save_snapshot(mark(10, 0), nullptr);
  wal.reset();
  CHECK(reopen().entries.size() == 3);
}

TEST_CASE_FIXTURE(TestLog, "defaults: a writer can postpone the sync record") {
  create();
  save({entry(1, 1)}, hard_state(1, 1, 0));
  reopen();
  CHECK_FALSE(exists(fs, path("last-sync")));
  wal->record_syncs();
  CHECK(exists(fs, path("last-sync")));
}

TEST_CASE_FIXTURE(TestLog, "defaults: a finished segment that begins with zeros is corrupt") {
  create();
  save({entry(1, 1, std::string(options.segment_bytes, 'x'))}, hard_state(1, 1, 0));
  overwrite(kFirstSegment, std::string(512, '\0'), 0);
  CHECK_FALSE(read_log(fs, dir, {}).has_value());
}

TEST_CASE_FIXTURE(TestLog, "defaults: a blank last segment is not an empty log") {
  create();
  save({entry(1, 1)}, hard_state(1, 1, 0));
  wal.reset();
  overwrite(kFirstSegment, std::string(512, '\0'), 0);
  CHECK_FALSE(open_and_read(fs, process, dir, {}, {}).has_value());
}

TEST_CASE_FIXTURE(TestLog, "defaults: a leader's snapshot is committed before anything follows") {
  create();
  save({entry(1, 1)}, hard_state(1, 1, 1));
  wal->save_snapshot(mark(9, 1), nullptr);
  SUBCASE("only the commit index changes") { save({}, hard_state(1, 1, 9)); }
  SUBCASE("the write of the next entry is torn") {
    save({entry(1, 10, std::string(600, 'x'))}, hard_state(1, 1, 9));
    overwrite(kFirstSegment, std::string(512, '\0'), 512);
  }
  CHECK(valid_snapshots(fs, dir).value().back().mark == mark(9, 1));
}

TEST_CASE_FIXTURE(TestLog, "defaults: a purge keeps what the newest snapshot needs") {
  options.segment_bytes = 0;
  create();
  for (std::uint64_t i = 1; i <= 9; ++i) save({entry(1, i)}, hard_state(1, 1, i));
  wal->save_snapshot(mark(3, 1), nullptr);
  wal.reset();
  CHECK(purge(fs, dir, {}).value().size() == 2);
  CHECK(reopen(mark(3, 1)).entries.size() == 6);
}

TEST_CASE_FIXTURE(TestLog, "defaults: mistakes are errors") {
  create();
  CHECK_FALSE(wal->read_all().has_value());
  open();
  wal->close();
  CHECK_FALSE(wal->read_all().has_value());
  for (const std::size_t bytes : {0, 1000, 8192}) {
    options.sector_bytes = bytes;
    CHECK_FALSE(Wal::open(fs, process, dir, {}, options).has_value());
    CHECK_FALSE(Wal::create(fs, process, "/other", "", options).has_value());
  }
  CHECK_FALSE(exists(fs, "/other"));
}
