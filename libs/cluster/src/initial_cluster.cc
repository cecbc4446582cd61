#include "truss/cluster/initial_cluster.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "truss/common/spelling.h"

namespace truss::cluster {
namespace {

/// Cuts `text` at the first `separator` and returns the part before it.
std::string_view take_part(std::string_view& text, char separator) {
  const std::size_t end = std::min(text.find(separator), text.size());
  const std::string_view part = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return part;
}

}  // namespace

std::optional<InitialCluster> parse_initial_cluster(std::string_view text) {
  InitialCluster out;
  while (!text.empty()) {
    std::string_view url = take_part(text, ',');
    if (trim_space(url).empty()) continue;
    const std::size_t sign = url.find('=');
    if (sign == std::string_view::npos || sign == 0 || sign + 1 == url.size()) return std::nullopt;
    out[std::string(url.substr(0, sign))].push_back(tidy_url(url.substr(sign + 1)));
  }
  return out;
}

std::string initial_cluster_text(const InitialCluster& cluster) {
  std::string out;
  for (const auto& [name, urls] : cluster) {
    for (const std::string& url : urls) out += (out.empty() ? "" : ",") + name + "=" + url;
  }
  return out;
}

namespace {

/// Normalizes a host: `[0:0::0001]` becomes `[::1]`, `[::ffff:10.0.0.1]` becomes `10.0.0.1`, and
/// names become lower case.
std::string canonical_host(const std::string& host) {
  in6_addr address{};
  if (!host.starts_with('[') ||
      ::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &address) != 1) {
    return ascii_lower(host);
  }
  std::array<char, INET6_ADDRSTRLEN> buffer{};
  const std::string text = ::inet_ntop(AF_INET6, &address, buffer.data(), INET6_ADDRSTRLEN);
  const bool ipv4 = text.starts_with("::ffff:") && text.find('.') != std::string::npos;
  return ipv4 ? text.substr(text.rfind(':') + 1) : "[" + text + "]";
}

}  // namespace

std::string canonical_url(const std::string& written) {
  std::string url = tidy_url(written);
  if (!url.starts_with("http://") && !url.starts_with("https://")) return url;
  const std::size_t host = url.find("://") + 3;
  const std::size_t colon = url.rfind(':');
  if (colon < host) return url;
  const std::size_t port = std::min(url.find_first_not_of('0', colon + 1), url.size());
  return url.substr(0, host) + canonical_host(url.substr(host, colon - host)) + ":" +
         url.substr(port);
}

std::vector<std::string> canonical_urls(std::vector<std::string> urls) {
  for (std::string& url : urls) url = canonical_url(url);
  std::sort(urls.begin(), urls.end());
  return urls;
}

}  // namespace truss::cluster
