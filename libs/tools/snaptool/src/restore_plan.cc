#include <algorithm>
#include <filesystem>

#include "restore_db.h"
#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/cluster/urls.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/common/url.h"
#include "truss/datadir/data_dir.h"
#include "truss/recovery/settings.h"
#include "truss/snaptool/restore.h"
#include "truss/tool/command.h"
#include "truss/tool/next.h"

// What the flags of a restore mean.
namespace truss::snaptool {
namespace {

Result<std::vector<std::string>> advertised_urls(const RestoreOptions& options) {
  if (options.advertise_peer_urls.empty()) return recovery::Settings().advertise_peer_urls;
  auto urls = cluster::normalize_urls(split(options.advertise_peer_urls, ','));
  if (!urls) return fail("--initial-advertise-peer-urls", urls.error());
  return urls;
}

Result<cluster::InitialCluster> initial_cluster_of(const RestoreOptions& options) {
  if (options.initial_cluster.empty()) {
    TRUSS_ASSIGN(auto urls, advertised_urls(options));
    return cluster::InitialCluster{{options.name, std::move(urls)}};
  }
  auto parsed = cluster::parse_initial_cluster(options.initial_cluster);
  if (!parsed || parsed->empty())
    return fail(Code::kInvalidArgument, "--initial-cluster " +
                                            truss::quoted(options.initial_cluster) +
                                            " is not of the form NAME=URL,NAME=URL,...");
  for (const auto& [name, urls] : *parsed) {
    const auto valid = cluster::normalize_urls(urls);
    if (!valid) return fail("--initial-cluster", valid.error());
  }
  return *std::move(parsed);
}

/// Returns whether a DNS lookup could make the two URLs equal.
bool may_resolve_alike(const std::string& a, const std::string& b) {
  const auto is_name = [](std::string_view host) {
    return host.find(':') == std::string_view::npos &&
           host.find_first_not_of("0123456789.") != std::string_view::npos;
  };
  const UrlParts x = split_url(a), y = split_url(b);
  return x.is_http() && x.scheme == y.scheme && x.host_port().port == y.host_port().port &&
         (a == b || is_name(x.host_port().host) || is_name(y.host_port().host));
}

/// The new directory depends only on --initial-cluster, so this check merely catches a wrong
/// --name. etcdutl resolves host names for it. Returns a warning where that would be needed.
Result<std::string> check_advertised(const RestoreOptions& options,
                                     const cluster::InitialCluster& members) {
  if (options.advertise_peer_urls.empty()) return std::string();
  TRUSS_ASSIGN(const auto advertised, advertised_urls(options).transform(cluster::canonical_urls));
  const auto own = cluster::canonical_urls(members.at(options.name));
  if (advertised == own) return std::string();
  const std::string mismatch = "--initial-advertise-peer-urls " + options.advertise_peer_urls +
                               " does not match the URLs that --initial-cluster lists for " +
                               options.name + ": " + join_words(members.at(options.name), ",");
  const auto is_advertised = [&](const auto& member) {
    return cluster::canonical_urls(member.second) == advertised;
  };
  const auto may_be_own = [&](const std::string& url) {
    return std::ranges::any_of(own, [&](const auto& each) { return may_resolve_alike(url, each); });
  };
  if (advertised.size() != own.size() || !std::ranges::all_of(advertised, may_be_own) ||
      std::ranges::any_of(members, is_advertised))
    return fail(Code::kInvalidArgument, mismatch);
  return mismatch + "; the restore uses the latter, so check that both name the same host";
}

Unexpected unknown_name(const RestoreOptions& options) {
  return fail(Code::kInvalidArgument,
              "couldn't find local name " + truss::quoted(options.name) + " in --initial-cluster " +
                  options.initial_cluster + "; choose a member with --name, or use --all-members",
              tool::was_given("--name") ? Suggestion() : tool::retry_with({"--all-members"}));
}

/// Returns the path of `inner` relative to `outer`, or an empty string if it is not inside.
std::string path_below(const std::string& outer, const std::string& inner) {
  const auto resolved = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  };
  const std::filesystem::path relative = resolved(inner).lexically_relative(resolved(outer));
  return relative.empty() || *relative.begin() == ".." ? "" : relative.string();
}

/// What a new volume comes with, and what a restore that was killed leaves.
bool is_no_content(const std::string& name) {
  return name == "lost+found" || name == "member.restoring" || name.starts_with("wal.restoring");
}

Result<> check_vacant(FileSystem& fs, const std::string& flag, const std::string& path,
                      const std::string& allowed = {}) {
  const auto info = fs.stat(path);
  if (!info) return info.error().code == Code::kNotFound ? Result<>() : Unexpected(info.error());
  if (info->directory) {
    TRUSS_ASSIGN(const auto names, fs.list(path));
    const auto may_stay = [&](const std::string& name) {
      return is_no_content(name) || name == allowed || name == allowed + ".restoring";
    };
    if (std::ranges::all_of(names, may_stay)) return {};
  }
  return fail(Code::kAlreadyExists,
              flag + " " + path +
                  " exists and is not empty: choose another directory, or move this one away",
              tool::suggest(tool::typed_with({flag, tool::beside(path, ".new")})));
}

std::string without_trailing_slash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

/// Sets the members and the IDs of `plan`.
Result<> plan_members(const RestoreOptions& options, RestorePlan& plan) {
  recovery::Settings settings;
  settings.initial_cluster_token = options.initial_cluster_token;
  TRUSS_ASSIGN(settings.initial_cluster, initial_cluster_of(options));
  TRUSS_ASSIGN(plan.members, recovery::configured_members(settings));
  const auto self = std::ranges::find(plan.members, options.name, &cluster::Member::name);
  if (self == plan.members.end()) return unknown_name(options);
  TRUSS_ASSIGN(plan.warning, check_advertised(options, settings.initial_cluster));
  plan.self = self->id;
  plan.cluster = recovery::cluster_id(plan.members);
  return {};
}

}  // namespace

