#include "truss/tool/member_files.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "truss/test_support/temp_dir.h"

using namespace truss;

TEST_CASE("a member's files are found from any path that belongs to it") {
  PosixFileSystem fs;
  const test_support::TempDir dir;
  const std::string member = dir / "data/member";
  for (const char* folder : {"/wal", "/snap"}) std::filesystem::create_directories(member + folder);
  std::ofstream(member + "/snap/db") << "x";
  std::ofstream(member + "/wal/0.wal") << "x";
  for (const char* path : {"", "/", "/member", "/member/snap", "/member/wal/", "/member/snap/db",
                           "/member/wal/0.wal"}) {
    CAPTURE(path);
    const datadir::DataDir found = datadir::find(fs, dir / "data" + path);
    CHECK(found.wal == member + "/wal");
    CHECK(found.snap == member + "/snap");
    CHECK(found.db == member + "/snap/db");
  }
  CHECK(tool::db_of(fs, dir / "data") == member + "/snap/db");
  CHECK(tool::db_of(fs, member + "/wal/0.wal") == member + "/wal/0.wal");  // returned as is
}

TEST_CASE("other paths have no member files, and a directory without a database is an error") {
  PosixFileSystem fs;
  const test_support::TempDir dir;
  std::ofstream(dir / "backup.db") << "x";
  CHECK(datadir::find(fs, dir.path()).db.empty());
  CHECK(datadir::find(fs, dir / "backup.db").db.empty());
  CHECK(tool::db_of(fs, dir / "backup.db") == dir / "backup.db");
  CHECK(tool::db_of(fs, dir.path()).error().code == Code::kNotFound);
  CHECK(tool::db_of(fs, dir / "nowhere").error().code == Code::kNotFound);
}
