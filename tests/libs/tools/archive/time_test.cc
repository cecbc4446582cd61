#include <doctest/doctest.h>

#include "small_archive.h"
#include "truss/archive/monitor.h"
#include "write/epoch_clock.h"

namespace truss::archive_test {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr int kMonth = 30 * 86400;

/// Stores one segment per value, and moves the clock by `jump` seconds first.
void put_after_jump(SmallArchive& small, int jump, std::initializer_list<const char*> values) {
  if (jump != 0) small.jump_clock(jump);
  for (const char* value : values) {
    small.put("a", value);
    small.close_segment();
  }
}

TEST_CASE("a clock that is ahead for a moment does not freeze later times") {
  SmallArchive small;
  put_after_jump(small, 0, {"2", "3"});
  for (const char* value : {"4", "6"}) {
    put_after_jump(small, kMonth, {value});
    small.take_base_backup();
    put_after_jump(small, -kMonth, {"after"});
  }
  CHECK(small.keys_at({second(31)}) == "a=3 ");
  CHECK(small.keys_at({second(51)}) == "a=after ");
  CHECK(small.keys_at({second(kMonth + 61)}) == "a=6 ");
  CHECK(small.keys_at({second(71)}) == "a=after ");
  CHECK(small.warnings.empty());
  CHECK(fails(small.keys_at({second(41)}), Code::kOutOfRange, "--rev 3"));
  CHECK(fails(small.keys_at({second(500)}), Code::kOutOfRange));
}

TEST_CASE("a time in a gap is an error only if the cluster wrote during the gap") {
  SmallArchive small;
  put_after_jump(small, 0, {"2"});
  small.jump_clock(100);
  small.close_segment();
  put_after_jump(small, 0, {"3"});
  put_after_jump(small, 100, {"4"});
  CHECK(small.keys_at({second(70)}) == "a=2 ");
  CHECK(small.warnings.empty());
  CHECK(fails(small.keys_at({second(170)}), Code::kOutOfRange, "--rev 3"));
}

TEST_CASE("a time that occurs twice is an error") {
  SmallArchive small;
  put_after_jump(small, 0, {"2", "3", "4"});
  put_after_jump(small, -20, {"5", "6", "7"});
  CHECK(small.keys_at({second(21)}) == "a=2 ");
  CHECK(fails(small.keys_at({second(41)}), Code::kInvalidArgument, "occurs twice"));
  CHECK(small.keys_at({second(51)}) == "a=7 ");
  CHECK(small.keys_at() == "a=7 ");
}

TEST_CASE("a time at which the clock was behind does not select a later state") {
  SmallArchive small;
  put_after_jump(small, 2 * kMonth, {"2"});
  small.jump_clock(-kMonth);
  small.writer.header().clock_step_ms = -1000LL * kMonth;
  small.put("a", "3");
  small.close_segment();
  small.take_base_backup();
  put_after_jump(small, 0, {"4"});
  put_after_jump(small, kMonth, {"5"});
  REQUIRE(small.prune_before(100000));  // Only the wrong times remain before the gap.
  CHECK(fails(small.keys_at({second(2 * kMonth + 31)}), Code::kOutOfRange, "set back"));
}

TEST_CASE("an archiver that started with its clock behind leaves no usable gap") {
  SmallArchive small;
  small.put("a", "written after the requested time");
  small.writer.header().time = second(25);
  small.writer.header().steady_time = second(kMonth + 25);
  const std::string bytes = small.writer.close().value();
  REQUIRE(put_object(*small.store, small.writer.last().id.name(), bytes));
  small.jump_clock(kMonth);
  small.close_segment();
  CHECK(fails(small.keys_at({second(kMonth)}), Code::kOutOfRange, "set back"));
}

TEST_CASE("a clock that is ahead expires nothing") {
  SmallArchive small;
  for (const int jump : {0, kMonth, 0}) {
    put_after_jump(small, jump, {"x", "y"});
    small.take_base_backup();
  }
  put_after_jump(small, 0, {"z"});
  PruneOptions options{{std::chrono::hours(1), 1}, second(2 * kMonth)};
  CHECK_FALSE(plan_prune(small.open().catalog, options).oldest_kept);
  options.trust_clock = true;
  CHECK(plan_prune(small.open().catalog, options).base_backups.size() == 3);
  options.retention.keep_base_backups = 3;
  CHECK(plan_prune(small.open().catalog, options).base_backups.size() == 1);
}

TEST_CASE("an end in the future does not satisfy a maximum age") {
  CHECK(check_age(second(1000), second(1060), minutes(1)));
  CHECK(check_age(second(1002), second(1000), minutes(1)));
  CHECK(fails(check_age(second(1000), second(1061), minutes(1)), Code::kDataLoss, "old"));
  CHECK(fails(check_age(second(1030), second(1000), minutes(1)), Code::kDataLoss, "future"));
}

TEST_CASE("a local time needs a known zone and must be unique") {
  for (const char* zone : {"CST-8", "No/Where"}) {
    CHECK(fails(parse_time("2026-03-17 14:00", {}, zone), Code::kInvalidArgument, "not installed"));
    CHECK(parse_time("2026-03-17 14:00Z", {}, zone));
  }
  // This TZif file changes from UTC+1 to UTC+2 at second 0x10000000, and back at 0x20000000.
  const test_support::TempDir directory;
  const std::string zone = directory / "zone";
  const std::string header = "TZif" + std::string(28, '\0');
  overwrite(zone, header + std::string("\0\0\0\2\0\0\0\2\0\0\0\2"
                                       "\x10\0\0\0\x20\0\0\0\1\0"
                                       "\0\0\x0e\x10\0\0\0\0\x1c\x20\1\0Z\0",
                                       36));
  CHECK(time_text(parse_time("1980-01-01 02:00", {}, zone).value()) == "1980-01-01T00:00:00.000Z");
  CHECK(fails(parse_time("1978-07-04 23:00", {}, zone), Code::kInvalidArgument, "does not exist"));
  CHECK(fails(parse_time("1987-01-05 20:00", {}, zone), Code::kInvalidArgument, "occurs twice"));
}

TEST_CASE("the epoch clock follows drift and reports jumps") {
  FakeClock clock;
  EpochClock epoch(clock);
  clock.wall_offset += std::chrono::milliseconds(100);
  CHECK_FALSE(epoch.has_jumped());
  const Time before = time_now(clock);
  clock.wall_offset -= seconds(3);
  CHECK(epoch.has_jumped());
  CHECK(epoch.at(clock.now()) == before);
  CHECK(epoch.accept_jump() == seconds(-3));
  CHECK(epoch.at(clock.now()) == time_now(clock));
}

TEST_CASE("the monitor reports a stall within a minute, whatever the wall clock does") {
  FakeClock clock;
  Monitor monitor(clock, seconds(5), std::chrono::hours(6));
  monitor.set_writer(true);
  monitor.on_segment({}, clock.now());
  CHECK(has(monitor.health_problem(), "no base"));
  monitor.on_base_backup(seconds(0));
  clock.elapsed += seconds(20);
  CHECK(monitor.health_problem().empty());
  clock.elapsed += seconds(20);
  clock.wall_offset -= std::chrono::hours(1);
  CHECK(has(monitor.health_problem(), "40s old"));
  CHECK(monitor.is_responsive());
  CHECK(has(monitor.metrics_text(), "\ntruss_archiver_healthy 0\n"));
  monitor.on_segment({}, std::nullopt);  // The archiver stores a backlog.
  CHECK_FALSE(monitor.health_problem().empty());
  clock.elapsed += std::chrono::minutes(10);
  CHECK_FALSE(monitor.is_responsive());
  monitor.on_activity();
  CHECK(monitor.is_responsive());
}

}  // namespace
}  // namespace truss::archive_test
