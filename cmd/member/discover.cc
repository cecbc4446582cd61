#include "discover.h"

#include "signals.h"
#include "truss/discovery/srv_cluster.h"
#include "truss/server/vocabulary.h"

namespace truss::member {
namespace {

/// Whether the member already has a write-ahead log.
bool has_data(const server::Config& config, FileSystem& files) {
  const auto names = files.list(config.dir().wal);
  return names && !names->empty();
}

std::string urls_text(const server::Config& config) {
  return cluster::initial_cluster_text({{config.name, config.advertise_peer_urls}});
}

Result<std::string> by_dns(const DiscoveryOptions& how, const server::Config& config) {
  const EndAtStopSignal interruptible;
  SeededRandom random(entropy64());
  discovery::SrvLookup lookup(random);
  return discovery::initial_cluster_by_srv(lookup, how.srv_domain, how.srv_suffix, config.name,
                                           config.advertise_peer_urls);
}

/// Registers this member with a v2 discovery URL or a v3 discovery cluster, and returns the initial
/// cluster. The URL or the discovery token becomes the cluster token.
Result<std::string> by_registry(const DiscoveryOptions& how, server::Config& config,
                                FileSystem& files, Clock& clock, Logger& logger,
                                const discovery::Pause& pause) {
  config.initial_cluster_token = how.url.empty() ? how.where.token : how.url;
  const raft::NodeId id =
      server::compute_member_id(config.advertise_peer_urls, config.initial_cluster_token);
  const discovery::InitialMember self{server::id_text(id), urls_text(config)};
  if (!how.url.empty()) {
    logger.warn("V2 discovery is deprecated!", {});
    return discovery::join_by_url(how.url, how.proxy, self, clock, logger, pause);
  }
  discovery::RegistryCluster where = how.where;
  if (how.secure) {
    const EndAtStopSignal interruptible;  // A file can be a pipe.
    TRUSS_ASSIGN(where.client.channel.tls, net::TlsContext::load(files, how.tls));
  }
  return discovery::join_by_cluster(where, self, clock, logger, pause);
}

}  // namespace

Result<> discover(const DiscoveryOptions& how, Options& options, FileSystem& files, Clock& clock,
                  Logger& logger, const discovery::Pause& pause) {
  server::Config& config = options.server;
  if (!how.enabled()) return {};
  if (has_data(config, files)) {
    logger.warn("discovery is ignored since cluster already initialized; valid logs are found",
                {{"data-dir", std::string_view(config.data_dir)}});
    return {};
  }
  TRUSS_ASSIGN(const std::string found, how.srv_domain.empty()
                                            ? by_registry(how, config, files, clock, logger, pause)
                                            : by_dns(how, config));
  const auto cluster = server::parse_initial_cluster(found);
  if (!cluster) return fail(Code::kInvalidArgument, "discovery: invalid peer URL in " + found);
  logger.info("discovered the members of the new cluster", {{"cluster", std::string_view(found)}});
  config.initial_cluster = *cluster;
  // Without a peer CA file, the members' certificates must be valid for the SRV domain.
  if (!how.srv_domain.empty() && options.tls.peers.ca_file.empty()) {
    options.tls.peer_calls.server_name = how.srv_domain;
  }
  return {};
}

}  // namespace truss::member
