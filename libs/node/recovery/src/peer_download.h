#pragma once

#include <string>

#include "truss/recovery/record_sources.h"

namespace truss::recovery {

/// Verifies the SHA-256 and the pages of the download at `path`, and returns it as a source that is
/// called `name`. Errors: kCorruption if it is incomplete or corrupt; I/O. Thread: any.
Result<RecordSource> open_downloaded_database(PeerRpcService& peer_rpc, FileSystem& files,
                                              const std::string& path, const std::string& name);

/// Downloads the database of the first peer that serves it through its client API, to `path`. This
/// is the only way to get records from etcd. The file is verified as far as its format allows.
/// Errors: that of the last peer tried. Thread: the one that starts the server.
Result<RecordSource> download_peer_database(const RepairPeers& peers, const Services& environment,
                                            const std::string& path);

}  // namespace truss::recovery
