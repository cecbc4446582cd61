#include <doctest/doctest.h>

#include "database_repair_lab.h"
#include "truss/bolt/walk.h"
#include "truss/recovery/quarantine.h"
#include "truss/recovery/unreadable_pages.h"
#include "truss/server/disk_reserve.h"

/// Repairs avoid bad sectors, and are limited in number and in the space that they keep.
namespace database_repair_test {

TEST_CASE("database repair: a failing disk is reported instead of repaired forever") {
  Lab lab;
  const std::string name = lab.follower();
  lab.config(name).max_repairs = 2;
  for (const bool starts : {true, true, false}) {
    lab.stop(name);
    lab.corrupt(name, marker_of(40));
    REQUIRE(lab.start(name) == starts);
  }
  CHECK(lab.error(name).find("disk or memory is probably failing") != std::string::npos);
  REQUIRE(remove_all(lab.disk(name), "/data/member/quarantine"));
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("a received snapshot waits until the disk has space for its .snap file") {
  struct EmptyReserve final : DiskReserve {
    Result<DiskUsage> usage(GrowingFile, const std::string&) override {
      return fail(Code::kUnimplemented, "no size");
    }
    void hold(GrowingFile, const std::string&, const ReserveTarget&) override {}
    void allow_waiting(bool) override {}
  } reserve;
  int refusals = 0;
  Lab lab(3, [](Config& config) {
    purge_wal(config);
    config.snapshot_catchup_entries = 5;
  });
  const std::string name = lab.follower();
  lab.stop(name);
  lab.write_padding(60);
  lab.reserve = &reserve;
  lab.disk(name).inject(
      [&](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
        if (op.kind != truss::testing::OpKind::kWrite || !op.path.ends_with(".snap"))
          return std::nullopt;
        ++refusals;
        return truss::testing::SimFault::error(ENOSPC);
      });
  lab.restart(name);
  REQUIRE(lab.run_until([&] { return refusals > 20; }));
  lab.write_padding(5);
  SUBCASE("without a restart") {}
  SUBCASE("with a power failure") {
    lab.power_off(name);
    lab.restart(name);
  }
  lab.disk(name).inject({});
  lab.check_intact();
}

TEST_CASE("database repair: no records stay at the place of an unreadable page") {
  Lab lab(1);
  lab.stop("a");
  const auto in_use = [&](std::uint64_t page) {
    const auto db = bolt::DB::open(lab.disk("a"), kDb, {.read_only = true}).value();
    const bolt::Tx tx = db->begin_read().value();
    return bolt::reachable_pages(bolt::view_of(tx), bolt::meta_of(tx)).value().contains(page);
  };
  const std::string bytes = read_file(lab.disk("a"), kDb).value();
  std::size_t at = bytes.find(marker_of(40));
  while (at != std::string::npos && !in_use(at / kPage)) at = bytes.find(marker_of(40), at + 1);
  REQUIRE(at != std::string::npos);
  truss::testing::SimProcess process;
  REQUIRE(vacate_pages(lab.disk("a"), process, kDb, {at / kPage}));
  CHECK_FALSE(in_use(at / kPage));
  lab.restart("a");
  CHECK(lab.counters("a").database_repairs == 0);
  lab.check_intact();
}

TEST_CASE("database repair: the time of the last repair or rollback outlives the process") {
  SimRuntime world(1);
  SimFileSystem disk;
  Config config = small_config();
  config.max_repairs = 2;
  const auto reopened = [&] { return Quarantine(disk, world.clock(), config); };
  CHECK(reopened().last_repair_seconds() == 0);
  REQUIRE(reopened().keep("wal", "bytes"));
  const std::int64_t repaired = world.clock().wall().time_since_epoch() / 1s;
  CHECK(reopened().last_repair_seconds() == repaired);
  for (const int seconds : {10, 20}) {
    world.run_for(10s);
    reopened().record_rollback();
    CHECK(reopened().last_repair_seconds() == repaired + seconds);
  }
  CHECK(disk.list("/data/member/quarantine").value().size() == 2);
  CHECK(reopened().admit());
}

TEST_CASE("database repair: the quarantine keeps a bounded number of files") {
  SimRuntime world(1);
  SimFileSystem disk;
  Config config = small_config();
  config.max_repairs = 3;
  Quarantine quarantine(disk, world.clock(), config);
  for (int i = 0; i < 5; ++i) REQUIRE(quarantine.keep("db-pages", "bytes"));
  CHECK(disk.list("/data/member/quarantine").value().size() == 3);
  CHECK_FALSE(quarantine.admit());
  world.run_for(Quarantine::kPeriod + 1s);
  CHECK(quarantine.admit());
}

}  // namespace database_repair_test
