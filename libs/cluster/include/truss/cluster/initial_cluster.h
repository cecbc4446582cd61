#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace truss::cluster {

/// Peer URLs of each member of a new cluster, by name, as given in `--initial-cluster`.
using InitialCluster = std::map<std::string, std::vector<std::string>>;

/// Parses `a=http://h1:2380,b=http://h2:2380,a=…` into names and URLs. The URLs are not validated.
/// Returns nullopt if an item has no `=`, an empty name or an empty URL.
std::optional<InitialCluster> parse_initial_cluster(std::string_view text);
/// Returns the text that parse_initial_cluster() reads.
std::string initial_cluster_text(const InitialCluster& cluster);

/// Normalizes a URL for comparison only. Member IDs are computed from the URL as it was written.
std::string canonical_url(const std::string& written);
/// Normalizes each URL and sorts the list.
std::vector<std::string> canonical_urls(std::vector<std::string> urls);

}  // namespace truss::cluster
