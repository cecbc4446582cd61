#include "truss/snaptool/cluster_choice.h"

#include <algorithm>

#include "truss/client/endpoint.h"
#include "truss/client/error_kind.h"
#include "truss/cluster/member.h"
#include "truss/common/join.h"

namespace truss::snaptool {
namespace {

/// A learner serves only the status, and some releases of etcd reserve the status for root.
ClusterReport report_cluster(FileSystem& files, Clock& clock, const Endpoint& endpoint) {
  const auto server = connect(files, clock, endpoint);
  if (!server) return {.address = endpoint.address, .error = server.error()};
  const auto status = (*server)->status();
  ClusterReport out{.address = endpoint.address};
  out.members = (*server)->members().value_or(std::vector<client::Member>());
  // A gRPC proxy can list itself, without an ID.
  std::erase_if(out.members, [](const client::Member& member) { return member.id == 0; });
  if (status) {
    out.cluster_id = status->header.cluster_id;
    out.member_id = status->header.member_id;
  } else if (out.members.empty()) {
    out.error = status.error();
    if (client::failed_with(status, client::ErrorKind::kNoUser))
      out.error->code = Code::kUnauthenticated;
  }
  return out;
}

/// Whether exactly one member advertises `address`, and is not the member that responded. Any
/// cluster may advertise an address such as localhost:2379 for all of its members.
bool lists_other_member(const ClusterReport& report, const std::string& address) {
  const auto advertises = [&](const client::Member& member) {
    return std::ranges::count(member.client_urls, client::dial_address(address),
                              client::dial_address) > 0;
  };
  return report.members.size() > 1 && std::ranges::count_if(report.members, advertises) == 1 &&
         std::ranges::find_if(report.members, advertises)->id != report.member_id;
}

/// Whether the report `known` proves that `other` is in the same cluster.
bool confirms_member(const ClusterReport& known, const ClusterReport& other) {
  if (known.error || in_different_clusters(known, other)) return false;
  const bool comparable = (known.cluster_id != 0 && other.cluster_id != 0) ||
                          (!known.members.empty() && !other.members.empty());
  return comparable || lists_other_member(known, other.address);
}

std::string describe_cluster(const ClusterReport& report) {
  if (report.rejects_user()) return report.address + " rejects the user";
  std::string out = report.address + " is in ";
  out += report.cluster_id == 0 ? "a cluster" : "cluster " + cluster::id_text(report.cluster_id);
  return report.members.empty() ? out : out + " of size " + std::to_string(report.members.size());
}

}  // namespace

std::vector<ClusterReport> report_clusters(FileSystem& files, Clock& clock,
                                           const Endpoint& endpoint) {
  std::vector<ClusterReport> out;
  Endpoint one = endpoint;
  for (const std::string& address : split(endpoint.address, ',')) {
    one.address = address;
    if (!address.empty()) out.push_back(report_cluster(files, clock, one));
  }
  return out;
}

bool in_different_clusters(const ClusterReport& a, const ClusterReport& b) {
  if (a.error || b.error) return (a.rejects_user() && !b.error) || (b.rejects_user() && !a.error);
  if (a.cluster_id != 0 && b.cluster_id != 0 && a.cluster_id != b.cluster_id) return true;
  if (a.members.empty() || b.members.empty()) return false;
  // Clusters that were created with the same flags have the same IDs, but one member has one list.
  const auto urls = &client::Member::client_urls;
  if (a.member_id != 0 && a.member_id == b.member_id)
    return !std::ranges::is_permutation(a.members, b.members, {}, urls, urls);
  // A member that lags behind may not know a newer member yet, but the newer one knows it.
  const auto same_member = [](const client::Member& x, const client::Member& y) {
    return x.id == y.id &&
           (x.client_urls.empty() || y.client_urls.empty() || x.client_urls == y.client_urls);
  };
  return std::ranges::find_first_of(a.members, b.members, same_member) == a.members.end();
}

std::string describe_mixed_clusters(const std::vector<ClusterReport>& reports) {
  for (const ClusterReport& a : reports) {
    for (const ClusterReport& b : reports) {
      if (in_different_clusters(a, b))
        return "the endpoints belong to different clusters (" + describe_cluster(a) + ", and " +
               describe_cluster(b) + ")";
    }
  }
  return {};
}

ClusterChoice choose_cluster(const std::vector<ClusterReport>& earlier,
                             const std::vector<ClusterReport>& last) {
  ClusterChoice out;
  const ClusterReport* named = nullptr;
  for (const ClusterReport& report : last) {
    out.used.push_back(report.address);
    if (named == nullptr && !report.error) named = &report;
  }
  for (const ClusterReport& report : earlier) {
    const auto is_listed = [&](const ClusterReport& down) { return confirms_member(report, down); };
    if (named == nullptr && std::ranges::any_of(last, is_listed)) named = &report;
  }
  out.identified = named != nullptr;
  for (const ClusterReport& report : earlier) {
    if (std::ranges::count(out.used, report.address) > 0) continue;
    const bool belongs = named != nullptr && confirms_member(*named, report);
    (belongs ? out.used : out.ignored).push_back(report.address);
  }
  return out;
}

}  // namespace truss::snaptool
