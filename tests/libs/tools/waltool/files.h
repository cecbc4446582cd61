#pragma once

#include <doctest/doctest.h>

#include <map>
#include <string>

#include "truss/common/testing/sim_file_system.h"
#include "truss/waltool/directory.h"

/// Puts files on a simulated disk, and changes their databases.
namespace truss::walctl_test {

using Files = std::map<std::string, std::string>;  ///< The keys are paths.

/// Writes and syncs the files and their directories. Each path is appended to `prefix`.
inline void put_files(FileSystem& disk, const Files& files, const std::string& prefix = "") {
  for (const auto& [name, bytes] : files) {
    const std::string path = prefix + name;
    REQUIRE(make_dirs(disk, parent_path(path)));
    const auto file = disk.open(path, {.write = true, .create = true}).value();
    REQUIRE(file->pwrite(bytes, 0));
    REQUIRE(file->sync());
    for (std::string dir = path; dir != "/";) REQUIRE(disk.sync_dir(dir = parent_path(dir)));
  }
}

/// A simulated disk with only these segments, in `/wal`.
struct BareWal {
  explicit BareWal(const Files& segments) { put_files(disk, segments, "/wal/"); }
  waltool::Evidence evidence() { return waltool::Directory(disk, {"/wal", "", ""}).read().value(); }

  testing::SimFileSystem disk;
};

/// Commits `change(tx)` to the database `path`, which gets no page checksums.
void change_db(FileSystem& disk, const std::string& path, const auto& change) {
  const auto db =
      bolt::DB::open(disk, path, {.no_grow_sync = true, .page_checksums = false}).value();
  bolt::Tx tx = db->begin_write().value();
  change(tx);
  REQUIRE(tx.commit());
}

inline void put(bolt::Tx& tx, ByteView bucket, ByteView key, ByteView value) {
  REQUIRE(tx.bucket(bucket).value().value().put(key, value));
}

}  // namespace truss::walctl_test
