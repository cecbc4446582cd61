#include "truss/recovery/snap_files.h"

#include "truss/cluster/membership.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/v2_store.h"

namespace truss::recovery {

Result<raft::Snapshot> read_snap_file(FileSystem& files, const std::string& dir,
                                      raft::SnapshotMark mark) {
  constexpr std::uint64_t kMaxFileBytes = std::uint64_t{512} << 20;
  TRUSS_ASSIGN(const std::string bytes,
               read_file(files, join_path(dir, snap::snap_file_name(mark)), kMaxFileBytes));
  return snap::decode_snap_file(bytes);
}

raft::Snapshot make_snapshot(raft::SnapshotMark mark, const snap::V2Membership& membership) {
  raft::Snapshot snapshot;
  snapshot.metadata = {cluster::conf_state_of(membership.members), mark.index, mark.term};
  snapshot.data = SharedBytes::copy(snap::write_v2_store(membership));
  return snapshot;
}

}  // namespace truss::recovery
