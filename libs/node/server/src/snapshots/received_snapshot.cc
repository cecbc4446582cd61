#include "snapshots/received_snapshot.h"

#include "snapshots/db_summary.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/v2_store.h"

namespace truss::server {

std::string received_db_path(const std::string& snap_dir, raft::Index index) {
  return join_path(snap_dir, snap::snap_db_file_name(index));
}

Result<> check_received(FileSystem& files, const std::string& path, const raft::Snapshot& snapshot,
                        CompatLevel level) {
  const auto refuse = [&](const std::string& why) {
    return fail(Code::kFailedPrecondition, path + ": " + why);
  };
  TRUSS_ASSIGN(const auto document, snap::parse_v2_store(snapshot.data.view()));
  TRUSS_ASSIGN(const DbSummary facts, read_db_summary(files, path));
  const std::uint64_t index = facts.meta.consistent_index;
  if (index < snapshot.metadata.index.value()) {
    return refuse("the received database has consistent index " + std::to_string(index) +
                  ", which is older than its snapshot at index " +
                  std::to_string(snapshot.metadata.index.value()));
  }
  const auto version = parse_version(document.version);
  if (version && *version > version_of(level)) {
    return refuse("the cluster version is " + document.version +
                  ", but this member runs at compatibility level " +
                  std::string(level_name(level)) + "; raise --compat");
  }
  return {};
}

}  // namespace truss::server
