#include "upkeep/version_monitor.h"

#include <algorithm>
#include <utility>

#include "truss/apply/log_request.h"

namespace truss::server {
namespace {

/// As in etcd, a cluster gets this version until all of its members have reported theirs.
constexpr Version kUndecided{3, 0, 0};

}  // namespace

void VersionMonitor::check() {
  if (busy_ || !member_.status.is_leader || member_.stopping) return;
  busy_ = true;
  const auto others = member_.other_members();
  if (others.empty()) return decide({});
  // An existing version stays if one member is silent or, outside a downgrade, is not newer.
  const auto keeps_version =
      [present = parse_version(member_.membership.version()),
       downgrades = member_.membership.downgrade().enabled](const Result<PeerVersions>& answer) {
        const auto server = answer ? parse_version(answer->server) : std::nullopt;
        return present && (!server || (!downgrades && server->minor_only() <= *present));
      };
  poll_versions(
      member_.env.queries, others, member_.poll_timeout(),
      [this](PolledVersions versions) {
        executor_.post([this, versions = std::move(versions)] { decide(versions); });
      },
      keeps_version);
}

void VersionMonitor::end_downgrade() {
  may_end_ = true;
  check();
}

/// Raises the cluster version to the lowest version of all members. `busy_` stays set until the
/// proposal, if any, has finished.
void VersionMonitor::decide(const PolledVersions& others) {
  const Version own = version_of(member_.level);
  const auto all_others = others.empty() ? own : lowest_server(others);
  const auto present = parse_version(member_.membership.version());
  if (present && member_.membership.downgrade().enabled) return decide_downgrade(others, *present);
  std::optional<Version> next;
  if (all_others) next = std::min(own, *all_others).minor_only();
  if (!present && !next) next = kUndecided;
  const bool raises = next && (!present || (next->major == present->major && *next > *present));
  if (!raises || !member_.status.is_leader || member_.stopping) {
    busy_ = false;
    return;
  }
  propose(next->text(), form_by_servers(member_.level, others));
}

/// During a downgrade, lowers the cluster version to the target. Ends the downgrade once the
/// cluster and all members have that version. Does nothing unless every member has responded.
void VersionMonitor::decide_downgrade(const PolledVersions& others, const Version& present) {
  const bool may_end = std::exchange(may_end_, false);
  const auto target = parse_version(member_.membership.downgrade().target_version);
  Version least = version_of(member_.level).minor_only();
  Version most = least;
  for (const auto& answer : others) {
    const auto version = answer ? parse_version(answer->server) : std::nullopt;
    if (!version) return settled();
    least = std::min(least, version->minor_only());
    most = std::max(most, version->minor_only());
  }
  if (!target || !member_.status.is_leader || member_.stopping) return settled();
  if (least == *target && most == *target && present == *target) {
    // Only the periodic check through end_downgrade() ends a downgrade.
    if (!may_end) return settled();
    member_.logger().info("the cluster has been downgraded", {{"cluster-version", target->text()}});
    return downgrades_.set(
        {}, [this](const Result<ApplyResponse>&) { executor_.post([this] { settled(); }); });
  }
  // The target must be the release before the cluster version, and the oldest member must run one
  // of those two releases.
  const bool lowers = is_release_before(*target, present) &&
                      (is_release_before(*target, least) || least == *target);
  if (!lowers) return settled();
  propose(target->text(), form_by_servers(member_.level, others));
}

void VersionMonitor::propose(const std::string& version, VersionForm form) {
  auto done = [this](const Result<ApplyResponse>&) { executor_.post([this] { busy_ = false; }); };
  const std::uint64_t id = member_.request_ids.next();
  if (form == VersionForm::kInternal) {
    const std::string body = encode_body(ClusterVersionSet{version});
    return proposer_.submit(id, encode_internal_request(Op::kClusterVersionSet, body, id),
                            std::move(done));
  }
  proposer_.submit(id, encode_legacy_put(id, "/0/version", version), std::move(done), false);
}

}  // namespace truss::server
