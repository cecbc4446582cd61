#include "serve/member_requests.h"

#include <algorithm>

#include "requests/once_callback.h"
#include "serve/leader_request.h"
#include "truss/cluster/member_json.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

const Member* find_member(const std::vector<Member>& list, raft::NodeId id) {
  const auto it =
      std::find_if(list.begin(), list.end(), [id](const Member& m) { return m.id == id; });
  return it == list.end() ? nullptr : &*it;
}

bool contains(const Error& error, const Error& text) {
  return error.message.find(text.message) != std::string::npos;
}

/// Maps a failure of `POST /members/promote/<id>` to the client's error, or to nullopt for a retry.
/// Status 412 stands for two errors, which differ in the response body.
std::optional<Error> promote_verdict(const Error& error) {
  if (error.code == Code::kNotFound) return errors::member_not_found();
  if (error.code == Code::kDeadlineExceeded) return errors::timeout();
  if (error.code != Code::kFailedPrecondition) return std::nullopt;
  if (contains(error, errors::learner_not_ready())) return errors::learner_not_ready();
  return errors::member_not_learner();
}

}  // namespace

/// Returns the current state that the strict reconfiguration checks examine.
Reconfiguration MemberRequests::reconfiguration() const {
  return {*member_.members(),    member_.id,    member_.env.transport,
          member_.clock().now(), member_.level, member_.logger()};
}

void MemberRequests::add(std::vector<std::string> peer_urls, bool learner, ApplyCallback done,
                         const Requester& requester) {
  if (peer_urls.empty()) return done(Unexpected(errors::member_bad_urls()));
  if (member_.config.strict_reconfig_check) {
    if (auto allowed = reconfiguration().may_add(learner); !allowed) {
      return done(Unexpected(std::move(allowed).error()));
    }
  }
  if (learner || !member_.config.strict_reconfig_check) {
    return propose_add(std::move(peer_urls), learner, std::move(done), requester);
  }
  // Probes the URLs of a second voter, because a wrong URL would block all writes.
  newcomers_.check(
      peer_urls, [this, peer_urls, requester, done = std::move(done)](Result<> checked) mutable {
        if (checked)
          checked = reconfiguration().may_add(false);  // a member may have been added meanwhile
        if (!checked) return done(Unexpected(std::move(checked).error()));
        propose_add(std::move(peer_urls), false, std::move(done), requester);
      });
}

void MemberRequests::propose_add(std::vector<std::string> peer_urls, bool learner,
                                 ApplyCallback done, const Requester& requester) {
  const auto now =
      std::chrono::duration_cast<std::chrono::seconds>(member_.clock().wall().time_since_epoch());
  Member member{.id = compute_member_id(peer_urls, "", now.count())};
  std::sort(peer_urls.begin(), peer_urls.end());
  member.peer_urls = std::move(peer_urls);
  member.is_learner = learner;
  const auto type =
      learner ? raft::ConfChangeType::kAddLearnerNode : raft::ConfChangeType::kAddNode;
  p_.proposer.propose({0, type, member.id, SharedBytes::copy(cluster::member_json(member))},
                      std::move(done), requester);
}

/// An unknown ID is not rejected here, because an entry that this member has not applied yet may
/// have added it.
void MemberRequests::remove(raft::NodeId id, ApplyCallback done, const Requester& requester) {
  if (member_.config.strict_reconfig_check) {
    if (auto allowed = reconfiguration().may_remove(id); !allowed) {
      return done(Unexpected(std::move(allowed).error()));
    }
  }
  p_.proposer.propose({0, raft::ConfChangeType::kRemoveNode, id, {}}, std::move(done), requester);
}

void MemberRequests::update(raft::NodeId id, std::vector<std::string> peer_urls, ApplyCallback done,
                            const Requester& requester) {
  if (peer_urls.empty()) return done(Unexpected(errors::member_bad_urls()));
  Member member{.id = id, .peer_urls = std::move(peer_urls)};
  p_.proposer.propose(
      {0, raft::ConfChangeType::kUpdateNode, id, SharedBytes::copy(cluster::member_json(member))},
      std::move(done), requester);
}

// --- Promotion -------------------------------------------------------------------------------

