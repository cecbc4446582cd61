#include "dns/address_order.h"

#include <asio/ip/udp.hpp>
#include <map>

namespace truss::net {
namespace {

/// Connecting a datagram socket only consults the routing table.
bool has_route_to(asio::io_context& context, const std::string& address) {
  constexpr std::uint16_t kDiscardPort = 9;
  std::error_code error;
  const asio::ip::udp::endpoint target(asio::ip::make_address(address, error), kDiscardPort);
  asio::basic_datagram_socket<asio::ip::udp, asio::io_context::executor_type> socket(context);
  if (!error) socket.connect(target, error);
  return !error;
}

/// Lower ranks come first: IPv6, then IPv4, then unique local IPv6, then addresses without a route.
int address_rank(asio::io_context& context, const std::string& address) {
  if (!has_route_to(context, address)) return 3;
  if (address.find(':') == std::string::npos) return 1;
  return address.starts_with("fc") || address.starts_with("fd") ? 2 : 0;
}

}  // namespace

void sort_addresses(asio::io_context& context, std::vector<NameRecord>& addresses) {
  if (addresses.size() < 2) return;
  std::multimap<int, NameRecord> ranked;
  for (const NameRecord& address : addresses) {
    ranked.emplace(address_rank(context, address.host), address);
  }
  addresses.clear();
  for (auto& [rank, address] : ranked) addresses.push_back(std::move(address));
}

}  // namespace truss::net
