#pragma once

#include <string>
#include <vector>

#include "truss/waltool/evidence.h"

/// Checks that the database, the WAL and the `.snap` files come from the same cluster history. If
/// they do not, each file may be valid and the member may start, but it would serve data that no
/// other member has. These functions do no I/O.
namespace truss::waltool {

struct Mismatch {
  std::string why;
  /// The `.snap` file that does not match the WAL. Empty if the database is the mismatched file.
  std::string snap{};
};

/// Compares terms, members and the findings of examine_db(). The result is empty if they all match.
std::vector<Mismatch> mismatches_of(const Evidence& evidence);

/// Returns the index of the last snapshot that does not follow from the WAL's own entries, or 0 if
/// there is none. Such a snapshot came from the leader, so the local entries up to that index may
/// never have been committed.
raft::Index superseded_through(const Evidence& evidence);

}  // namespace truss::waltool