/// Forwards the request to the leader, because only the leader knows the learner's progress.
void MemberRequests::promote(raft::NodeId id, ApplyCallback done, const Requester& requester) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  using Ask = LeaderRequest<ApplyResponse>;
  Ask::Question question;
  question.here = [this, id, requester](Ask::Callback answer) {
    promote_here(
        id,
        [this, id, answer = std::move(answer)](Result<ApplyResponse> result) mutable {
          if (!result) record_failed_promotion(id, result.error());
          answer(std::move(result));
        },
        requester);
  };
  question.there = [this, id](const std::string& url, Duration timeout, Ask::Callback answer) {
    member_.env.queries.promote(
        url, id, timeout,
        [this, id, answer = std::move(answer)](Result<std::vector<Member>> list) mutable {
          if (!list) return answer(Unexpected(std::move(list).error()));
          const Member* changed = find_member(*list, id);
          MembersResult result{{}, changed != nullptr ? *changed : Member{.id = id}};
          result.members = *std::move(list);
          answer(ApplyResponse{p_.store.current_revision(), std::move(result)});
        });
  };
  question.final_here = [](const Error& error) -> std::optional<Error> {
    if (error == errors::not_leader()) return std::nullopt;
    return error;
  };
  question.final_there = promote_verdict;
  question.requester = requester;
  Ask::begin(member_, p_.executor, std::move(question), std::move(done));
}

/// As in etcd, a request that only has to go to another leader has not failed.
void MemberRequests::record_failed_promotion(raft::NodeId id, const Error& error) {
  if (error == errors::not_leader()) return;
  member_.status.promotion_failures.add(error.message);
  const auto suppressed = promotion_lines_.admit(member_.clock().now());
  if (!suppressed) return;
  member_.logger().warn(
      error == errors::learner_not_ready() ? "rejecting promote learner: learner is not ready"
                                           : "failed to promote a member",
      {{"member-id", id_text(id)}, {"error", error.message}, {"suppressed", *suppressed}});
}

/// Does a linearizable read first if entries are unapplied, because one of them may add the
/// learner.
void MemberRequests::promote_here(raft::NodeId id, ApplyCallback done, const Requester& requester) {
  auto promote = [this, id, requester,
                  done = OnceCallback<ApplyResponse>(std::move(done))]() mutable {
    if (auto ready = check_learner(id); !ready) {
      return done(Unexpected(std::move(ready).error()));
    }
    p_.proposer.propose(
        {0, raft::ConfChangeType::kAddNode, id, SharedBytes::copy(cluster::promote_json(id))},
        [this, done = std::move(done)](Result<ApplyResponse> answer) mutable {
          if (answer) member_.status.promotions.fetch_add(1, std::memory_order_relaxed);
          done(std::move(answer));
        },
        requester);
  };
  if (member_.status.applied >= member_.status.committed)
    return p_.raft.mailbox().run(std::move(promote));
  p_.proposer.linearizable_read_notify(
      [this, promote = std::move(promote)](const Result<>&) mutable {
        p_.raft.mailbox().run(std::move(promote));
      });
}

/// Errors: not_leader, member_not_found, member_not_learner, learner_not_ready,
/// member_not_enough_started. Thread: raft.
Result<> MemberRequests::check_learner(raft::NodeId id) {
  if (!member_.status.is_leader) return Unexpected(errors::not_leader());
  const auto list = member_.members();
  const Member* learner = find_member(*list, id);
  if (learner == nullptr) return Unexpected(errors::member_not_found());
  if (!learner->is_learner) return Unexpected(errors::member_not_learner());
  raft::Index leader_match;
  raft::Index learner_match;
  for (const raft::PeerStatus& peer : p_.raft.node().status().peers) {
    if (peer.progress.id == member_.id) leader_match = peer.progress.match;
    if (peer.progress.id == id) learner_match = peer.progress.match;
  }
  // As in etcd, a learner is ready when it has at least 90% of the leader's log.
  if (learner_match.value() * 10 < leader_match.value() * 9) {
    return Unexpected(errors::learner_not_ready());
  }
  if (!member_.config.strict_reconfig_check) return {};
  return reconfiguration().may_promote();
}

// --- Leadership ------------------------------------------------------------------------------

void MemberRequests::move_leader(raft::NodeId target, DoneCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (!member_.status.is_leader) return done(Unexpected(errors::not_leader()));
  const auto list = member_.members();
  const Member* member = find_member(*list, target);
  if (member == nullptr || member->is_learner) {
    return done(Unexpected(errors::bad_leader_transferee()));
  }
  member_.logger().info("leadership transfer starting",
                        {{"transferee-member-id", id_text(target)},
                         {"reason", std::string_view("a client requested the transfer")}});
  p_.raft.transfer_leader(target, [this, target, done = std::move(done)](Result<> result) mutable {
    if (!result) {
      member_.logger().warn(
          "leadership transfer failed",
          {{"error", result.error().message}, {"transferee-member-id", id_text(target)}});
    }
    done(std::move(result));
  });
}

}  // namespace truss::server
