#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/extension.h"
#include "truss/cluster/member.h"
#include "truss/raft/types.h"

/// The report of a member that has stopped because its cluster lacks its committed entries. The
/// marker file `member/lost-commit` holds the same message. Format: protobuf.
namespace truss::extensions {

/// The request is an encoded LostCommit without its peers, and the response is empty.
inline constexpr const char* kLostCommitExtension = "lost-commit";

struct LostCommit {
  raft::NodeId member{};  ///< the member that holds the entries
  cluster::ClusterId cluster{};
  raft::Index commit{};  ///< that member's commit index
  raft::NodeId leader{};
  raft::Term leader_term{};
  raft::Index conflict{};                ///< a committed entry that the leader lacks or contradicts
  std::vector<cluster::Member> peers{};  ///< the IDs and peer URLs of the members to notify

  std::string encode() const;
  /// Returns nullopt if the bytes are malformed or name no member.
  static std::optional<LostCommit> decode(ByteView bytes);
  /// Returns the request that notifies a peer.
  cluster::ExtensionRequest report() const;
};

}  // namespace truss::extensions
