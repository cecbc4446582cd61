#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/waltool/data_dir.h"

/// Checks whether the members of a cluster hold the same entries. Equal indexes and terms do not
/// prove that: a member restarted with --force-new-cluster moves to the next term, and so do the
/// remaining members when they elect a leader.
namespace truss::waltool {

/// The keys that a range of entries writes.
struct WrittenKeys {
  static constexpr std::size_t kMaxListed = 1000;
  std::vector<std::string> keys;  ///< the first kMaxListed keys, in ascending order
  std::uint64_t count = 0;        ///< the total number of keys
};

/// Describes the part of a member's WAL that diverges from another member's WAL.
struct Divergence {
  raft::Index first;       ///< the first index at which another WAL has a different entry
  raft::Index last;        ///< the index of the last entry in this WAL
  bool committed = false;  ///< this member considers its entry at `first` committed
  bool alone = false;      ///< this member committed the entries alone, after --force-new-cluster
  bool majority = false;   ///< a majority committed the entries: `committed` and not `alone`
  WrittenKeys wrote;       ///< the keys that this member's entries write, starting at `first`
  WrittenKeys lacks;       ///< the keys that the divergent entries of WAL `other` write
  /// The position, in the input, of the best WAL that differs from this one.
  std::size_t other = 0;
};

struct LogOfMember {
  DataDir dir;
  raft::Index commit;  ///< the highest index that the member knows to be committed
};

/// Compares the WALs entry by entry, by type, term and payload. Returns one result per WAL; its
/// `first` is 0 if no other WAL diverges from it. Uses 4 bytes of memory per entry. If the WALs
/// diverge, the comparison takes three times as long as reading them once.
/// *Errors:* those of each_entry().
Result<std::vector<Divergence>> compare_histories(FileSystem& fs,
                                                  const std::vector<LogOfMember>& logs);

}  // namespace truss::waltool
