#include "consensus/lost_entries.h"

#include <algorithm>

#include "consensus/raft_loop.h"
#include "members/peer_poll.h"
#include "truss/raft/codec.h"
#include "truss/server/lost_data.h"
#include "truss/wal/sync_record.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxRestoredBytes = 4 << 20;

/// Returns the index of the last entry of `term` that is not beyond `limit`, or 0.
raft::Index last_of_term(const raft::MemoryStorage& log, raft::Term term, raft::Index limit) {
  for (raft::Index i = std::min(limit, log.last_index()); i >= log.first_index(); i = i - 1) {
    const raft::Term found = *log.term(i);
    if (found <= term) return found == term ? i : raft::Index();
  }
  return {};
}

/// Raft takes entries only from a leader. They are therefore sent in the name of a member that does
/// not exist, so that no leader mistakes the response for an acknowledgment of its own entries.
bool append_to_log(raft::RawNode& node, raft::SnapshotMark end, std::vector<raft::Entry> entries) {
  constexpr raft::NodeId kNobody{UINT64_MAX - 2};
  const raft::BasicStatus own = node.basic_status();
  if (own.last_index != end.index) return false;
  raft::Message append;
  append.type = raft::MessageType::kApp;
  append.from = kNobody;
  append.to = own.id;
  append.term = own.hard_state.term;
  append.index = end.index;
  append.log_term = end.term;
  append.entries = std::move(entries);
  if (!node.step(std::move(append))) return false;
  node.forget_leader();
  return node.basic_status().last_index > end.index;
}

}  // namespace

std::vector<raft::Entry> entries_for(const raft::Message& request, const raft::MemoryStorage& log,
                                     std::span<const raft::Entry> stranded,
                                     raft::SnapshotMark floor) {
  raft::Index shared = last_of_term(log, request.log_term, request.index);
  for (const raft::Entry& entry : stranded) {
    if (entry.term == request.log_term) shared = entry.index;
  }
  if (floor.term == request.log_term) shared = floor.index;
  shared = std::min(shared, request.index);
  std::vector<raft::Entry> out;
  if (request.commit >= shared) return out;
  raft::Index next = request.commit + 1;
  if (next <= log.last_index()) {
    (void)log.entries(next, std::min(shared, log.last_index()) + 1, kMaxRestoredBytes, out);
    return out;
  }
  std::uint64_t bytes = 0;
  for (const raft::Entry& entry : stranded) {
    if (entry.index != next || next > shared || bytes > kMaxRestoredBytes) continue;
    out.push_back(entry);
    bytes += raft::encoded_size(entry);
    ++next;
  }
  return out;
}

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

LostEntries::LostEntries(const ThisMember& member, RaftLoop& loop, raft::SnapshotMark end,
                         raft::SnapshotMark floor, std::vector<raft::Entry> stranded)
    : member_(member), loop_(loop), end_(end), floor_(floor), stranded_(std::move(stranded)) {}

void LostEntries::tick() {
  restore({});
  for (const Member& other : peers_after_loss(member_)) {
    if (member_.clock().now() >= peers_[other.id].next_request) ask(other);
  }
}

bool LostEntries::awaits(raft::NodeId peer) const {
  if (const auto known = peers_.find(peer); known != peers_.end()) return !known->second.exhausted;
  return std::ranges::count(*member_.members(), peer, &Member::id) > 0;
}

void LostEntries::ask(const Member& member) {
  if (end_.index >= floor_.index || std::exchange(peers_[member.id].asking, true)) return;
  raft::Message request;
  request.commit = end_.index;
  request.index = stranded_.empty() ? floor_.index : stranded_.front().index;
  request.log_term = stranded_.empty() ? floor_.term : stranded_.front().term;
  using Poll = PeerPoll<std::string>;
  Poll::begin(
      {member},
      [&local = member_, body = raft::encoded(request, raft::MessageForm::k36)](
          const std::string& url, Poll::Answer answer) {
        local.env.queries.repair(url, {local.cluster, kLostEntriesTopic, body},
                                 local.poll_timeout(), std::move(answer));
      },
      [&loop = loop_, weak = std::weak_ptr(self_), member](std::vector<Result<std::string>> all) {
        loop.run([weak, member, body = std::move(all.front())] {
          if (const auto self = weak.lock()) (*self)->on_response(member, body);
        });
      });
}

void LostEntries::on_response(const Member& member, const Result<std::string>& body) {
  if (member_.stopping) return;
  Peer& peer = peers_[member.id];
  peer.asking = false;
  auto response = body ? raft::decode_message(*body) : Unexpected(body.error());
  if (response) {
    peer.last = {response->index, response->log_term};
    peer.has_lost = response->reject;
  }
  peer.exhausted = !response || response->entries.empty();
  if (!peer.exhausted && restore(std::move(response->entries))) return ask(member);
  const Config& config = member_.config;
  peer.next_request =
      member_.clock().now() + (peer.exhausted ? config.election_timeout / 2 : Duration());
}

/// Appends those of `entries` that continue the log, and then the stranded entries that follow.
bool LostEntries::restore(std::vector<raft::Entry> entries) {
  raft::SnapshotMark end = end_;
  std::vector<raft::Entry> run;
  for (const std::vector<raft::Entry>* source : {&entries, &stranded_}) {
    for (const raft::Entry& entry : *source) {
      if (entry.index != end.index + 1 || entry.index > floor_.index) continue;
      end = {entry.index, entry.term};
      run.push_back(entry);
    }
  }
  const bool restored = !run.empty() && append_to_log(loop_.node(), end_, std::move(run));
  if (restored) {
    member_.logger().info("restored lost entries", {{"first-index", end_.index.value() + 1},
                                                    {"last-index", end.index.value()}});
    end_ = end;
  }
  std::erase_if(stranded_, [&](const raft::Entry& entry) { return entry.index <= end_.index; });
  return restored;
}

const LostEntries::Peer* LostEntries::responded(raft::NodeId id) const {
  const auto peer = peers_.find(id);
  return peer != peers_.end() && peer->second.last && peer->second.exhausted ? &peer->second
                                                                             : nullptr;
}

bool LostEntries::is_uncommitted(const raft::ConfState& conf) const {
  return conf.voters.size() > 1 && std::ranges::all_of(conf.voters, [&](raft::NodeId id) {
           const Peer* peer = responded(id);
           return id == member_.id || (peer != nullptr && !wal::is_behind(end_, *peer->last));
         });
}

bool LostEntries::has_no_copy(const raft::ConfState& conf) const {
  const auto known = [&](raft::NodeId id) { return id == member_.id || responded(id) != nullptr; };
  const auto intact = [&](raft::NodeId id) { return id != member_.id && !responded(id)->has_lost; };
  if (conf.voters.empty() || !std::ranges::all_of(conf.voters, known)) return false;
  if (conf.voters.size() == 1 && !std::ranges::all_of(conf.learners, known)) return false;
  return 2 * static_cast<std::size_t>(std::ranges::count_if(conf.voters, intact)) <=
         conf.voters.size();
}

std::string LostEntries::describe() const {
  return lost_entries_text(end_.index, stranded_, floor_.index);
}

}  // namespace truss::server
