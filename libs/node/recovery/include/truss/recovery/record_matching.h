#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/recovery/record_sources.h"

namespace truss::recovery {

/// Returns a source of last resort for `target`, or nullopt unless that is one of the two states of
/// the file at `path`, to which nobody may write.
///
/// A source in another state cannot tell which of its records the target has. A corrupt leaf still
/// holds the checksum of each record, however. This source replaces a corrupt record, in memory,
/// with a record from `other_sources` that has this checksum, and then verifies the leaf against
/// its parent. Unless `wal_dir` is empty, it also tries the key and the value of each put in that
/// WAL.
std::optional<RecordSource> matching_source(PeerRpcService& peer_rpc, FileSystem& files,
                                            const std::string& path, const DatabaseState& target,
                                            const std::vector<RecordSource>& other_sources,
                                            const std::string& wal_dir);

}  // namespace truss::recovery
