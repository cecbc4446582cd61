#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>

#include "small_archive.h"
#include "truss/test_support/contents.h"
#include "write/base_backup.h"

namespace truss::archive_test {
namespace {

enum class Readability : std::uint8_t { kReadable, kCold, kDenied };

/// Base backup i is taken at second 10 (i + 1), and has two segments. The archive ends 5 seconds
/// after its last base backup. Base backups from `split` on belong to a second timeline.
struct RetentionCase {
  std::vector<Readability> base_backups;
  int split = 0;
  bool unconfirmed = false;
  bool dated = true;  ///< Each base backup records the times of the earlier ones.

  int size() const { return static_cast<int>(base_backups.size()); }
  Readability state(int i) const { return base_backups[static_cast<std::size_t>(i)]; }
  int age(int i) const { return 10 * (size() - 1 - i) + 5; }
  ObjectId id(int i) const {
    const bool second = split > 0 && i >= split;
    return {second ? 2U : 1U, static_cast<std::uint64_t>(2 * (second ? i - split : i) + 2),
            ObjectKind::kBaseBackup};
  }

  Catalog catalog() const {
    Catalog out;
    BaseBackupTimes times;
    for (int i = 0; i < size(); ++i) {
      const ObjectId base_backup = id(i), last = id(i < split ? split - 1 : size() - 1);
      if (i == 0 || i == split)
        out.timelines.push_back(
            {.number = base_backup.timeline, .segments = {{2, last.number + 1}}});
      out.timelines.back().base_backups.push_back(base_backup.number);
      const Time time = second(10 * (i + 1));
      const ObjectHeader header{
          .id = base_backup,
          .time = time,
          .steady_time = time,
          .epoch = 1,
          .earlier_base_backups = dated ? encode_base_backup_times(times) : ""};
      out.last_segment = ObjectHeader{.id = {base_backup.timeline, last.number + 1},
                                      .steady_time = second(10 * size() + 5),
                                      .unconfirmed = unconfirmed};
      if (state(i) == Readability::kReadable) {
        out.spans.push_back({header, *out.last_segment});
      } else {
        out.problems.push_back(
            {base_backup, "",
             state(i) == Readability::kCold ? Code::kUnavailable : Code::kPermissionDenied});
      }
      times.push_back({base_backup, time, time});
    }
    return out;
  }

