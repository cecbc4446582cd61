#include "cluster.h"

#include <algorithm>

#include "truss/recovery/lost_data.h"
#include "truss/server/errors.h"

namespace truss::simulator {

Cluster::Cluster(std::uint64_t seed, const FaultSelection& faults, TraceSink sink)
    : scheduler(seed),
      configuration(draw_configuration(dice("configuration"), faults)),
      trace(scheduler.world().clock(), std::move(sink)),
      network(scheduler.world(), trace, configuration, [this](const std::string& url) {
        const auto host = std::ranges::find(hosts_, url, &Host::url);
        return host != hosts_.end() && host->process() != nullptr && !host->paused();
      }) {
  if (configuration.uses(Fault::kOlderCopy)) {
    network.is_unaware_of_loss = [this](const std::string& url) {
      Host& host = *std::ranges::find(hosts_, url, &Host::url);
      return host.on_older_copy && !host.has_file(host.config.dir().lost_data());
    };
  }
  server::InitialCluster initial;
  for (int i = 0; i < configuration.initial_members; ++i) {
    const Host& host = add_host();
    initial[host.name] = {host.url};
  }
  for (Host& host : hosts_) host.config.initial_cluster = initial;
}

/// A process can refer to other hosts, so all processes end before the first host is destroyed.
Cluster::~Cluster() {
  for (Host& host : hosts_) host.kill();
}

Host& Cluster::add_host() {
  return hosts_.emplace_back(*this, std::string(1, static_cast<char>('a' + hosts_.size())),
                             configuration.sites[hosts_.size() % configuration.sites.size()]);
}

std::vector<Host*> Cluster::active_hosts() {
  std::vector<Host*> out;
  for (Host& host : hosts_) {
    if (!host.leaving || member_on(host)) out.push_back(&host);
  }
  return out;
}

const std::vector<server::Member>& Cluster::members() {
  for (Host& host : hosts_) {
    if (host.server() == nullptr) continue;
    const raft::Index applied = host.server()->maintenance().status().applied;
    if (applied <= members_index_) continue;
    members_index_ = applied;
    members_ = *host.server()->members();
  }
  return members_;
}

std::optional<server::Member> Cluster::member_on(const Host& host) {
  for (const server::Member& member : members()) {
    if (member.peer_urls.front() == host.url) return member;
  }
  return std::nullopt;
}

std::vector<Host*> Cluster::voters() {
  std::vector<Host*> out;
  for (const server::Member& member : members()) {
    const auto host = std::ranges::find(hosts_, member.peer_urls.front(), &Host::url);
    if (!member.is_learner && host != hosts_.end()) out.push_back(&*host);
  }
  return out;
}

Host* Cluster::leader() {
  Host* found = nullptr;
  for (Host& host : hosts_) {
    if (host.server() == nullptr || !host.server()->maintenance().status().is_leader) continue;
    if (found == nullptr || host.server()->term() > found->server()->term()) found = &host;
  }
  return found;
}

bool Cluster::can_do_without(const Host& host) {
  const std::size_t missing = std::ranges::count_if(active_hosts(), [&](const Host* other) {
    return other == &host || other->in_minority || other->leaving;
  });
  return 2 * missing < voters().size();
}

Result<> Cluster::add_member(const Connection& connection, Duration timeout,
                             const std::vector<std::string>& peer_urls, bool learner) {
  const Call<server::ApplyResponse> request = [&](server::Server& s, auto done) {
    s.cluster().add(peer_urls, learner, std::move(done));
  };
  TRUSS_ASSIGN(const auto response, call(connection, timeout, request));
  const server::Member& added = std::get<server::MembersResult>(response.result).changed;
  membership_check_.acknowledge_member(added.id, !learner);
  return {};
}

Result<> Cluster::remove_member(const Connection& connection, Duration timeout, raft::NodeId id) {
  const Call<server::ApplyResponse> request = [&](server::Server& s, auto done) {
    s.cluster().remove(id, std::move(done));
  };
  membership_check_.request_removal(id);
  TRUSS_TRY(call(connection, timeout, request));
  membership_check_.acknowledge_removal(id);
  return {};
}

Result<> Cluster::promote_member(const Connection& connection, Duration timeout, raft::NodeId id) {
  const Call<server::ApplyResponse> request = [&](server::Server& s, auto done) {
    s.cluster().promote(id, std::move(done));
  };
  TRUSS_TRY(call(connection, timeout, request));
  membership_check_.acknowledge_member(id, true);
  return {};
}

void Cluster::compare_member_lists() {
  for (const Host& host : hosts_) {
    if (!host.serving()) continue;
    const raft::Index applied = host.server()->maintenance().status().applied;
    if (const auto violation = membership_check_.observe(applied, *host.server()->members())) {
      trace.fail("membership", *violation + ", which " + host.name + " has");
    }
  }
}

void Cluster::check_resources() {
  for (Host& host : hosts_) {
    if (host.server() == nullptr) continue;
    const server::Status status = host.server()->maintenance().status();
    const bool hung = std::ranges::count(status.errors, server::errors::disk_dead().message) > 0;
    const auto exceeded = network.resource_check().observe(
        host.url, {.incarnation = host.incarnation(),
                   .leads = status.is_leader,
                   .cannot_store = hung || status.disk_space == server::DiskSpace::kFull,
                   .committed = status.committed,
                   .applied = status.applied,
                   .queued_bytes = host.server()->maintenance().counters().raft_queued_bytes,
                   .snap_files = host.disk.list("/data/member/snap")});
    if (exceeded) trace.fail("resources", host.name + " " + *exceeded);
  }
}

void Cluster::check_membership_changes() {
  if (const auto lost = membership_check_.check_current(members())) trace.fail("membership", *lost);
}

void Cluster::record(const Host& host, std::int64_t revision, Records changes) {
  const auto known = history.revisions.find(revision);
  if (known == history.revisions.end()) {
    history.revisions[revision] = {std::move(changes), scheduler.now(), host.name};
  } else if (known->second.changes != changes) {
    trace.fail("divergence", host.name + " reports revision " + std::to_string(revision) + " as " +
                                 describe(changes) + ", but " + known->second.member + " applied " +
                                 describe(known->second.changes));
  }
}

}  // namespace truss::simulator
