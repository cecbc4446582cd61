#pragma once

#include <string>
#include <vector>

#include "truss/waltool/evidence.h"

/// Whether a db, a log and the `.snap` files are of one history. Each may be sound and a member
/// start on them, only to serve what no other member has. Pure.
namespace truss::waltool {

struct Mismatch {
  std::string why;
  std::string snap{};  ///< name of the `.snap` that isn't this log's; empty: it is the db
};

/// Holds terms, members and what examine_db() found against each other. Empty if nothing differs.
std::vector<Mismatch> mismatches_of(const Evidence& evidence);

/// The last snapshot that the log's own entries don't lead to: it came from the leader, and entries
/// up to it may never have been committed. 0: none.
raft::Index superseded_through(const Evidence& evidence);

}  // namespace truss::waltool
