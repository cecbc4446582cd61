#include "consensus/catch_up.h"

#include <algorithm>
#include <functional>
#include <set>

#include "consensus/raft_loop.h"
#include "members/peer_poll.h"
#include "truss/cluster/revision_bump.h"
#include "truss/common/coding.h"
#include "truss/wal/sync_record.h"

namespace truss::server {
namespace {

/// The number of election timeouts between two requests for a leadership transfer.
constexpr int kTimeoutsBetweenTransfers = 10;
/// The number of election timeouts for which no peer must have a lost entry before the member
/// exits.
constexpr int kTimeoutsWithoutCopy = 10;
/// The number of election timeouts without a leader before the first advice, and between later
/// ones.
constexpr int kTimeoutsBeforeAdvice = 10;
constexpr int kTimeoutsBetweenAdvice = 60;

/// Members that do not know what they have lost cannot vote, so a majority of them waits forever.
/// `due` is the time of the next message.
void advise_without_leader(const ThisMember& member, std::optional<MonoTime>& due) {
  if (member.status.leader != 0) return due.reset();
  const MonoTime now = member.clock().now();
  if (!due) due = now + kTimeoutsBeforeAdvice * member.config.election_timeout;
  if (now < *due) return;
  due = now + kTimeoutsBetweenAdvice * member.config.election_timeout;
  member.logger().error(
      std::string(
          "this member has lost data, and has found no leader to catch up with; start all other "
          "members. If half or more of the voters have lost data, they cannot elect a leader: stop "
          "all "
          "members, start the one with the newest data once with --force-new-cluster ") +
          cluster::kRevisionBumpFlags +
          ", and add the others again (see docs/guides/disaster-recovery.md)",
      {{"applied-index", member.status.applied.load()}});
}

/// Asks the peers for the voters that this member does not know as voters, because it has lost the
/// entries that added or promoted them. `done` must only post.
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

void send_transfer_request(const ThisMember& member, raft::NodeId leader, raft::Term term,
                           raft::NodeId successor) {
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kTransferLeader;
  request[0].from = successor;
  request[0].to = leader;
  request[0].term = term;
  member.logger().warn(
      "requesting a leadership transfer, because only a new leader resends the lost entries",
      {{"leader", id_text(leader)}, {"to", id_text(successor)}});
  member.env.transport.send(std::move(request));
}

}  // namespace

CatchUp::CatchUp(const ThisMember& member, RaftLoop& loop, const raft::MemoryStorage& log,
                 std::optional<LostData> loss, std::vector<raft::Entry> stranded)
    : member_(member), loop_(loop), log_(log), replayed_(log.hard_state().commit), loss_(loss) {
  if (!loss_) return;
  if (loss_->is_exact() && loss_->leader == raft::kNoNode) {
    entries_.emplace(member_, loop_, last_entry_of(log_), loss_->floor, std::move(stranded));
  }
  member_.logger().warn(
      "this member has lost data and has not caught up yet; it does not lead or serve clients "
      "until it has (see docs/reference/failure-behavior.md)",
      {{"marker", lost_data_mark(member_.config)}});
}

raft::Term CatchUp::own_term() const { return loop_.node().basic_status().hard_state.term; }

void CatchUp::save(const LostData& loss) {
  loss_ = loss;
  // Without the marker, a restart would forget the loss.
  if (const auto saved = save_lost_data(member_.env.files, member_.config, loss); !saved) {
    member_.env.process.fatal("this member has lost data, and failed to record the loss on disk: " +
                              saved.error().message);
  }
}

void CatchUp::begin(raft::NodeId leader, raft::Index index) {
  save({LostData::Kind::kBehind, leader, index});
  entries_.reset();
  hopeless_since_.reset();
  probe_context_ = {};
  loop_.node().allow_campaigns(false);
  loop_.node().step_down();
  member_.logger().error(
      "this member has lost data, or cannot rule that out; it does not vote or serve clients until "
      "it has caught up with a leader (see docs/reference/failure-behavior.md)",
      {{"data-dir", member_.config.data_dir}, {"last-index", log_.last_index().value()}});
}

// --- Messages --------------------------------------------------------------------------------

bool CatchUp::intercepts(const raft::Message& message, const RaftPosition& position) {
  if (asks_vote(message)) return !may_vote_for(message, position);
  if (message.term < own_term()) return false;  // Raft's response makes that leader step down.
  const bool lacks = lacks_acknowledged(message);
  if (lacks && exceeds_floor(message)) begin(message.from, message.commit);
  if (!loss_->has_floor()) {
    if (!is_only_other_voter(message.from, position)) {
      probe(message.from);
      return true;
    }
    confirm(message.from, message.term, raft::Index());
  }
  if (!loss_->is_exact() && message.term + 1 < loss_->floor.term) return true;
  if (entries_ && entries_->awaits(message.from)) return true;
  if (lacks) {
    ignored_term_ = message.term;
    request_another_leader(message);
  }
  if (message.term == ignored_term_) return true;
  note_followed(message);
  return false;
}

/// In a cluster of two, the other voter is part of every quorum.
bool CatchUp::is_only_other_voter(raft::NodeId id, const RaftPosition& position) const {
  const std::vector<raft::NodeId>& voters = position.conf.voters;
  return has_replayed(position) && voters.size() == 2 && std::ranges::count(voters, id) == 1 &&
         std::ranges::count(voters, member_.id) == 1 &&
         (loss_->leader == raft::kNoNode || loss_->leader == id);
}

bool CatchUp::may_vote_for(const raft::Message& request, const RaftPosition& position) const {
  if (loss_->has_floor() && !wal::is_behind({request.index, request.log_term}, loss_->floor)) {
    return true;
  }
  if (loss_->is_exact() || request.index < loss_->index) return false;
  if (!loss_->has_floor()) return is_only_other_voter(request.from, position);
  // The confirmed leader has every entry that this member lost.
  return request.from == loss_->leader && request.term >= loss_->floor.term;
}

bool CatchUp::lacks_acknowledged(const raft::Message& message) const {
  return message.type == raft::MessageType::kHeartbeat &&
         message.commit > loop_.node().basic_status().last_index;
}

/// Whether the member has acknowledged more than its floor admits.
bool CatchUp::exceeds_floor(const raft::Message& heartbeat) const {
  if (loss_->is_exact()) return heartbeat.commit > loss_->floor.index;
  return loss_->has_floor() && heartbeat.term >= loss_->floor.term;
}

/// Asks for a read index while ignoring the leader's heartbeats. The leader responds only if a
/// quorum without this member still follows it. That quorum overlaps every quorum that this member
/// has been part of, so the member has not helped to elect a later leader.
void CatchUp::probe(raft::NodeId leader) {
  const MonoTime now = member_.clock().now();
  if (now < next_probe_) return;
  next_probe_ = now + 2 * member_.config.heartbeat_interval;
  if (probe_context_.empty()) {
    probe_context_ =
        SharedBytes::build(8, [&](char* bytes) { store_be64(bytes, member_.env.random.next()); });
  }
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kReadIndex;
  request[0].from = member_.id;
  request[0].to = leader;
  request[0].entries.emplace_back().data = probe_context_;
  member_.env.transport.send(std::move(request));
}

bool CatchUp::takes_read_index(const raft::Message& response) {
  if (probe_context_.empty() || response.entries.size() != 1 ||
      response.entries.front().data != probe_context_) {
    return false;
  }
  if (loss_ && !loss_->has_floor()) confirm(response.from, response.term, response.index);
  return true;
}

/// Whatever this member has acknowledged dates from `term` or earlier. An entry of a later term
/// therefore follows all of it that is committed.
void CatchUp::confirm(raft::NodeId leader, raft::Term term, raft::Index commit) {
  save(
      {LostData::Kind::kBehind, leader, std::max(commit, loss_->index), {raft::Index(), term + 1}});
}

/// A leader never resends entries that a follower has acknowledged, but its successor does. This
/// is the message with which a follower forwards `etcdctl move-leader`, so etcd accepts it too.
/// Without another voter, the leader loses its quorum and is elected again.
void CatchUp::request_another_leader(const raft::Message& heartbeat) {
  const MonoTime now = member_.clock().now();
  if (now < next_transfer_) return;
  const auto request = [this, leader = heartbeat.from,
                        term = heartbeat.term](std::vector<Member> voters) {
    std::erase_if(voters, [&](const Member& other) { return other.id == leader; });
    const MonoTime sent = member_.clock().now();
    if (voters.empty() || !loss_ || member_.stopping || sent < next_transfer_) return;
    next_transfer_ = sent + kTimeoutsBetweenTransfers * member_.config.election_timeout;
    send_transfer_request(member_, leader, term, voters[transfers_++ % voters.size()].id);
  };
  std::vector<Member> successors = peers_after_loss(member_);
  const bool knows_peers = successors.size() == member_.other_members().size();
  std::erase_if(successors, [&](const Member& other) {
    return other.id == heartbeat.from || other.is_learner ||
           (knows_peers && member_.env.transport.active_since(other.id) == MonoTime{});
  });
  if (!successors.empty()) return request(std::move(successors));
  if (now < next_probe_) return;
  next_probe_ = now + member_.config.election_timeout;
  find_forgotten_voters(member_, [&loop = loop_, request](std::vector<Member> voters) {
    loop.run([request, found = std::move(voters)] { request(found); });
  });
}

/// Once a leader has changed the log, the entries of the former log may no longer fit.
void CatchUp::note_followed(const raft::Message& message) {
  if (!entries_) return;
  const bool appends = !message.entries.empty() && message.index <= entries_->end();
  if (!appends && message.type != raft::MessageType::kSnap) return;
  entries_.reset();
  save({LostData::Kind::kBehind, message.from, loss_->index, loss_->floor});
}

raft::Message CatchUp::respond(const raft::Message& request) const {
  raft::Message response;
  response.entries = entries_ ? entries_for(request, log_, entries_->stranded(), loss_->floor)
                              : entries_for(request, log_, {}, {});
  const raft::BasicStatus own = loop_.node().basic_status();
  raft::SnapshotMark last = last_entry_of(log_);
  if (own.last_index != last.index || own.soft_state.role == raft::Role::kLeader) {
    last = {own.last_index, own.hard_state.term};
  }
  if (loss_ && wal::is_behind(last, loss_->floor)) last = loss_->floor;
  if (loss_ && !loss_->has_floor()) last.term = raft::Term(UINT64_MAX);
  response.index = last.index;
  response.log_term = last.term;
  response.reject = active();
  return response;
}

// --- Progress --------------------------------------------------------------------------------

void CatchUp::tick(const RaftPosition& position) {
  if (!loss_ || !has_replayed(position)) return;
  // An offline tool or etcd has made this member the only voter since the marker was written.
  if (position.sole_voter && position.applied == replayed_ &&
      (!loss_->is_exact() || position.conf.learners.empty())) {
    return finish();
  }
  if (loss_->is_exact()) return tick_exact(position);
  advise_without_leader(member_, hopeless_since_);
  if (loss_->has_floor()) tick_bounded();
}

void CatchUp::tick_exact(const RaftPosition& position) {
  if (!wal::is_behind(last_entry_of(log_), loss_->floor)) return finish();
  if (!entries_) return;
  entries_->tick();
  if (entries_->end() != log_.last_index()) return;
  if (entries_->is_uncommitted(position.conf) && !has_pending_conf_change(position.applied)) {
    member_.logger().info("the lost entries were never committed, because no other voter had them");
    return finish();
  }
  const MonoTime now = member_.clock().now();
  if (member_.status.leader != 0 || !entries_->has_no_copy(position.conf)) {
    return hopeless_since_.reset();
  }
  if (!hopeless_since_) hopeless_since_ = now;
  if (now - *hopeless_since_ < kTimeoutsWithoutCopy * member_.config.election_timeout) return;
  member_.env.process.fatal(member_.dir.wal + ": " + entries_->describe() +
                            ", and no other member has a copy; stop all members; " +
                            give_up_advice(member_.config) +
                            "; then add the other members again (see "
                            "docs/guides/disaster-recovery.md)");
}

bool CatchUp::has_pending_conf_change(raft::Index applied) const {
  std::vector<raft::Entry> pending;
  if (applied >= log_.last_index()) return false;
  if (!log_.entries(applied + 1, log_.last_index() + 1, UINT64_MAX, pending)) return true;
  return std::ranges::any_of(
      pending, [](const raft::Entry& entry) { return entry.type != raft::EntryType::kNormal; });
}

/// A linearizable read completes when this member has applied, and therefore stored, everything
/// that a leader with a quorum had committed when the read began.
void CatchUp::tick_bounded() {
  const raft::Term term = own_term();
  if (reading_ || member_.status.leader == 0) return;
  if (term <= ignored_term_ || term + 1 < loss_->floor.term) return;
  reading_ = true;
  loop_.read([this, ignored = ignored_term_, floor = loss_->floor](const Result<>& read) {
    loop_.run([this, ignored, floor, caught_up = read.has_value()] {
      reading_ = false;
      const bool unchanged = loss_ && floor == loss_->floor && ignored == ignored_term_;
      if (caught_up && unchanged && !member_.stopping) finish();
    });
  });
}

void CatchUp::finish() {
  if (!clear_lost_data(member_.env.files, member_.config)) return;  // The next tick tries again.
  loss_.reset();
  entries_.reset();
  ignored_term_ = {};
  member_.logger().info("this member has caught up after losing data, and votes again",
                        {{"last-index", log_.last_index().value()}});
}

}  // namespace truss::server
