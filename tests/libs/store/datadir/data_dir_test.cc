#include "truss/datadir/data_dir.h"

#include <doctest/doctest.h>

namespace truss::datadir {

TEST_CASE("data directory: the paths follow etcd's layout, and only the WAL can be elsewhere") {
  CHECK(DataDir::at("d/").wal == "d/member/wal");
  CHECK_FALSE(DataDir::at("d").has_separate_wal());
  const DataDir dir = DataDir::at("d", "/log");
  CHECK(dir.has_separate_wal());
  CHECK(dir.db == "d/member/snap/db");
  CHECK(dir.lost_data() == "d/member/lost-data");
  CHECK(DataDir::in_member("d/member.old").db == "d/member.old/snap/db");
}

TEST_CASE("data directory: markers are recognized by name") {
  for (const char* name : {"wal-location", "lost-data.entries", "rejoin-as-voter", "remember.undo"})
    CHECK(DataDir::is_marker(name));
  CHECK_FALSE(DataDir::is_marker("backup.db"));
}

}  // namespace truss::datadir
