#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/waltool/data_dir.h"

/// Whether the members of a cluster hold the same entries. Equal index and term don't prove it: a
/// member that --force-new-cluster made go on alone takes the next term, as the others do.
namespace truss::waltool {

/// Keys that some entries write.
struct WrittenKeys {
  static constexpr std::size_t kMaxListed = 1000;
  std::vector<std::string> keys;  ///< the first of them, ascending
  std::uint64_t count = 0;        ///< of all
};

/// How a member's log goes on where another has different entries.
struct Parting {
  raft::Index first;       ///< the first entry that another has differently
  raft::Index last;        ///< the last one here
  bool committed = false;  ///< this member knows its own ones to be committed
  bool alone = false;      ///< --force-new-cluster made it commit them by itself
  bool majority = false;   ///< so a majority committed them
  WrittenKeys wrote;       ///< by the entries from `first` on
  WrittenKeys lacks;       ///< what the best of the others wrote there
  std::size_t other = 0;   ///< that one
};

struct LogOfMember {
  DataDir dir;
  raft::Index commit;  ///< highest entry that it knows to be committed
};

/// Compares the logs entry by entry, by type, term and payload. One result for each log, with
/// `first` 0 where no other has different entries. Takes 4 bytes of memory an entry, and three
/// times as long as reading the logs where they differ.
/// *Errors:* those of each_entry().
Result<std::vector<Parting>> compare_histories(FileSystem& fs,
                                               const std::vector<LogOfMember>& logs);

}  // namespace truss::waltool
