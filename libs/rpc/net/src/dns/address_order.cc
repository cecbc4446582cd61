#include "dns/address_order.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <map>

namespace truss::net {
namespace {

/// Connecting a datagram socket only consults the routing table.
bool has_route_to(const std::string& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* parsed = nullptr;
  if (::getaddrinfo(address.c_str(), "9", &hints, &parsed) != 0) return false;
  const int fd = ::socket(parsed->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool routed = fd >= 0 && ::connect(fd, parsed->ai_addr, parsed->ai_addrlen) == 0;
  if (fd >= 0) ::close(fd);
  ::freeaddrinfo(parsed);
  return routed;
}

int address_rank(const std::string& address) {
  if (!has_route_to(address)) return 3;
  if (address.find(':') == std::string::npos) return 1;
  return address.starts_with("fc") || address.starts_with("fd") ? 2 : 0;
}

}  // namespace

void sort_addresses(std::vector<NameRecord>& addresses) {
  if (addresses.size() < 2) return;
  std::multimap<int, NameRecord> ranked;
  for (const NameRecord& address : addresses) ranked.emplace(address_rank(address.host), address);
  addresses.clear();
  for (auto& [rank, address] : ranked) addresses.push_back(std::move(address));
}

}  // namespace truss::net
