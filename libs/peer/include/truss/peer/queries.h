#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/net/io_thread.h"
#include "truss/net/tls.h"
#include "truss/peer/bodies.h"
#include "truss/peer/types.h"
#include "truss/peer/url_choice.h"

namespace truss::peer {

/// The short questions that a member asks another one, over HTTP. Answers come on the net thread
/// (or inside the call). Thread: any.
///
/// A query for any URL of a peer that the transport knows goes to that peer's current URL. A caller
/// that tries the URLs in order therefore starts with the one that works, and still reaches all.
class Queries final : public cluster::PeerQueries {
 public:
  /// `tls`: for https URLs. `local_address`: to call from; empty: the kernel chooses.
  Queries(net::IoThread& thread, Runtime& runtime, net::TlsProvider tls = nullptr,
          std::string local_address = {}, UrlChoice choice = {});
  ~Queries() override;  ///< stop()
  Queries(const Queries&) = delete;
  Queries& operator=(const Queries&) = delete;

  void members(const std::string& url, Duration timeout, Callback<PeerMembers> done) override;
  void version(const std::string& url, Duration timeout, Callback<PeerVersions> done) override;
  void downgrade_enabled(const std::string& url, Duration timeout, Callback<bool> done) override;
  void lease_renew(const std::string& url, std::int64_t id, Duration timeout,
                   Callback<std::int64_t> done) override;
  void lease_time_to_live(const std::string& url, std::int64_t id, bool keys, Duration timeout,
                          Callback<PeerLease> done) override;
  void promote(const std::string& url, raft::NodeId id, Duration timeout,
               Callback<std::vector<Member>> done) override;
  void hash_kv(const std::string& url, ClusterId cluster, std::int64_t revision, Duration timeout,
               Callback<PeerHashKv> done) override;
  void slot_hashes(const std::string& url, ClusterId cluster, std::int64_t revision,
                   Duration timeout, Callback<SlotHashes> done) override;
  void slot_keys(const std::string& url, ClusterId cluster, const SlotKeysRequest& request,
                 Duration timeout, Callback<SlotKeys> done) override;
  void call_extension(const std::string& url, const cluster::ExtensionRequest& request,
                      Duration timeout, Callback<std::string> done) override;
  void resolve(const std::string& url, Duration timeout, Callback<std::string> done) override;

  void stop() override;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::peer
