#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/snaptool/endpoint.h"

/// Finds out which of several addresses belong to one cluster.
namespace truss::snaptool {

/// What the server at one address reports about its cluster.
struct ClusterReport {
  std::string address;
  std::uint64_t cluster_id = 0;  ///< 0 if unknown
  std::uint64_t member_id = 0;   ///< 0 if unknown
  std::vector<client::Member> members{};
  std::optional<Error> error{};  ///< why the server reported nothing

  bool rejects_user() const { return error && error->code == Code::kUnauthenticated; }
};

/// Asks each address of `endpoint` in turn. An address that fails gets a report with an error.
std::vector<ClusterReport> report_clusters(FileSystem& files, Clock& clock,
                                           const Endpoint& endpoint);

/// Returns whether the reports prove two clusters: the IDs differ, only one server accepts the
/// user, or they share no member, as after --force-new-cluster.
bool in_different_clusters(const ClusterReport& a, const ClusterReport& b);

/// Returns a sentence that names two addresses in different clusters, or an empty string.
std::string describe_mixed_clusters(const std::vector<ClusterReport>& reports);

/// The meaning of a repeated --endpoints. The last value names the cluster, and earlier values can
/// only add members of that cluster.
struct ClusterChoice {
  bool identified = false;          ///< whether any member of the cluster responded
  std::vector<std::string> used{};  ///< starts with the addresses of the last value
  std::vector<std::string> ignored{};
};

/// An address that does not respond belongs to a cluster if that cluster's member list has it.
ClusterChoice choose_cluster(const std::vector<ClusterReport>& earlier,
                             const std::vector<ClusterReport>& last);

}  // namespace truss::snaptool
