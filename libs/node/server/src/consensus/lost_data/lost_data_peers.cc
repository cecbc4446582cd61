#include "consensus/lost_data/lost_data_peers.h"

#include <algorithm>
#include <set>
#include <utility>

#include "consensus/lost_data/lost_data_machine.h"
#include "truss/extensions/origin.h"

namespace truss::server {

/// Adds the members of --initial-cluster if no known member has published its client URLs, because
/// the log may then have lost its first entries.
std::vector<Member> peers_after_loss(const ThisMember& member) {
  std::vector<Member> peers = member.other_members();
  if (std::ranges::any_of(*member.members(), has_run)) return peers;
  for (const auto& [name, urls] : member.config.initial_cluster) {
    const raft::NodeId id = compute_member_id(urls, member.config.initial_cluster_token);
    if (name == member.config.name || std::ranges::count(peers, id, &Member::id) > 0) continue;
    peers.push_back({.id = id, .peer_urls = urls});
  }
  return peers;
}

/// A leader has every committed entry, so it alone is asked. Otherwise all members are asked.
std::vector<Member> members_to_query(const ThisMember& member, const raft::Message& message) {
  std::vector<Member> others = member.other_members();
  for (const Member& other : others) {
    if (other.id == message.from && !asks_vote(message)) return {other};
  }
  for (const auto& [name, urls] : member.config.initial_cluster) {
    const auto same = [&own = urls](const Member& other) { return other.peer_urls == own; };
    if (name == member.config.name || std::any_of(others.begin(), others.end(), same)) continue;
    others.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return others;
}

/// A peer's origin says whether its log starts at a restored backup.
void request_list_and_origin(const ThisMember& member, const std::string& url, Task on_restored,
                             PeerPoll<PeerMembers>::Answer answer) {
  auto on_list = [&member, url, on_restored = std::move(on_restored),
                  answer = std::move(answer)](Result<PeerMembers> list) mutable {
    if (!list || list->cluster != member.cluster) return answer(std::move(list));
    auto on_origin = [known = std::move(list), notify = std::move(on_restored),
                      done = std::move(answer)](Result<std::string> origin) mutable {
      if (origin && OriginResponse::decode(*origin).restored) notify();
      const bool silent = !origin && origin.error().code == Code::kDeadlineExceeded;
      if (silent) known = Unexpected(origin.error());
      done(std::move(known));
    };
    member.env.queries.call_extension(url, {member.cluster, kOriginExtension, ""},
                                      member.poll_timeout(), std::move(on_origin));
  };
  member.env.queries.members(url, member.poll_timeout(), std::move(on_list));
}

void find_forgotten_voters(const ThisMember& member,
                           std::function<void(std::vector<Member>)> done) {
  using Poll = PeerPoll<PeerMembers>;
  std::set<raft::NodeId> known{member.id};
  for (const Member& other : member.other_members()) {
    if (!other.is_learner) known.insert(other.id);
  }
  Poll::begin(
      peers_after_loss(member),
      [&member](const std::string& url, Poll::Answer answer) {
        member.env.queries.members(url, member.poll_timeout(), std::move(answer));
      },
      [cluster = member.cluster, known = std::move(known),
       done = std::move(done)](const std::vector<Result<PeerMembers>>& lists) mutable {
        std::vector<Member> voters;
        for (const Result<PeerMembers>& list : lists) {
          if (!list || list->cluster != cluster) continue;
          for (const Member& other : list->members) {
            if (!other.is_learner && known.insert(other.id).second) voters.push_back(other);
          }
        }
        done(std::move(voters));
      });
}

bool lists_member(const ThisMember& member, raft::NodeId id) {
  return std::ranges::count(*member.members(), id, &Member::id) > 0;
}

void call_peers(RaftContext& raft, std::vector<Member> peers, cluster::ExtensionRequest request,
                std::function<void(const PeerBodies&)> done,
                PeerPoll<std::string>::Decisive decisive) {
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      std::move(peers),
      [&member = raft.member, sent = std::move(request)](const std::string& url,
                                                         Poll::Answer answer) {
        member.env.queries.call_extension(url, sent, member.poll_timeout(), std::move(answer));
      },
      [&raft, receive = std::move(done)](PeerBodies all) {
        raft.mailbox.run([&raft, receive, bodies = std::move(all)] {
          if (!raft.member.stopping) receive(bodies);
        });
      },
      std::move(decisive));
}

}  // namespace truss::server
