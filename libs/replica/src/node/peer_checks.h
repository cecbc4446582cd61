#pragma once

#include <map>
#include <memory>

#include "node/context.h"
#include "truss/peer/endpoint_owner.h"

namespace truss::replica {

/// Asks the peers what they know about this node, and stops it if it was removed, was left behind
/// by a reset, or is a second directory with a used ID. Until its incarnation is in the log, a node
/// takes no message from a peer that has not responded. A node that was wiped and created again
/// thus never gives its vote to a peer that knew its predecessor. Thread: raft's.
class PeerChecks {
 public:
  PeerChecks(NodeContext& node, std::unique_ptr<peer::NodeQueries> queries)
      : node_(node), queries_(std::move(queries)) {}

  /// Sends the queries that are due.
  void tick();
  bool admits(const raft::Message& message) const;
  void close() { queries_.reset(); }

 private:
  struct Peer {
    std::uint64_t next_query = 0;  ///< a tick
    bool cleared = false;
    bool reported = false;
  };

  bool is_recorded() const;
  void on_response(raft::NodeId id, const Result<std::string>& response);

  NodeContext& node_;
  std::unique_ptr<peer::NodeQueries> queries_;
  std::map<raft::NodeId, Peer> peers_;
};

/// The time that a peer has to respond to a query, including a new TLS connection.
inline constexpr Duration kQueryTimeout = std::chrono::seconds(5);

}  // namespace truss::replica