  PrunePlan plan(int keep, std::uint64_t keep_base_backups) const {
    return plan_prune(catalog(), {{std::chrono::seconds(keep), keep_base_backups}});
  }
};

/// Returns the first rule that the plan breaks, or "".
std::string broken_rule(const RetentionCase& given, int keep, std::uint64_t keep_base_backups) {
  const PrunePlan plan = given.plan(keep, keep_base_backups);
  const auto deleted = [&](int i) {
    return std::ranges::count(plan.base_backups, given.id(i)) > 0;
  };
  RetentionCase readable = given;
  std::ranges::fill(readable.base_backups, Readability::kReadable);
  if (!std::ranges::includes(readable.plan(keep, keep_base_backups).base_backups,
                             plan.base_backups))
    return "a base expires because some base is unreadable";
  std::uint64_t usable = 0, usable_left = 0;
  for (int i = 0; i < given.size(); ++i) {
    usable += given.state(i) != Readability::kDenied ? 1U : 0U;
    usable_left += given.state(i) != Readability::kDenied && !deleted(i) ? 1U : 0U;
    if (deleted(i) && (i + 1 == given.size() || given.age(i + 1) < keep))
      return "a base that the retention period needs is deleted";
    if (deleted(i) && given.unconfirmed && i + 1 == given.split) return "a held base is deleted";
    const auto follows = [&](const ObjectId& segment) {
      return segment.timeline == given.id(i).timeline && segment > given.id(i);
    };
    if (!deleted(i) && std::ranges::any_of(plan.segments, follows))
      return "a base that stays loses a segment";
  }
  if (usable_left < std::min(usable, keep_base_backups)) return "too few usable bases are left";
  if (!plan.base_backups.empty() &&
      std::ranges::count(plan.base_backups, plan.oldest_kept.value().id) > 0)
    return "no readable base is left";
  // With a readable last base backup, only a hold or the minimum number keeps a base backup much
  // longer.
  if (!given.dated || given.base_backups.back() != Readability::kReadable) return "";
  for (int i = 0; i + 2 < given.size(); ++i) {
    if (deleted(i) || (given.unconfirmed && i < given.split) || given.age(i + 2) < 2 * keep)
      continue;
    const auto later = std::count_if(given.base_backups.begin() + i + 2, given.base_backups.end(),
                                     [](Readability one) { return one != Readability::kDenied; });
    if (std::cmp_less(later, keep_base_backups)) continue;
    return "a base stays although it has expired twice over";
  }
  return "";
}

TEST_CASE("retention is safe and makes progress for every combination of unreadable bases") {
  constexpr int kBaseBackups = 5, kCombinations = 3 * 3 * 3 * 3 * 3;
  for (int combination = 0; combination < kCombinations; ++combination) {
    RetentionCase given;
    for (int i = 0, rest = combination; i < kBaseBackups; ++i, rest /= 3)
      given.base_backups.push_back(static_cast<Readability>(rest % 3));
    for (int variant = 0; variant < 4 * kBaseBackups; ++variant) {
      given.split = variant / 4;
      given.unconfirmed = given.split > 0 && variant % 2 == 1;
      given.dated = variant % 4 < 2;
      for (const int keep : {1, 10, 20, 40}) {
        for (const std::uint64_t keep_base_backups : {1U, 3U}) {
          INFO(combination, " ", variant, " ", keep, " ", keep_base_backups);
          REQUIRE(broken_rule(given, keep, keep_base_backups) == "");
        }
      }
    }
  }
}

TEST_CASE("bases in cold storage expire on time, or late if no later base has dated them") {
  RetentionCase given{std::vector(6, Readability::kCold)};
  given.base_backups.back() = Readability::kReadable;
  CHECK(given.plan(20, 2).base_backups.size() == 3);
  given.dated = false;
  CHECK(given.plan(20, 2).base_backups.empty());
  CHECK(given.plan(5, 2).base_backups.size() == 4);
}

TEST_CASE("the last usable base stands in for an unreadable one") {
  using enum Readability;
  const RetentionCase given{{kReadable, kReadable, kDenied, kReadable}};
  CHECK(given.plan(6, 1).base_backups == std::vector{given.id(0)});
}

TEST_CASE("every last backup is held while the newest timeline's segments are unreadable") {
  const RetentionCase given{std::vector(4, Readability::kReadable), 2};
  Catalog catalog = given.catalog();
  CHECK(catalog.held_base_backups().empty());
  catalog.last_segment = catalog.spans.front().end;
  CHECK(catalog.held_base_backups() == std::vector{given.id(1)});
}

TEST_CASE("the recorded times of bases stay few and evenly spread") {
  constexpr int kKeep = 1000;
  BaseBackupTimes times;
  for (int now = 1; now <= 3 * kKeep; ++now) {
    times.push_back(
        {{1, static_cast<std::uint64_t>(now), ObjectKind::kBaseBackup}, {}, second(now)});
    thin_base_backup_times(times, second(now - kKeep));
  }
  CHECK(decode_base_backup_times(encode_base_backup_times(times)).size() == kMaxBaseBackupTimes);
  CHECK(times.front().steady_time <= second(2 * kKeep));
  for (std::size_t i = 1; i < times.size(); ++i)
    CHECK(times[i].steady_time - times[i - 1].steady_time <= std::chrono::seconds(kKeep / 30));
}

TEST_CASE("an omitted flag never shortens the recorded retention") {
  using std::chrono::days;
  ObjectHeader segment;
  CHECK_FALSE(recorded_retention(segment));
  CHECK(retention_text(archiver_retention({}, segment)) == "--keep 7d0h --keep-bases 2");
  record_retention({days(30), 1}, segment);
  segment = decode_header(encode_header(segment)).value();
  CHECK(retention_text(recorded_retention(segment).value()) == "--keep 30d0h --keep-bases 1");
  CHECK(retention_text(archiver_retention({}, segment)) == "--keep 30d0h --keep-bases 2");
  CHECK(retention_text(archiver_retention({days(1), 5}, segment)) == "--keep 1d0h --keep-bases 5");
}

TEST_CASE("pruning leaves foreign files and links alone") {
  namespace fs = std::filesystem;
  SmallArchive small;
  for (int i = 0; i < 4; ++i) small.close_segment();
  small.begin_timeline();
  small.put("a", "1");
  small.take_base_backup();
  small.close_segment();
  const fs::path top = small.store->address(), old = top / "timeline-000001";
  const fs::path moved = small.directory / "other disk";
  fs::rename(old, moved);
  fs::create_directory_symlink(moved, old);
  fs::rename(old / "0000000002.seg", top / "linked");
  fs::create_symlink(top / "linked", old / "0000000002.seg");
  fs::create_directories(old / "0000000003.seg.part" / "inner");
  fs::create_directory(top / "lost+found");
  std::vector<fs::path> foreign{old / "0000000001.base.copy.part", old / "0000000001.seg.request",
                                old / "0000000001.base.bak", top / "lost+found" / "#12"};
  for (const fs::path& path : foreign) overwrite(path, "foreign");
  overwrite(old / "0000000004.seg.part", "own");
  REQUIRE(small.prune_before(1000));
  foreign.insert(foreign.end(), {old / "0000000002.seg", old / "0000000003.seg.part" / "inner"});
  for (const fs::path& path : foreign) CHECK_MESSAGE(fs::exists(path), path.string());
  CHECK(std::distance(fs::directory_iterator(moved), {}) == 5);
}

TEST_CASE("an upload neither writes through a link nor replaces one") {
  namespace fs = std::filesystem;
  SmallArchive small;
  const std::string target = small.directory / "precious";
  overwrite(target, "precious");
  fs::create_symlink(target, small.path({1, 1}) + ".part");
  fs::create_hard_link(target, small.path({1, 2}) + ".part");
  fs::create_symlink("unmounted", small.path({1, 3}));
  small.close_segment();
  small.close_segment();
  CHECK(test_support::contents(target) == "precious");
  CHECK(fails(small.store->create(ObjectId{1, 3}.name()), Code::kAlreadyExists));
  CHECK(fs::is_symlink(small.path({1, 3})));
}

TEST_CASE("a base leaves out the changes after its revision") {
  SmallArchive small;
  small.put("a", "1");
  small.close_segment();
  ObjectHeader header = small.writer.header();
  header.id.kind = ObjectKind::kBaseBackup;
  small.put("a", "2");
  small.put("b", "1");
  small.close_segment();
  REQUIRE(
      store_base_backup(*small.store, *small.database(), header, small.key, [] { return false; }));
  REQUIRE(small.store->remove(ObjectId{1, 1, ObjectKind::kBaseBackup}.name()));
  CHECK(small.keys_at({.revision = 2}) == "a=1 ");
  CHECK(small.keys_at() == "a=2 b=1 ");
}

}  // namespace
}  // namespace truss::archive_test
