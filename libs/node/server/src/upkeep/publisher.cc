#include "upkeep/publisher.h"

#include <algorithm>
#include <utility>

#include "truss/apply/log_request.h"
#include "truss/cluster/member_json.h"
#include "truss/recovery/peer_poll.h"
#include "truss/server/errors.h"

/// A member publishes its name and client URLs through raft, in these steps:
/// 1. publish() chooses the form of the entry, which is a v2 request or an internal request. If the
///    cluster version does not decide that, it asks the peers for their versions.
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
constexpr Duration kFormCheck = std::chrono::milliseconds(50);

}  // namespace

void Publisher::publish() {
  if (member_.stopping || done_) return;
  const std::optional<VersionForm> form = choose_form();
  choosing_ = !form;
  if (choosing_) return again(kFormCheck);
  versions_.clear();
  asking_since_.reset();
  propose(*form);
}

void Publisher::reconsider() {
  if (!choosing_) return;
  ++attempt_;
  publish();
}

/// Returns nullopt while the form is open. A peer without a raft connection is probably not
/// running, and the leader sets a cluster version without it too. It gets only a short time.
std::optional<VersionForm> Publisher::choose_form() {
  const auto others = member_.other_members();
  const bool alone = others.empty();
  const auto form = form_by_cluster(member_.level, member_.membership.version(), alone);
  // A starting member also seems to be alone until it has applied its log.
  if (alone && form == VersionForm::kInternal && !member_.status.is_leader) return std::nullopt;
  if (form) return form;
  // Without a leader, most servers are probably not running yet, so asking them is useless.
  if (member_.status.leader == 0) {
    asking_since_.reset();
    return std::nullopt;
  }
  const MonoTime now = member_.clock().now();
  if (!asking_since_) asking_since_ = now;
  PolledVersions versions;
  Duration patience = member_.config.election_timeout / 2;
  for (const Member& peer : others) {
    const auto known = versions_.find(peer.id);
    versions.push_back(known != versions_.end() ? std::optional(known->second) : std::nullopt);
    if (versions.back()) continue;
    ask(peer);
    if (member_.env.transport.active_since(peer.id) != MonoTime{})
      patience = member_.poll_timeout();
  }
  if (!decides_form(versions) && now - *asking_since_ < patience) return std::nullopt;
  return form_by_servers(member_.level, versions);
}

void Publisher::ask(const Member& peer) {
  if (!asked_.insert(peer.id).second) return;
  poll_versions(member_.env.queries, {peer}, member_.poll_timeout(),
                continue_on(executor_, [this, id = peer.id](const PolledVersions& answers) {
                  asked_.erase(id);
                  if (!answers.front()) return;
                  versions_.insert_or_assign(id, *answers.front());
                  reconsider();
                }));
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