Result<> tie_to_content(RestorePlan& plan, RestoreOptions options, const snap::ImageHash& hash) {
  if (!options.ids_from_content) return {};
  options.initial_cluster_token = cluster::recovery_token(
      options.initial_cluster_token,
      {to_hex({hash.data(), hash.size()}), std::to_string(options.bump_revision)});
  return plan_members(options, plan);
}

Result<RestorePlan> plan_restore(FileSystem& fs, const RestoreOptions& options) {
  TRUSS_TRY(cluster::check_revision_bump(options.bump_revision, options.mark_compacted));
  RestorePlan plan;
  plan.data_dir =
      without_trailing_slash(options.data_dir.empty() ? options.name + ".etcd" : options.data_dir);
  plan.wal_dir = without_trailing_slash(datadir::DataDir::at(plan.data_dir, options.wal_dir).wal);
  plan.wal_subdirectory =
      options.wal_dir.empty() ? "member/wal" : path_below(plan.data_dir, plan.wal_dir);
  if (plan.wal_subdirectory == "." && exists(fs, plan.data_dir)) plan.wal_subdirectory.clear();
  const std::string& below = plan.wal_subdirectory;
  if (below == "." || below == "member" || below == "member/snap")
    return fail(Code::kInvalidArgument, "--wal-dir " + options.wal_dir +
                                            " would contain the database; choose a directory of "
                                            "its own, such as " +
                                            plan.data_dir + "/wal");
  TRUSS_TRY(plan_members(options, plan));
  // An empty directory for the WAL may exist already, for example as a mount point.
  const std::string top = below.substr(0, below.find('/'));
  TRUSS_TRY(check_vacant(fs, "--data-dir", plan.data_dir, top == "member" ? "" : top));
  if (!options.wal_dir.empty()) TRUSS_TRY(check_vacant(fs, "--wal-dir", plan.wal_dir));
  return plan;
}

Result<std::vector<RestoreOptions>> each_member(const RestoreOptions& options) {
  if (options.initial_cluster.empty() || !options.wal_dir.empty())
    return fail(Code::kInvalidArgument,
                "--all-members requires --initial-cluster and cannot be combined with --wal-dir");
  TRUSS_ASSIGN(const cluster::InitialCluster members, initial_cluster_of(options));
  std::vector<RestoreOptions> out;
  for (const auto& [name, urls] : members) {
    RestoreOptions& member = out.emplace_back(options);
    member.name = name;
    member.advertise_peer_urls.clear();
    member.data_dir = join_path(options.data_dir, name + ".etcd");
  }
  return out;
}

}  // namespace truss::snaptool
