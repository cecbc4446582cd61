// Parses arbitrary bytes as resolv.conf, nsswitch.conf, hosts and a DNS response, and checks
// limits.
#include <sys/socket.h>

#include <cstdint>

#include "dns/address_records.h"
#include "dns/name_settings.h"
#include "truss/common/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace truss::net;  // NOLINT: one file
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string_view first_line = text.substr(0, text.find('\n'));
  const DnsSettings settings = parse_resolv_conf(text, first_line);
  TRUSS_CHECK(!settings.servers.empty() && settings.servers.size() <= 3 && settings.attempts > 0);
  for (const std::string_view name : {first_line, std::string_view("peer")}) {
    for (const std::string& query : names_to_query(settings, name))
      TRUSS_CHECK(query.size() <= 253);
    for (const std::string& address : addresses_in_hosts(text, name)) {
      (void)names_in_hosts(text, address);
    }
  }
  const std::size_t sources = parse_nsswitch_conf(text).size();
  TRUSS_CHECK(sources == 1 || sources == 2);
  for (const int family : {AF_INET, AF_INET6}) {
    TRUSS_CHECK(address_records(family, text).size() <= size / 15);
  }
  return 0;
}
