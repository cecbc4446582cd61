#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/net/tls.h"
#include "truss/raft/raw_node.h"

namespace truss::cluster {
class SnapshotSource;
}

namespace truss::peer {

class EndpointOwner;

struct EndpointOptions {
  raft::NodeId id{};             ///< this node; required
  std::uint64_t cluster_id = 1;  ///< nodes reject peers with another cluster ID
  /// Where peers reach this node, as `http://HOST:PORT` or `https://HOST:PORT`; required.
  std::string url{};
  /// The `HOST:PORT` to listen on. The default is that of `url`.
  std::string listen_address{};
  /// Needs a certificate and a key, and https:// in all URLs. With a `ca_file`, peers must present
  /// a certificate of that CA. Otherwise, any process that can connect can change the raft log.
  /// With a PosixFileSystem, each new connection uses the current contents of the files.
  std::optional<net::TlsOptions> tls{};
  /// Internal: see endpoint_owner.h. The owner must outlive the endpoint.
  EndpointOwner* owner = nullptr;
};

/// Connects a raft node to its peers. It has the peer port, a network thread, and the transport of
/// a Truss member. See docs/guides/drive-raft.md.
///
/// Thread: any. Every method, and the destructor, may be called from the callback.
class Endpoint {
 public:
  /// Binds the port and reads the TLS files. `runtime` and `logger` must outlive the endpoint.
  /// Errors: kInvalidArgument for options that cannot work; kUnavailable if the port is in use;
  /// kResourceExhausted without free descriptors; I/O.
  [[nodiscard]] static Result<std::unique_ptr<Endpoint>> open(FileSystem& files, Runtime& runtime,
                                                              Logger& logger,
                                                              const EndpointOptions& options);
  /// Closes all connections, and waits for a callback that runs on another thread. In a forked
  /// child, which must not use the endpoint, the destructor does nothing.
  ~Endpoint();
  Endpoint(const Endpoint&) = delete;
  Endpoint& operator=(const Endpoint&) = delete;

  /// Starts to exchange messages. Tasks on `executor` pass each batch of messages and delivery
  /// reports to `node`, and then call `on_input`, which should process the node's Ready. `executor`
  /// and `node` must outlive the endpoint.
  /// Errors: kFailedPrecondition for a second call; kInvalidArgument if `on_input` is null.
  [[nodiscard]] Result<> start(Executor& executor, raft::RawNode& node,
                               std::function<void()> on_input);

  /// Adds a peer, or changes its URL. This node's own ID is ignored.
  /// Errors: kInvalidArgument for the ID 0, a malformed URL, or a scheme that contradicts `tls`.
  [[nodiscard]] Result<> add_peer(raft::NodeId id, const std::string& url);
  /// Closes the streams to a peer. An unknown ID is ignored.
  void remove_peer(raft::NodeId id);

  /// Queues messages, including snapshots of up to 256 MiB, and never blocks. A message that cannot
  /// be delivered is dropped, which raft tolerates. The reason is logged at a bounded rate.
  void send(std::vector<raft::Message> messages);
  /// Internal: streams a snapshot message and its file to an endpoint that has an owner.
  void send_snapshot(raft::Message message, std::unique_ptr<cluster::SnapshotSource> file);

 private:
  struct Impl;
  explicit Endpoint(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::peer
