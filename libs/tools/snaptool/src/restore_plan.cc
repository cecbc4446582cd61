#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <string_view>

#include "truss/cluster/member.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/common/url.h"
#include "truss/datadir/data_dir.h"
#include "truss/snaptool/restore.h"
#include "truss/tool/next.h"

// What the flags of a restore mean.
namespace truss::snaptool {
namespace {

/// Source: types.NewURLs.
Result<> check_url(const std::string& url) {
  const auto bad = [&](const char* why) {
    return fail(Code::kInvalidArgument, "peer URL " + truss::quoted(url) + why);
  };
  const UrlParts parts = split_url(url);
  if (parts.is_unix()) return parts.rest.empty() ? bad(" has no address") : Result<>();
  if (!parts.is_http()) return bad(" must use http, https, unix or unixs");
  if (!parts.path.empty()) return bad(" must not contain a path");
  if (!parse_port(parts.host_port().port.value_or(""))) {
    return bad(" must be of the form http://host:port");
  }
  return {};
}

using Cluster = std::map<std::string, std::vector<std::string>>;

Result<Cluster> parse_cluster(const std::string& text) {
  Cluster out;
  for (const std::string& part : split(text, ',')) {
    if (trim_space(part).empty()) continue;
    const std::size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return fail(Code::kInvalidArgument,
                  "--initial-cluster: " + truss::quoted(part) + " is not of the form NAME=URL");
    }
    const std::string url = tidy_url(part.substr(equals + 1));
    TRUSS_TRY(check_url(url));
    out[part.substr(0, equals)].push_back(url);
  }
  std::set<std::string> seen;
  for (auto& [name, urls] : out) {
    std::sort(urls.begin(), urls.end());
    for (const std::string& url : urls) {
      if (seen.insert(url).second) continue;
      return fail(Code::kInvalidArgument, "--initial-cluster lists the URL " + url + " twice");
    }
  }
  return out;
}

Result<> check_advertised(const RestoreOptions& options, const std::vector<std::string>& own) {
  std::vector<std::string> advertised = split(options.advertise_peer_urls, ',');
  for (std::string& url : advertised) url = tidy_url(url);
  for (const std::string& url : advertised) TRUSS_TRY(check_url(url));
  std::sort(advertised.begin(), advertised.end());
  if (advertised == own) return {};
  std::string want;
  for (const std::string& url : own) want += (want.empty() ? "" : ",") + url;
  return fail(Code::kInvalidArgument,
              "--initial-advertise-peer-urls " + options.advertise_peer_urls +
                  " does not match the URLs that --initial-cluster lists for " + options.name +
                  ": " + want);
}

/// What a new volume comes with, and what a restore that was killed leaves.
bool is_no_content(const std::string& name) {
  return name == "lost+found" || name == "member.restoring" || name.starts_with("wal.restoring");
}

Result<> check_vacant(FileSystem& fs, const std::string& flag, const std::string& path) {
  const auto info = fs.stat(path);
  if (!info) return info.error().code == Code::kNotFound ? Result<>() : Unexpected(info.error());
  if (info->directory) {
    TRUSS_ASSIGN(const auto names, fs.list(path));
    if (std::ranges::all_of(names, is_no_content)) return {};
  }
  return fail(Code::kAlreadyExists,
              flag + " " + path +
                  " exists and is not empty: choose another directory, or move this one away" +
                  tool::next_line(tool::typed_with({flag, tool::beside(path, ".new")})));
}

std::string without_trailing_slash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

}  // namespace

Result<RestorePlan> plan_restore(FileSystem& fs, const RestoreOptions& options) {
  TRUSS_TRY(cluster::check_revision_bump(options.bump_revision, options.mark_compacted));
  RestorePlan plan;
  plan.data_dir =
      without_trailing_slash(options.data_dir.empty() ? options.name + ".etcd" : options.data_dir);
  plan.wal_dir = without_trailing_slash(datadir::DataDir::at(plan.data_dir, options.wal_dir).wal);
  const std::string text = options.initial_cluster.empty() ? options.name + "=http://localhost:2380"
                                                           : options.initial_cluster;
  TRUSS_ASSIGN(const Cluster cluster, parse_cluster(text));
  const auto self = cluster.find(options.name);
  if (self == cluster.end()) {
    return fail(Code::kInvalidArgument, "couldn't find local name " + truss::quoted(options.name) +
                                            " in --initial-cluster " + text);
  }
  TRUSS_TRY(check_advertised(options, self->second));
  std::vector<raft::NodeId> ids;
  for (const auto& [name, urls] : cluster) {
    const raft::NodeId id = cluster::compute_member_id(urls, options.initial_cluster_token);
    plan.members.push_back({.id = id, .peer_urls = urls, .name = name});
    ids.push_back(id);
    if (name == options.name) plan.self = id;
  }
  std::sort(plan.members.begin(), plan.members.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  plan.cluster = cluster::compute_cluster_id(std::move(ids));
  TRUSS_TRY(check_vacant(fs, "--data-dir", plan.data_dir));
  if (!options.wal_dir.empty()) TRUSS_TRY(check_vacant(fs, "--wal-dir", plan.wal_dir));
  return plan;
}

}  // namespace truss::snaptool
