#include "truss/bolt/live_check.h"

#include <doctest/doctest.h>

#include "support.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

/// A database whose writer commits three times after every few pages that the check has read.
struct BusyFile {
  BusyFile() {
    for (const char* name : {"a", "b"}) {
      fill(*db, name, 0, kKeys, "first value");
      for (int n = kKeys / 2; n < kKeys; n += 100) fill(*db, name, n, n + 1, mark(name, n));
    }
  }
  static std::string mark(const std::string& name, int n) { return "mark " + name + key_of(n); }

  LiveCheck check(int leaves_between_commits) {
    leaves = 0;
    const auto write = [&](double) -> Result<> {
      if (++leaves % leaves_between_commits != 0) return {};
      for (const char* name : {"a", "b", "a"}) {
        const int n = leaves * 7 % (kKeys / 3);
        fill(*db, name, n, n + 3, "later value");
      }
      return {};
    };
    return must(check_live(
        fs, "/db", [](const std::string&) {}, write));
  }

  static constexpr int kKeys = 1000;
  truss::testing::SimFileSystem fs;
  std::unique_ptr<DB> db = open_db(fs, "/db", {.page_size = 1024, .page_checksums = true});
  int leaves = 0;
};

}  // namespace

TEST_CASE_FIXTURE(BusyFile, "live check: commits cause neither faults nor a second reading") {
  CHECK(check(1'000'000).states == 1);
  const int quiet_leaves = leaves;
  for (const int period : {1, 3, 10}) {
    const LiveCheck busy = check(period);
    CHECK(busy.faults == 0);
    CHECK(busy.states > 5);
    CHECK(leaves == quiet_leaves);
  }
}

TEST_CASE_FIXTURE(BusyFile, "live check: each corrupt page is reported once") {
  const std::string image = must(read_file(fs, "/db"));
  const auto file = must(fs.open("/db", {.write = true}));
  for (auto at = image.find("mark "); at != std::string::npos; at = image.find("mark ", at + 1))
    must(file->pwrite("M", at));
  for (const int period : {1, 4}) CHECK(check(period).faults == 10);
}

}  // namespace truss::bolt::testing
