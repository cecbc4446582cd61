#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "traffic.h"
#include "upstream.h"

namespace truss::proxy {

/// Multiplexes the lease renewals of any number of clients onto a few streams. Each renewal is
/// forwarded and gets its own response, in the order of the client's requests, so a lease expires
/// at the same time as it would without a proxy.
///
/// Lives on: the proxy's thread.
class KeepAlives {
 public:
  explicit KeepAlives(Upstream& upstream) : upstream_(upstream) {}

  /// Returns the handler for one LeaseKeepAlive call.
  std::shared_ptr<net::StreamHandler> serve(const net::CallContext& call, Traffic::Port port);
  /// Counts one more client with this metadata, until leave() is called.
  void enter(const net::Metadata& metadata) { ++clients_[metadata]; }
  /// Renews the lease once. `done` receives the response, or the error that ended the stream.
  /// Renewals with the same `client` number complete in order.
  void renew(std::int64_t lease, const net::Metadata& metadata, Upstream::Done done,
             std::uint64_t client = 0);

 private:
  class UpstreamStream;
  class Client;
  /// Identifies an upstream stream by the caller's metadata and an index.
  using StreamKey = std::pair<net::Metadata, std::uint64_t>;

  /// Counts one client fewer with this metadata. Closes its streams when the last client leaves.
  void leave(const net::Metadata& metadata);

  Upstream& upstream_;
  std::map<StreamKey, std::shared_ptr<UpstreamStream>> upstream_streams_;
  std::map<net::Metadata, std::size_t> clients_;
  std::uint64_t served_ = 0;  ///< the number of client streams so far; it numbers them
};

}  // namespace truss::proxy
