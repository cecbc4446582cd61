#include "options/urls.h"

#include <arpa/inet.h>

#include "truss/cluster/urls.h"
#include "truss/common/bytes.h"
#include "truss/common/url.h"

namespace truss::member {
namespace {

/// Removes the brackets from an IPv6 host: returns `::1` for `[::1]`.
std::string bare(const std::string& host) {
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  return bracketed ? host.substr(1, host.size() - 2) : host;
}

bool is_ip(std::string host) {
  host = bare(host);
  unsigned char buffer[sizeof(in6_addr)];
  return inet_pton(AF_INET, host.c_str(), buffer) == 1 ||
         inet_pton(AF_INET6, host.c_str(), buffer) == 1;
}

}  // namespace

Result<std::vector<std::string>> urls(const Settings& settings, std::string_view name) {
  const auto given = settings.list(name);
  if (given.empty()) return std::vector<std::string>{};
  auto normal = cluster::normalize_urls(given);
  if (!normal) {
    return refused("invalid value " + truss::quoted(settings.text(name)) + " for flag -" +
                   std::string(name) + ": " + normal.error().message);
  }
  return normal;
}

Result<std::vector<std::string>> listen_urls(const Settings& settings, std::string_view name) {
  TRUSS_ASSIGN(auto out, urls(settings, name));
  for (const std::string& url : out) TRUSS_TRY(listen_address(url));
  return out;
}

Result<std::string> listen_address(const std::string& url) {
  TRUSS_ASSIGN(const cluster::Url parsed, cluster::parse_url(url));
  if (parsed.scheme == "unix" || parsed.scheme == "unixs") return "unix:" + parsed.host;
  const std::string host = parsed.host.substr(0, parsed.host.rfind(':'));
  if (host != "localhost" && !is_ip(host)) {
    return refused("expected IP in URL for binding (" + url + ")");
  }
  return parsed.host;
}

/// Returns the first host in `urls` that is a specific, non-loopback IP address, or an empty
/// string.
std::string own_address(const std::vector<std::string>& urls) {
  for (const std::string& url : urls) {
    const auto parsed = cluster::parse_url(url);
    if (!parsed) continue;
    const std::string host = parsed->host.substr(0, parsed->host.rfind(':'));
    const bool unusable = host.starts_with("127.") || host == "[::1]" || host == "0.0.0.0" ||
                          host == "[::]" || !is_ip(host);
    if (!unusable) return bare(host);
  }
  return {};
}

bool wants_tls(const std::string& url) { return split_url(url).is_tls(); }

}  // namespace truss::member
