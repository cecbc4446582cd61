#include "truss/cluster/initial_cluster.h"

#include <algorithm>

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

}  // namespace truss::cluster
