#include "upkeep/publisher.h"

#include <algorithm>
#include <utility>

#include "truss/apply/log_request.h"
#include "truss/cluster/member_json.h"
#include "truss/server/errors.h"

/// A member publishes its name and client URLs through raft, in these steps:
/// 1. publish() chooses the form of the entry, which is a v2 request or an internal request. If the
///    cluster version does not decide that, it polls the versions of the peers.
/// 2. propose() submits the entry, and finish() starts over after a failure.
/// 3. announce() reports that the member is ready, as soon as it may serve clients.
///
/// A snapshot from the leader may contain the entry, which then gets no response. After such a
/// snapshot, look() therefore polls the membership, and log_replaced() starts a new attempt.
namespace truss::server {
namespace {

constexpr Duration kPublishRetry = std::chrono::milliseconds(500);
/// The interval at which look() and announce() check their conditions again.
constexpr Duration kCheckInterval = std::chrono::milliseconds(20);
constexpr Duration kLeaderCheck = std::chrono::milliseconds(50);

}  // namespace

void Publisher::publish() {
  if (member_.stopping || done_) return;
  const auto others = member_.other_members();
  const auto form = form_by_cluster(member_.level, member_.membership.version(), others.empty());
  if (form) return propose(*form);
  // Without a leader, most servers are probably not running yet, so polling them is useless.
  if (member_.status.leader == 0) return again(kLeaderCheck);
  auto choose_by = [this, attempt = attempt_](PolledVersions versions) {
    executor_.post([this, attempt, versions = std::move(versions)] {
      if (attempt == attempt_) choose(versions);
    });
  };
  poll_versions(member_.env.queries, others, member_.poll_timeout(), std::move(choose_by));
}

void Publisher::choose(const PolledVersions& others) {
  // Poll a few more times while some peer's version is unknown.
  if (!lowest_server(others) && --polls_left_ > 0) return again(kPublishRetry);
  propose(form_by_servers(member_.level, others));
}

void Publisher::again(Duration pause) {
  executor_.post_at(member_.clock().now() + pause, [this, attempt = attempt_] {
    if (attempt == attempt_) publish();
  });
}

void Publisher::propose(VersionForm form) {
  if (member_.stopping || done_) return;
  const Config& config = member_.config;
  auto done = [this, attempt = attempt_](Result<ApplyResponse> response) {
    executor_.post([this, attempt, response = std::move(response)] {
      if (response || attempt == attempt_) finish(response);
    });
  };
  const std::uint64_t id = member_.request_ids.next();
  if (form == VersionForm::kInternal) {
    const std::string body =
        encode_body(MemberAttributesSet{member_.id, config.name, config.advertise_client_urls});
    return proposer_.submit(id, encode_internal_request(Op::kMemberAttributesSet, body, id),
                            std::move(done));
  }
  proposer_.submit(
      id,
      encode_legacy_put(id, "/0/members/" + id_text(member_.id) + "/attributes",
                        cluster::attributes_json(config.name, config.advertise_client_urls)),
      std::move(done), false);
}

void Publisher::finish(const Result<ApplyResponse>& response) {
  if (member_.stopping || done_) return;
  if (!response) {
    member_.logger().warn("failed to publish local member to cluster through raft",
                          {{"error", response.error().message}});
    return again(replaced_ ? kCheckInterval : kPublishRetry);
  }
  succeed();
}

/// A snapshot has replaced the log. Raising `attempt_` cancels the steps of the previous attempt.
void Publisher::log_replaced() {
  if (member_.stopping || done_) return;
  if (known()) return succeed();
  ++attempt_;
  if (!std::exchange(replaced_, true)) look();
  publish();
}

void Publisher::look() {
  if (member_.stopping || done_) return;
  if (known()) return succeed();
  executor_.post_at(member_.clock().now() + kCheckInterval, [this] { look(); });
}

bool Publisher::known() const {
  const Config& config = member_.config;
  const auto members = member_.members();
  return std::any_of(members->begin(), members->end(), [&](const Member& m) {
    return m.id == member_.id && m.name == config.name &&
           m.client_urls == config.advertise_client_urls;
  });
}

void Publisher::succeed() {
  done_ = true;
  announce();
}

/// A member that has lost data does not count as a voter until it has caught up. It must not look
/// ready before that, because an operator would then stop the next member.
void Publisher::announce() {
  if (member_.stopping) return;
  if (!member_.status.may_serve) {
    executor_.post_at(member_.clock().now() + kCheckInterval, [this] { announce(); });
    return;
  }
  member_.health.record_ready();
  member_.logger().info(
      "published local member to cluster through raft",
      {{"local-member-id", id_text(member_.id)},
       {"cluster-id", id_text(member_.cluster)},
       {"local-member-attributes",
        cluster::attributes_json(member_.config.name, member_.config.advertise_client_urls)}});
  published_();
}

}  // namespace truss::server
