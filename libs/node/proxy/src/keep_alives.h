#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "traffic.h"
#include "upstream.h"

namespace truss::proxy {

/// Renewals of leases, over few streams whatever the number of clients; those of one lease that
/// come while one is under way share its answer. Nothing is renewed for which no client has asked
/// just then, so that a lease ends as soon as without a proxy.
///
/// Lives on: the proxy's thread.
class KeepAlives {
 public:
  explicit KeepAlives(Upstream& upstream) : upstream_(upstream) {}

  /// The handler of one LeaseKeepAlive call.
  std::shared_ptr<net::StreamHandler> serve(const net::CallContext& call, Traffic::Port port);
  /// One more who renews with this metadata, until leave().
  void enter(const net::Metadata& metadata) { ++clients_[metadata]; }
  /// One renewal. `done` gets the answer, or what ended the stream.
  void renew(std::int64_t lease, const net::Metadata& metadata, Upstream::Done done);

 private:
  class Line;
  class Client;
  /// Who asks, as a refusal ends the stream; and its number.
  using LineKey = std::pair<net::Metadata, std::uint64_t>;

  /// One client less with this metadata: the last closes the lines.
  void leave(const net::Metadata& metadata);

  Upstream& upstream_;
  std::map<LineKey, std::shared_ptr<Line>> lines_;
  std::map<net::Metadata, std::size_t> clients_;
};

}  // namespace truss::proxy
