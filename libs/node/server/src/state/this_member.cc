#include "state/this_member.h"

#include <algorithm>
#include <utility>

namespace truss::server {
namespace {

/// etcd 3.4 cannot read a WAL record of 10 MiB. The 1024 bytes are for the entry around the
/// request.
constexpr std::uint32_t k34MaxRequestBytes = (10U << 20) - 1024;

Config fit_for(CompatLevel level, Config config) {
  if (level == CompatLevel::k34) {
    config.max_request_bytes = std::min(config.max_request_bytes, k34MaxRequestBytes);
  }
  if (level < CompatLevel::k36) config.max_learners = std::min(config.max_learners, 1U);
  return config;
}

}  // namespace

ThisMember::ThisMember(Config configured, const Environment& environment, raft::NodeId self,
                       ClusterId cluster_id, CompatLevel compat)
    : config(fit_for(compat, std::move(configured))),
      dir(config.dir()),
      env(environment),
      id(self),
      cluster(cluster_id),
      level(compat),
      request_ids(id, env.runtime.clock().wall()),
      health(env.runtime.clock(), id, config),
      membership(config.max_learners) {}

std::vector<Member> ThisMember::other_members() const {
  std::vector<Member> others = *members();
  std::erase_if(others, [this](const Member& m) { return m.id == id; });
  return others;
}

bool ThisMember::others_may_have_space() const {
  if (const auto known = health.verdict().writes.others_have_space) return *known;
  return std::ranges::count(*members(), false, &Member::is_learner) > 2;
}

bool ThisMember::awake() const {
  const MonoTime now = clock().now();
  const MonoTime ticked{Duration(status.ticked_at.load(std::memory_order_relaxed))};
  const MonoTime since{Duration(status.awake_since.load(std::memory_order_relaxed))};
  return now - ticked <= kTicksOfGap * config.heartbeat_interval &&
         now - since >= 2 * config.election_timeout;
}

void ThisMember::restart_if_alone(std::string_view why) const {
  if (env.restart && config.auto_repair && !stopping && other_members().empty()) env.restart(why);
}

}  // namespace truss::server
