#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/error.h"
#include "truss/common/log.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/net/tls.h"
#include "truss/peer/endpoint.h"
#include "truss/peer/queries.h"
#include "truss/snap/db_receiver.h"

/// What replica::Node needs from an Endpoint beyond messages. This header can change.
namespace truss::peer {

/// Gives an Endpoint snapshots in files, removed members and flow control.
class EndpointOwner {
 public:
  virtual ~EndpointOwner() = default;

  // The executor of the raft node calls these methods.

  /// Returns false to drop a message before raft sees it.
  virtual bool admit(const raft::Message& message) = 0;
  /// Follows each Endpoint::send_snapshot(), after raft has received the report.
  virtual void on_snapshot_sent(raft::NodeId to, bool delivered) = 0;
  /// A peer has responded that this node was removed.
  virtual void on_removed() = 0;

  // The network thread calls these methods, which must not block.

  virtual bool is_removed(raft::NodeId id) const = 0;
  /// Returns the response to NodeQueries::describe().
  virtual std::string describe(ByteView request) = 0;

  // The transport's file executor calls these methods, which may block.

  virtual Result<std::unique_ptr<snap::DbReceiver>> receive_file(
      std::optional<std::uint64_t> size_bytes) = 0;
  /// Returns the transfer that an earlier process has left, or null.
  virtual std::unique_ptr<snap::DbReceiver> resume_file() = 0;
  /// Checks the received file of a snapshot. After an error, raft does not see the snapshot.
  virtual Result<> check_file(const raft::Snapshot& snapshot) = 0;
};

/// Errors: kInvalidArgument for the ID 0, a malformed URL, or a scheme that contradicts `tls`.
Result<> check_node_address(raft::NodeId id, const std::string& url, bool tls);

/// Asks other nodes for their EndpointOwner::describe(). It needs no Endpoint. Thread: any.
class NodeQueries {
 public:
  /// `runtime` and `logger` must outlive the object. Errors: as for Endpoint::open().
  static Result<std::unique_ptr<NodeQueries>> open(FileSystem& files, Runtime& runtime,
                                                   Logger& logger,
                                                   const std::optional<net::TlsOptions>& tls);
  /// Calls `done` once within `timeout`, on any thread. Errors: as for cluster::PeerQueries.
  void describe(const std::string& url, std::string request, Duration timeout,
                Queries::Callback<std::string> done);

 private:
  std::unique_ptr<net::IoThread> thread_;
  std::optional<Queries> queries_;
};

/// Responds to the queries for a node that is not running, and to nothing else.
class QueryListener {
 public:
  /// Listens where an Endpoint would. A network thread calls `describe` for the response to each
  /// request, until the listener is destroyed. Errors: as for Endpoint::open().
  static Result<std::unique_ptr<QueryListener>> open(FileSystem& files, Clock& clock,
                                                     Logger& logger, const EndpointOptions& options,
                                                     std::function<std::string(ByteView)> describe);

 private:
  std::unique_ptr<net::IoThread> thread_;
  std::optional<net::Server> server_;
};

}  // namespace truss::peer
