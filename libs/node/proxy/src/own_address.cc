#include "own_address.h"

#include <algorithm>

#include "truss/common/url.h"
#include "truss/net/resolver.h"

namespace truss::proxy {
namespace {

/// The timeout for resolving the host names.
constexpr Duration kOwnAddressLimit = std::chrono::seconds(2);

struct TcpAddress {
  std::string host;
  std::string port;
};

Result<TcpAddress> split(const std::string& address) {
  const auto parts = split_host_port(address);
  if (!parts.port || parts.port->empty()) {
    return fail(Code::kInvalidArgument, "address " + address + ": missing port in address");
  }
  const bool wildcard = parts.host.empty() || parts.host == "::";  // the same as 0.0.0.0
  return TcpAddress{wildcard ? "0.0.0.0" : std::string(parts.host), std::string(*parts.port)};
}

/// Treats a name server failure as "no addresses for now". Only a nonexistent name is an error.
net::NameRecords known_addresses(const net::NameRecords& found) {
  if (found) return found;
  if (found.error().code != Code::kNotFound) return {};
  return fail(Code::kInvalidArgument, found.error().message);
}

}  // namespace

Result<> check_not_self(const std::vector<std::string>& targets,
                        const std::string& listen_address) {
  TRUSS_ASSIGN(const TcpAddress here, split(listen_address));
  // Only targets with the proxy's own port need a lookup. The proxy's own host is resolved last.
  std::vector<std::string> suspects;
  std::vector<std::string> hosts;
  for (const std::string& target : targets) {
    TRUSS_ASSIGN(const TcpAddress there, split(target));
    if (there.port != here.port) continue;
    suspects.push_back(target);
    hosts.push_back(there.host);
  }
  if (suspects.empty()) return {};
  hosts.push_back(here.host);
  const auto found = net::Resolver().await(net::LookupKind::kAddresses, hosts, kOwnAddressLimit);
  TRUSS_ASSIGN(const auto own_addresses, known_addresses(found.back()));
  for (std::size_t i = 0; i < suspects.size(); ++i) {
    TRUSS_ASSIGN(const auto target_addresses, known_addresses(found[i]));
    const auto same = std::find_first_of(
        target_addresses.begin(), target_addresses.end(), own_addresses.begin(),
        own_addresses.end(), [](const auto& a, const auto& b) { return a.host == b.host; });
    if (same == target_addresses.end()) continue;
    return fail(Code::kInvalidArgument,
                "endpoint " + suspects[i] + " resolves to " + same->host +
                    ", the address that the proxy itself listens on (" + listen_address +
                    "); set --endpoints to the client addresses of the members");
  }
  return {};
}

}  // namespace truss::proxy
