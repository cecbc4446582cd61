#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"

/// The messages with which a member fetches the entries that its corrupt WAL has lost. Format: both
/// reuse the fields of a raft message.
namespace truss::extensions {

inline constexpr const char* kLostEntriesExtension = "wal";

struct EntryRequest {
  raft::Index after;         ///< the entry before the wanted ones
  raft::SnapshotMark later;  ///< a later entry that the sender had

  std::string encode() const;
  static Result<EntryRequest> decode(ByteView bytes);
};

struct EntryResponse {
  std::vector<raft::Entry> entries;  ///< consecutive wanted entries
  raft::SnapshotMark last;           ///< the most recent entry that the peer can ever have had
  bool has_lost = false;             ///< the peer has lost data too

  std::string encode() const;
  static Result<EntryResponse> decode(ByteView bytes);
};

}  // namespace truss::extensions
