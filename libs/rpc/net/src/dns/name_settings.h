#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/common/clock.h"

/// The system's settings for name resolution. They are interpreted as by Go's own resolver, which
/// the releases of etcd use. Lines that cannot be understood are ignored.
namespace truss::net {

/// The contents of /etc/resolv.conf.
struct DnsSettings {
  std::vector<std::string> servers;  ///< one to three, such as `10.0.0.1:53` or `[::1]:53`
  std::vector<std::string> search;   ///< domains without a trailing dot
  int ndots = 1;
  int attempts = 2;  ///< for each server
  Duration timeout = std::chrono::seconds(5);
  bool rotate = false;
  bool single_request = false;
  bool use_tcp = false;
};

/// Without a search list, the domain of `host_name` is searched.
DnsSettings parse_resolv_conf(std::string_view text, std::string_view host_name);
/// Returns the fully qualified names to query for `name`, in order and without trailing dots. The
/// list is empty if `name` is not a valid domain name.
std::vector<std::string> names_to_query(const DnsSettings& settings, std::string_view name);

enum class NameSource : std::uint8_t { kHostsFile, kDns };
/// Returns the one or two sources that the `hosts` line of /etc/nsswitch.conf selects, in order.
std::vector<NameSource> parse_nsswitch_conf(std::string_view text);

/// Return the addresses of a name, or the names of an address, from the text of /etc/hosts.
std::vector<std::string> addresses_in_hosts(std::string_view text, std::string_view name);
std::vector<std::string> names_in_hosts(std::string_view text, std::string_view address);

struct NameSettings {
  DnsSettings dns;
  std::vector<NameSource> sources;
  std::string hosts;  ///< the text of /etc/hosts
};

/// Reads the three files. A missing or unreadable file counts as empty.
NameSettings read_name_settings();

/// Returns `name` without its trailing dot, if it has one.
std::string_view unrooted(std::string_view name);

}  // namespace truss::net
