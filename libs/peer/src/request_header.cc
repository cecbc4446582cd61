#include "truss/peer/request_header.h"

#include <algorithm>

#include "truss/cluster/release.h"
#include "truss/common/check.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/common/url.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

constexpr std::string_view kAssumedVersion = "2.0.0";
constexpr cluster::Version kFirstWithStreams{2, 1, 0};

/// Returns the version without its patch number, which peers do not compare.
std::optional<cluster::Version> minor_version_in(std::string_view header) {
  const auto version = cluster::parse_version(header.empty() ? kAssumedVersion : header);
  return version ? std::optional(version->minor_only()) : std::nullopt;
}

cluster::Version own_version(const Identity& who) {
  const auto version = cluster::parse_version(who.server_version);
  TRUSS_CHECK(version.has_value(), who.server_version);
  return version->minor_only();
}

}  // namespace

net::Metadata raft_headers(const Identity& who, std::optional<raft::NodeId> to) {
  net::Metadata fields = {{"X-Server-From", id_text(who.self.value())},
                          {"X-Server-Version", who.server_version},
                          {"X-Min-Cluster-Version", std::string(kMinClusterVersion)},
                          {"X-Etcd-Cluster-Id", id_text(who.cluster.value())}};
  if (to) fields.emplace_back("X-Raft-To", id_text(to->value()));
  if (!who.peer_urls.empty()) fields.emplace_back("X-Peerurls", join_words(who.peer_urls, ","));
  return fields;
}

Gate check_gate(const net::HttpRequest& request, const Identity& who) {
  const auto version = minor_version_in(request.header("x-server-version"));
  const auto minimum = minor_version_in(request.header("x-min-cluster-version"));
  const cluster::Version own_minimum = *minor_version_in(kMinClusterVersion);
  if (!version || !minimum || *version < own_minimum || *minimum > own_version(who)) {
    return Gate::kIncompatibleVersion;
  }
  const bool same = request.header("x-etcd-cluster-id") == id_text(who.cluster.value());
  return same ? Gate::kPass : Gate::kClusterMismatch;
}

bool is_dial_for(const Identity& who, const net::HttpRequest& request) {
  const auto to = parse_id(request.header("x-raft-to"));
  if (!to) return false;
  if (*to == who.self.value()) return true;
  const std::string host = ascii_lower(request.header("host"));
  bool only_unix = !who.peer_urls.empty();
  for (const std::string& advertised : who.peer_urls) {
    const std::string url = ascii_lower(tidy_url(advertised));
    if (split_url(url).authority == host) return true;
    only_unix = only_unix && split_url(url).is_unix();
  }
  return only_unix;  // The Host field need not name a unix socket.
}

bool reports_removal(const net::HttpResponse& response, const Identity& who) {
  return response.status == 403 &&
         response.header("x-etcd-cluster-id") == id_text(who.cluster.value());
}

RemoteVersion check_remote_version(std::string_view header, const Identity& who) {
  const auto version = minor_version_in(header);
  if (!version) return RemoteVersion::kNoStreams;
  if (*version >= own_version(who)) return RemoteVersion::kFine;
  return *version < kFirstWithStreams ? RemoteVersion::kNoStreams : RemoteVersion::kFine;
}

}  // namespace truss::peer
