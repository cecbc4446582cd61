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

/// Names and addresses, as the system's resolver knows them. Thread: one that may block.
struct NameLookups {
  /// Every name of an address, without a last dot.
  std::function<std::vector<std::string>(const std::string& address)> names_of;
  std::function<std::vector<std::string>(const std::string& name)> addresses_of;
  static NameLookups of_system();
};

/// Whether a peer's connection comes from where its certificate says: from one of its addresses, or
/// from a host that one of its names stands for. Certificates without either are good anywhere.
/// *Source:* etcd checkCertSAN.
///
/// Thread: any.
class AddressCheck {
 public:
  /// Looks all names up side by side: the first that fits lets the peer in.
  explicit AddressCheck(Runtime& runtime);
  /// With look-ups of the caller's, which run one after the other.
  AddressCheck(Runtime& runtime, NameLookups lookups);
  ~AddressCheck();
  AddressCheck(const AddressCheck&) = delete;
  AddressCheck& operator=(const AddressCheck&) = delete;

  /// Calls `done` once with nothing or, in etcd's words, why not: at once where no name must be
  /// looked up, else from a thread of its own.
  void check(const net::CertificateNames& names, const std::string& address,
             std::function<void(std::string trouble)> done);

 private:
  struct Inquiry;
  void begin(const std::shared_ptr<Inquiry>& inquiry);
  void look_up(const std::shared_ptr<Inquiry>& inquiry, net::LookupKind kind,
               const std::string& name);
  void take(Inquiry& inquiry, net::LookupKind kind, const std::vector<std::string>& found);

  Clock& clock_;
  const NameLookups lookups_;  ///< empty: `resolver_`
  net::Resolver resolver_;
  /// Peers connect often: until when an answer counts. Lives on `loop_`.
  std::map<std::pair<std::string, std::vector<std::string>>, MonoTime> good_until_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::peer
