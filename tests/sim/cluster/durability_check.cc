#include "durability_check.h"

#include "truss/apply/db_summary.h"
#include "truss/server/vocabulary.h"
#include "truss/wal/maintenance.h"

namespace truss::simulator {

std::optional<std::string> check_database_behind_wal(FileSystem& files,
                                                     const std::string& data_dir) {
  const std::string wal_dir = data_dir + "/member/wal";
  const auto database = server::read_db_summary(files, data_dir + "/member/snap/db");
  const auto snapshots = wal::valid_snapshots(files, wal_dir);
  if (!database || !snapshots || snapshots->empty()) return std::nullopt;
  const auto state = wal::verify(files, wal_dir, snapshots->back().mark);
  if (!state || database->meta.consistent_index <= state->commit.value()) return std::nullopt;
  return "has a database at index " + std::to_string(database->meta.consistent_index) +
         ", but its WAL is committed only up to index " + std::to_string(state->commit.value());
}

}  // namespace truss::simulator
