#pragma once

#include <map>
#include <memory>

#include "node/context.h"
#include "truss/peer/endpoint_owner.h"

namespace truss::replica {

/// A node exchanges raft messages with a peer only after one of them has described itself to the
/// other, and their histories agree. The one that starts later always asks, so a node that was
/// wiped and created again neither votes for nor overwrites a peer that knew its predecessor. The
/// queries are repeated, and also stop a node that was removed or left behind by a reset. Thread:
/// raft's.
class PeerChecks {
 public:
  PeerChecks(NodeContext& node, std::unique_ptr<peer::NodeQueries> queries)
      : node_(node), queries_(std::move(queries)) {}

  /// Sends the queries that are due.
  void tick();
  /// Makes all queries due.
  void ask_soon();
  /// Takes the description of a node that has asked or responded.
  void meet(const Description& peer);
  bool trusts(raft::NodeId id) const { return trusted_.contains(id); }
  void close() { queries_.reset(); }

 private:
  static constexpr std::uint64_t kAsking = UINT64_MAX;

  void on_response(raft::NodeId id, const Result<std::string>& response);

  NodeContext& node_;
  std::unique_ptr<peer::NodeQueries> queries_;
  std::map<raft::NodeId, std::uint64_t> next_query_;  ///< a tick for each member
  /// The incarnation of each trusted node. A node that lags may not know all of them as members.
  std::map<raft::NodeId, std::uint64_t> trusted_;
  std::uint64_t strangers_ = 0;
};

/// The time that a peer has to respond to a query, including a new TLS connection.
inline constexpr Duration kQueryTimeout = std::chrono::seconds(5);

}  // namespace truss::replica
