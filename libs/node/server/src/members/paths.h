#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/mvcc/checkpoint.h"
#include "truss/server/config.h"

namespace truss::server {

/// The paths inside a data directory, which has etcd's layout: `<data-dir>/member/{snap,wal}`.
struct DataDir {
  explicit DataDir(const Config& config)
      : data(config.data_dir),
        member(join_path(data, "member")),
        snap(join_path(member, "snap")),
        db(join_path(snap, "db")),
        checkpoint(join_path(member, mvcc::kCheckpointDirName)),
        wal_location(join_path(member, "wal-location")),
        default_wal(join_path(member, "wal")),
        wal(config.wal_dir.empty() ? default_wal : config.wal_dir) {}

  bool has_separate_wal() const { return wal != default_wal; }

  std::string data;
  std::string member;
  std::string snap;
  std::string db;
  std::string checkpoint;
  std::string wal_location;  ///< exists once a Truss member has run in this directory
  std::string default_wal;
  std::string wal;
};

}  // namespace truss::server
