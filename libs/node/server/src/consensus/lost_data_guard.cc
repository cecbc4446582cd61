#include "consensus/lost_data_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/raft_loop.h"
#include "consensus/restored_data.h"
#include "members/peer_poll.h"
#include "truss/raft/codec.h"

namespace truss::server {
namespace {

constexpr std::size_t kMaxHeldMessages = 64;
/// After this many queries without a response, the member follows the leader without voting.
constexpr int kMaxFailedQueries = 3;
/// After this many polls without a quorum of responses, a raft connection counts as a response.
constexpr int kMaxFailedPolls = 20;

std::optional<LostData> loss_of_kind(const std::optional<LostData>& loss, LostData::Kind kind) {
  return loss && loss->kind == kind ? loss : std::nullopt;
}

bool starts_at_restore(const raft::MemoryStorage& log) {
  return log.first_index() > raft::Index{1} && log.term(log.first_index() - 1) == kBootstrapTerm;
}

/// A peer that knows of a member's run has applied all bootstrap entries, so its list lacks an
/// initial member only after that member's removal.
bool shows_removal(const Result<PeerMembers>& response, const ThisMember& member) {
  return response && response->cluster == member.cluster &&
         std::ranges::any_of(response->members, has_run) &&
         std::ranges::count(response->members, member.id, &Member::id) == 0;
}

/// Asks a peer for its member list, and then for its origin. Calls `on_restored` before `answer` if
/// the peer has restored keys. Both must only post. etcd does not report its origin.
void ask_list_and_origin(const ThisMember& member, const std::string& url, Task on_restored,
                         PeerPoll<PeerMembers>::Answer answer) {
  auto on_list = [&member, url, on_restored = std::move(on_restored),
                  answer = std::move(answer)](Result<PeerMembers> list) mutable {
    if (!list || list->cluster != member.cluster) return answer(std::move(list));
    auto on_origin = [known = std::move(list), notify = std::move(on_restored),
                      done = std::move(answer)](Result<std::string> origin) mutable {
      if (origin && *origin == kRestoredOrigin) notify();
      const bool silent = !origin && origin.error().code == Code::kDeadlineExceeded;
      if (silent) known = Unexpected(origin.error());
      done(std::move(known));
    };
    member.env.queries.repair(url, {member.cluster, kOriginTopic, ""}, member.poll_timeout(),
                              std::move(on_origin));
  };
  member.env.queries.members(url, member.poll_timeout(), std::move(on_list));
}

void exit_without_restored_keys(const ThisMember& member, const std::string& url) {
  // If the marker cannot be written, the next start finds the same evidence again.
  (void)save_lost_data(member.env.files, member.config, {});
  member.env.process.fatal("the member at " + url + " was restored from a backup, but " +
                           member.config.data_dir +
                           " lacks the restored keys; start this member again with --rejoin, or "
                           "move the directory aside and restore the same backup there");
}

}  // namespace

LostDataGuard::LostDataGuard(const ThisMember& member, RaftLoop& loop,
                             const raft::MemoryStorage& log, History history, Step step)
    : member_(member),
      loop_(loop),
      log_(log),
      step_(std::move(step)),
      fresh_(history.fresh),
      removed_(std::move(history.removed)),
      initial_state_(log.hard_state()),
      restored_(starts_at_restore(log)),
      catch_up_(member, loop, log, loss_of_kind(history.loss, LostData::Kind::kBehind),
                std::move(history.stranded)),
      sole_voter_(member, loop, log,
                  {fresh_, history.blank, restored_,
                   loss_of_kind(history.loss, LostData::Kind::kContested)}),
      unconfirmed_(!history.loss && holds_only_bootstrap_entries() &&
                   &member.env.queries != &NullPeerQueries::instance()),
      awaits_first_entry_(unconfirmed_ && log.last_index() > raft::Index{1}),
      quorum_knows_no_run_(!awaits_first_entry_) {}

bool LostDataGuard::intercepts(raft::Message& message, const Position& position) {
  if (message.type == raft::MessageType::kReadIndexResp) return catch_up_.takes_read_index(message);
  // The transport rejects removed members too, but only after their removal has been replayed.
  if (removed_.contains(message.from)) return true;
  if (message.term == raft::Term()) {  // The transport reports a dial by an unknown member.
    if (!catch_up_.active()) sole_voter_.on_dial(message.from, position);
    return true;
  }
  if (!catch_up_.active() && sole_voter_.applies(position)) {
    return sole_voter_.intercepts(message, position);
  }
  if (message.to != member_.id) return false;  // Raft rejects the message.
  if (unconfirmed_ && hold_until_confirmed(message)) return true;
  if (!catch_up_.active() && message.type == raft::MessageType::kHeartbeat &&
      message.commit > log_.last_index() && on_missing_entries(message, position)) {
    return true;
  }
  return catch_up_.active() && catch_up_.intercepts(message, position);
}

void LostDataGuard::tick(const Position& position) {
  if (awaits_first_entry_) awaits_first_entry_ = holds_only_bootstrap_entries();
  sole_voter_.tick(position);
  catch_up_.tick(position);
  if (may_elect() || catch_up_.active() || position.applied < initial_state_.commit) return;
  if (std::exchange(polling_, true)) return;
  ask_members(member_.other_members(), &LostDataGuard::check_before_electing);
}

Result<std::string> LostDataGuard::respond(ByteView request) const {
  TRUSS_ASSIGN(const raft::Message decoded, raft::decode_message(request));
  return raft::encoded(catch_up_.respond(decoded), raft::MessageForm::k36);
}

bool LostDataGuard::holds_only_bootstrap_entries() const {
  return log_.first_index() == raft::Index{1} && log_.term(log_.last_index()) == kBootstrapTerm;
}

// --- A log with only the bootstrap entries ---------------------------------------------------

void LostDataGuard::ask_members(std::vector<Member> members,
                                void (LostDataGuard::*check)(const Responses&)) {
  using Poll = PeerPoll<PeerMembers>;
  Poll::begin(
      std::move(members),
      [this](const std::string& url, Poll::Answer answer) {
        const auto leave = [this, url] {
          if (member_.stopping || !holds_only_bootstrap_entries()) return;
          exit_without_restored_keys(member_, url);
        };
        ask_list_and_origin(
            member_, url, [this, leave] { loop_.run(leave); }, std::move(answer));
      },
      [this, check](Responses responses) {
        loop_.run([this, check, all = std::move(responses)] { (this->*check)(all); });
      });
}

/// Counts the peers that list this member.
std::size_t LostDataGuard::count_listings(const Responses& responses) const {
  return std::ranges::count_if(responses, [this](const Result<PeerMembers>& response) {
    return response && response->cluster == member_.cluster &&
           std::ranges::count(response->members, member_.id, &Member::id) > 0;
  });
}

bool LostDataGuard::has_run_before(const Responses& responses) const {
  const auto ran = [this](const Member& known) { return known.id == member_.id && has_run(known); };
  return std::ranges::any_of(responses, [&](const Result<PeerMembers>& response) {
    return response && response->cluster == member_.cluster &&
           std::ranges::any_of(response->members, ran);
  });
}

/// A wiped member may have voted in any term, so it must not vote again, even for itself.
void LostDataGuard::check_before_electing(const Responses& responses) {
  polling_ = false;
  if (member_.stopping || may_elect() || catch_up_.active()) return;
  if (has_run_before(responses)) {
    // etcd and earlier releases publish a member as soon as it knows a leader. A directory that had
    // seen a later term before this start may therefore be intact, although the member has run.
    if (initial_state_.term <= kBootstrapTerm) exit_as_wiped(member_);
    unconfirmed_ = false;
    held_.clear();
    return catch_up_.begin(raft::kNoNode, raft::Index());
  }
  const std::vector<Member> others = member_.other_members();
  const auto removed = [this](const auto& response) { return shows_removal(response, member_); };
  if (std::ranges::any_of(responses, removed)) return loop_.removed();
  const auto is_quorum = [&](std::size_t peers) { return 2 * (peers + 1) > others.size() + 1; };
  const auto connected = std::ranges::count_if(others, [this](const Member& other) {
    return member_.env.transport.active_since(other.id) != MonoTime{};
  });
  failed_polls_ = is_quorum(connected) ? failed_polls_ + 1 : 0;
  quorum_knows_no_run_ = is_quorum(count_listings(responses)) || failed_polls_ > kMaxFailedPolls;
}

bool LostDataGuard::hold_until_confirmed(raft::Message& message) {
  if (member_.status.is_leader || !holds_only_bootstrap_entries()) unconfirmed_ = false;
  if (!unconfirmed_) return false;
  if (asks_vote(message) && message.log_term <= kBootstrapTerm) return !may_elect();
  if (held_.empty()) ask_members(members_to_ask(message), &LostDataGuard::check_responses);
  if (held_.size() < kMaxHeldMessages) held_.push_back(std::move(message));
  return true;
}

/// A leader has every committed entry, so its response is enough. A candidate may lack the entry
/// that published this member, and a leader that joined later has no known URL. In those cases,
/// all other initial members are asked.
std::vector<Member> LostDataGuard::members_to_ask(const raft::Message& message) const {
  std::vector<Member> others = member_.other_members();
  for (const Member& other : others) {
    if (other.id == message.from && !asks_vote(message)) return {other};
  }
  for (const auto& [name, urls] : member_.config.initial_cluster) {
    const auto same = [&own = urls](const Member& other) { return other.peer_urls == own; };
    if (name == member_.config.name || std::any_of(others.begin(), others.end(), same)) continue;
    others.push_back({.id = raft::kNoNode, .peer_urls = urls});
  }
  return others;
}

void LostDataGuard::check_responses(const Responses& responses) {
  std::vector<raft::Message> held = std::exchange(held_, {});
  if (member_.stopping || !unconfirmed_ || held.empty()) return;
  const bool listed = count_listings(responses) > 0;
  const bool ran = has_run_before(responses);
  // A member that has been elected in the meantime may have published itself since the query.
  const bool elected = member_.status.is_leader || !holds_only_bootstrap_entries();
  if (!elected && (ran || !listed)) {
    if (ran && initial_state_.term <= kBootstrapTerm) exit_as_wiped(member_);
    const auto from_leader = std::find_if_not(held.begin(), held.end(), asks_vote);
    const bool has_leader = from_leader != held.end();
    // The sender repeats its message, which starts another query.
    if (!ran && (!has_leader || ++failed_queries_ < kMaxFailedQueries)) return;
    catch_up_.begin(has_leader ? from_leader->from : raft::kNoNode, raft::Index{});
  }
  unconfirmed_ = false;
  for (raft::Message& message : held) step_(std::move(message));
}

/// A member that was replaced earlier and then wiped bootstraps with its first, removed ID. The
/// marker tells --rejoin that this directory holds nothing of its own. That is also true after a
/// repair has copied a peer's database, which lists the ID as removed.
void LostDataGuard::on_removed() {
  const bool has_peer_copy = catch_up_.active() && removed_.contains(member_.id);
  if (!holds_only_bootstrap_entries() && !has_peer_copy) return;
  (void)save_lost_data(member_.env.files, member_.config, {});
}

// --- A log that lacks acknowledged entries ---------------------------------------------------

/// Returns true if the heartbeat must be dropped.
bool LostDataGuard::on_missing_entries(const raft::Message& heartbeat, const Position& position) {
  const raft::BasicStatus own = loop_.node().basic_status();
  if (heartbeat.commit <= own.last_index) return false;
  const bool current = heartbeat.term >= own.hard_state.term;
  if (member_.config.force_new_cluster && !fresh_) return current;
  if (restored_) {
    // A restore can reuse the IDs of a cluster that still runs. A marker would keep the restored
    // members from electing a leader after the old members have been stopped.
    const raft::NodeId leader = own.soft_state.leader;
    if (!current || (leader != raft::kNoNode && leader != heartbeat.from)) return current;
    member_.env.process.fatal(
        "leader " + id_text(heartbeat.from) + " expects entries that the restored directory " +
        member_.config.data_dir +
        " lacks; to restore the cluster, stop all of its old members first; to replace only this "
        "member, restart it on an empty directory with --rejoin");
  }
  catch_up_.begin(heartbeat.from, heartbeat.commit);
  if (position.applied > initial_state_.commit) {
    member_.env.process.fatal(
        "this member has lost data that it had acknowledged; restart the member, which will then "
        "catch up before it serves clients again");
  }
  return false;
}

}  // namespace truss::server
