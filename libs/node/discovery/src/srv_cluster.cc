#include "truss/discovery/srv_cluster.h"

#include <algorithm>
#include <map>

#include "truss/common/join.h"
#include "truss/common/url.h"
#include "truss/net/resolver.h"

namespace truss::discovery {
namespace {

std::string service_name(const std::string& service, const std::string& suffix) {
  return suffix.empty() ? service : service + "-" + suffix;
}

/// Formats `host:port`, with brackets around an IPv6 address.
std::string joined(const std::string& host, std::uint16_t port) {
  const bool v6 = host.find(':') != std::string::npos;
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

/// Returns the numeric address that Go's ResolveTCPAddr would pick (IPv4 if possible) and the port.
Result<std::string> resolved_address(const net::NameRecords& found, const std::string& port) {
  if (!found) return fail(Code::kNotFound, found.error().message);
  return net::preferred_address(*found) + " " + port;
}

Result<std::string> resolve(const std::string& host_port) {
  const HostPort address = split_host_port(host_port);
  const std::string host(address.host);
  const std::string port(address.port.value_or("0"));
  return resolved_address(net::Resolver().await(net::LookupKind::kAddresses, {host}).front(), port);
}

std::vector<net::NameRecords> resolve_targets(const std::vector<SrvRecord>& records) {
  std::vector<std::string> targets;
  targets.reserve(records.size());
  for (const SrvRecord& record : records) {
    // A target is fully qualified, so the search domains must not be tried.
    const std::string& host = record.target;
    const bool qualified = host.find('.') != std::string::npos && !net::is_numeric_host(host);
    targets.push_back(qualified ? host + "." : host);
  }
  return net::Resolver().await(net::LookupKind::kAddresses, targets);
}

struct Search {
  SrvLookup& lookup;
  const std::string& domain;
  const std::string& own_name;
  std::map<std::string, std::string> own_urls;  ///< keyed by resolved address
};

/// Returns the members in the SRV records of one service, each as `name=url`. As in etcd, a record
/// with this member's address gets its name, and the others are numbered. Unusable records are
/// skipped. If none is left, the last error is returned.
Result<std::vector<std::string>> members_of(Search& search, const std::string& service,
                                            const std::string& scheme) {
  TRUSS_ASSIGN(const auto records, search.lookup.look_up(service, search.domain));
  std::vector<std::string> out;
  Error last_error{Code::kNotFound, "no SRV record of _" + service + " resolves to an address"};
  int unnamed = 0;
  const auto targets = resolve_targets(records);
  for (std::size_t i = 0; i < records.size(); ++i) {
    const std::string host = joined(records[i].target, records[i].port);
    const auto address = resolved_address(targets[i], std::to_string(records[i].port));
    if (!address) {
      last_error = address.error();
      continue;
    }
    const auto own = search.own_urls.find(*address);
    const bool is_own = own != search.own_urls.end();
    const std::string name = is_own ? search.own_name : std::to_string(unnamed++);
    if (is_own && !own->second.starts_with(scheme + "://")) {
      last_error = {Code::kInvalidArgument,
                    "bootstrap at " + scheme + "://" + host + " from DNS for " + service +
                        " has scheme mismatch with expected peer " + own->second};
      continue;
    }
    out.push_back(name + "=" + scheme + "://" + host);
  }
  if (out.empty()) return Unexpected(last_error);
  return out;
}

std::string lookup_error_text(const Error& a, const Error& b) {
  return "error querying DNS SRV records: " + a.message + "; " + b.message;
}

}  // namespace

Result<std::string> initial_cluster_by_srv(SrvLookup& lookup, const std::string& domain,
                                           const std::string& suffix, const std::string& own_name,
                                           const std::vector<std::string>& urls) {
  Search search{lookup, domain, own_name, {}};
  for (const std::string& url : urls) {
    TRUSS_ASSIGN(const std::string address, resolve(std::string(split_url(url).rest)));
    search.own_urls[address] = url;
  }
  const auto secure = members_of(search, service_name("etcd-server-ssl", suffix), "https");
  const auto plain = members_of(search, service_name("etcd-server", suffix), "http");
  if (!secure && !plain) {
    return fail(Code::kNotFound, lookup_error_text(secure.error(), plain.error()));
  }
  auto members = secure.value_or(std::vector<std::string>());
  if (plain) members.insert(members.end(), plain->begin(), plain->end());
  std::string out = join_words(members, ",");
  const auto is_own = [&](const std::string& member) { return member.starts_with(own_name + "="); };
  if (std::ranges::any_of(members, is_own)) return out;
  return fail(Code::kNotFound, "cannot find local etcd member \"" + own_name +
                                   "\" in SRV records: no record resolves to the address of "
                                   "--initial-advertise-peer-urls; found " +
                                   out);
}

Result<std::vector<ClientEndpoint>> client_endpoints_by_srv(SrvLookup& lookup,
                                                            const std::string& domain,
                                                            const std::string& suffix) {
  std::vector<ClientEndpoint> out;
  std::vector<Error> errors;
  for (const std::string scheme : {"https", "http"}) {
    const std::string service = scheme == "https" ? "etcd-client-ssl" : "etcd-client";
    const auto records = lookup.look_up(service_name(service, suffix), domain);
    if (!records) {
      errors.push_back(records.error());
      continue;
    }
    for (const SrvRecord& record : *records) {
      out.push_back({scheme + "://" + joined(record.target, record.port), record});
    }
  }
  if (errors.size() < 2) return out;
  return fail(Code::kNotFound, lookup_error_text(errors[0], errors[1]));
}

}  // namespace truss::discovery
