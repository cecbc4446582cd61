#include "truss/recovery/snap_files.h"

#include "truss/cluster/membership.h"
#include "truss/snap/v2_store.h"

namespace truss::recovery {

raft::Snapshot make_snapshot(raft::SnapshotMark mark, const snap::V2Membership& membership) {
  raft::Snapshot snapshot;
  snapshot.metadata = {cluster::conf_state_of(membership.members), mark.index, mark.term};
  snapshot.data = SharedBytes::copy(snap::write_v2_store(membership));
  return snapshot;
}

}  // namespace truss::recovery
