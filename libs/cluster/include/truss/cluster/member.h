#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/strong.h"
#include "truss/raft/types.h"

namespace truss::cluster {

using ClusterId = Strong<struct ClusterIdTag>;

/// One member of a cluster.
struct Member {
  raft::NodeId id;
  std::vector<std::string> peer_urls{};
  bool is_learner = false;
  std::string name{};                      ///< empty until the member publishes its attributes
  std::vector<std::string> client_urls{};  ///< empty until the member publishes its attributes

  bool started() const { return !name.empty(); }
  friend bool operator==(const Member&, const Member&) = default;
};

/// Computes a member ID: the first eight bytes of the SHA-1 of the sorted peer URLs, the token and,
/// for a member added at run time, the Unix time in decimal. Source: membership.computeMemberId.
raft::NodeId compute_member_id(std::vector<std::string> peer_urls, std::string_view token,
                               std::int64_t unix_seconds = 0);
/// Computes the ID of a new cluster: the first eight bytes of the SHA-1 of the sorted member IDs,
/// each encoded big-endian.
ClusterId compute_cluster_id(std::vector<raft::NodeId> members);

/// Formats an ID in hex without leading zeros (`d906e0ff60cc6fb6`), as used in bolt keys, v2 paths
/// and logs.
std::string id_text(std::uint64_t id);
inline std::string id_text(raft::NodeId id) { return id_text(id.value()); }
inline std::string id_text(ClusterId id) { return id_text(id.value()); }

}  // namespace truss::cluster
