#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"

/// The messages with which a member compares its committed log with that of a peer. Format:
/// protobuf.
namespace truss::extensions {

/// The request is a CommitCheckRequest, and the response is a CommitCheckResponse.
inline constexpr const char* kCommitCheckExtension = "commit-check";

/// How a member's log began.
enum class LogOrigin : std::uint8_t {
  kOther,         ///< the member has joined its cluster, or the origin is unknown
  kBootstrapped,  ///< the member is one of the initial members, and was never restored
  kChosen,        ///< a restore or --force-new-cluster has chosen the member's data
};

/// Asks a member about the entry at `index`. The leader of `term` describes its whole log, and
/// every other member describes only its committed entries.
struct CommitCheckRequest {
  raft::NodeId from{};
  raft::NodeId leader{};  ///< may be absent
  raft::Term term{};
  raft::Index index{};

  std::string encode() const;
  static std::optional<CommitCheckRequest> decode(ByteView bytes);
};

/// A responder that does not list the requester as a member states only its origin.
struct CommitCheckResponse {
  LogOrigin origin = LogOrigin::kOther;
  bool leads = false;                       ///< the responder is still the requested leader
  raft::Index last_index{};                 ///< set if `leads`
  raft::SnapshotMark commit{};              ///< the responder's last committed entry
  raft::Term term{};                        ///< of the requested entry; 0 if unknown
  std::optional<std::uint32_t> checksum{};  ///< of that entry's data, if it is still in memory
  /// The responder's leader, once the responder has checked it. Its log contains `commit`.
  raft::NodeId leader{};
  raft::Term leader_term{};

  std::string encode() const;
  static std::optional<CommitCheckResponse> decode(ByteView bytes);
};

}  // namespace truss::extensions
