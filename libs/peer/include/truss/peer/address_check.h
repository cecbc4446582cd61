#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/executor.h"
#include "truss/net/resolver.h"
#include "truss/net/tls.h"

namespace truss::peer {

/// Replacements for the forward and reverse DNS lookups. An empty function uses the resolver.
struct NameLookups {
  /// Returns all names of an address, without trailing dots.
  std::function<std::vector<std::string>(const std::string& address)> names_of;
  std::function<std::vector<std::string>(const std::string& name)> addresses_of;
};

/// Checks that a peer connects from a host that its certificate names: either one of the
/// certificate's IP addresses, or an address that matches one of its DNS names. A certificate with
/// neither is accepted from any address. Source: etcd checkCertSAN.
///
/// Thread: any.
class AddressCheck {
 public:
  /// Uses the system's DNS configuration. All names are resolved concurrently, and the first match
  /// accepts the peer.
  explicit AddressCheck(Runtime& runtime);
  /// Uses the caller's lookup functions, which are called sequentially.
  AddressCheck(Runtime& runtime, NameLookups lookups);
  ~AddressCheck();
  AddressCheck(const AddressCheck&) = delete;
  AddressCheck& operator=(const AddressCheck&) = delete;

  /// Calls `done` once, with an empty string if the address is accepted, or otherwise with etcd's
  /// error text. `done` runs immediately if no lookup is needed, and otherwise on an internal
  /// thread.
  void check(const net::CertificateNames& names, const std::string& address,
             std::function<void(std::string error)> done);

 private:
  struct Inquiry;
  void begin(const std::shared_ptr<Inquiry>& inquiry);
  void look_up(const std::shared_ptr<Inquiry>& inquiry, net::LookupKind kind,
               const std::string& name);
  void take(Inquiry& inquiry, net::LookupKind kind, const std::vector<std::string>& found);

  Clock& clock_;
  const NameLookups lookups_;  ///< if empty, `resolver_` is used
  net::Resolver resolver_;
  /// Caches successful checks until the stored time, because peers connect often. Accessed only on
  /// `loop_`.
  std::map<std::pair<std::string, std::vector<std::string>>, MonoTime> good_until_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::peer
