#pragma once

#include "key_space.h"
#include "leased_write.h"
#include "range_cache.h"
#include "traffic.h"
#include "truss/common/clock.h"
#include "upstream.h"

namespace truss::proxy {

/// Proxies the KV service and caches responses for serializable ranges.
///
/// Lives on: the proxy's thread.
class KvProxy {
 public:
  /// All references must outlive this object. Only `ordered_reads` and `leasing_prefix` of
  /// `options` are used.
  KvProxy(Upstream& upstream, const KeySpace& space, net::IoThread& thread, Clock& clock,
          const GrpcProxyOptions& options);

  void install(net::Server& server, Traffic& traffic);
  /// Adds the metrics of the cache.
  void show(MetricsText& out) const;

  /// Must be called with every response from the cluster, before a client sees it.
  void observe(ByteView response);
  /// Clears the cache. Called when permissions may have changed.
  void forget() { cache_.clear(); }

 private:
  void range(const net::CallContext& call, SharedBytes bytes, Upstream::Done done);
  /// Sends a range to the cluster, and caches its response under `key`.
  void fetch(Upstream::Call call, std::string key, etcdserverpb::RangeRequest request,
             Upstream::Done done);
  template <class Request, class Response>
  void change(std::string_view path, const net::CallContext& call, SharedBytes bytes,
              Upstream::Done done);
  /// Performs the request as a LeasedWrite. Returns false, and does nothing, if leasing is disabled
  /// or the request cannot change a key.
  template <class Request>
  bool change_leased(const net::CallContext& call, const Request& request, Upstream::Done& done);
  /// Sends one transaction of a LeasedWrite, with the metadata and deadline of `like`.
  void transact(const Upstream::Call& like, etcdserverpb::TxnRequest txn,
                LeasedWrite::Answer answer);

  Upstream& upstream_;
  const KeySpace& space_;
  net::IoThread& thread_;
  Clock& clock_;
  const bool ordered_reads_;
  const KeySpace leases_;  ///< has an empty prefix if leasing is disabled
  RangeCache cache_;
  std::int64_t highest_revision_ = 0;  ///< in any response so far
  std::uint64_t hits_ = 0;
  std::uint64_t misses_ = 0;
  const std::shared_ptr<bool> alive_ =
      std::make_shared<bool>();  ///< timers can outlive this object
};

}  // namespace truss::proxy
