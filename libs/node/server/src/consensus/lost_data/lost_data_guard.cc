#include "consensus/lost_data/lost_data_guard.h"

#include <algorithm>
#include <utility>

#include "consensus/lost_data/lost_data_peers.h"
#include "truss/apply/log_request.h"
#include "truss/cluster/revision_bump.h"
#include "truss/datadir/data_dir.h"
#include "truss/recovery/peer_poll.h"

/// Keeps a member that may have lost acknowledged entries or votes from breaking raft's guarantees.
/// The state machine lost_data::step() makes all decisions. This file does its I/O: observe()
/// gathers the facts for an event, handle() runs one step, and perform() carries out the actions.
///
/// `gap_` tracks the entries that a corrupt WAL has lost, up to the last entry that it had.
/// "Stranded" entries are the intact ones after the gap. A "blank" log bootstraps a cluster of one,
/// and has no client request.
namespace truss::server {
namespace {

constexpr std::size_t kMaxHeldMessages = 64;
/// The number of election timeouts between two requests for a leadership transfer.
constexpr int kTimeoutsBetweenTransfers = 10;

raft::SnapshotMark last_entry_of(const raft::MemoryStorage& log) {
  return {log.last_index(), log.term(log.last_index()).value_or(raft::Term())};
}

bool holds_only_bootstrap_entries(const raft::MemoryStorage& log) {
  return log.first_index() == raft::Index{1} && log.term(log.last_index()) == kBootstrapTerm;
}

bool is_membership_change(const raft::Entry& entry) {
  return entry.type != raft::EntryType::kNormal;
}

/// Whether an entry after `index` matches `predicate`, or can no longer be checked.
bool any_entry_after(const raft::MemoryStorage& log, raft::Index index,
                     const std::function<bool(const raft::Entry&)>& predicate) {
  std::vector<raft::Entry> entries;
  return index < log.last_index() &&
         (!log.entries(index + 1, log.last_index() + 1, UINT64_MAX, entries) ||
          std::ranges::any_of(entries, predicate));
}

/// Returns whether a restore or --force-new-cluster has ever chosen this member's data. The log
/// shows a restore only until the next raft snapshot, and it does not show --force-new-cluster at
/// all, so a marker file keeps that knowledge.
bool update_authoritative_marker(const ThisMember& member, bool fresh, bool restored) {
  FileSystem& files = member.env.files;
  const std::string path = member.dir.authoritative();
  const bool recorded = exists(files, path);
  const bool chosen = !fresh && (recorded || restored || member.config.force_new_cluster);
  if (chosen == recorded) return chosen;
  if (const Result<> updated = chosen ? datadir::make_mark(files, path) : files.remove(path);
      !updated) {
    member.logger().warn("failed to update the marker file of a restored or forced cluster",
                         {{"path", path}, {"error", updated.error().message}});
  }
  return chosen;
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

/// If only a leader's heartbeat suggests the loss, that leader may belong to a replaced cluster.
/// Only the operator can know that. Even a majority with the same doubt must not go on by itself,
/// because outdated copies may list fewer voters than the cluster has.
std::string no_leader_advice(const lost_data::State& state, const Config& config) {
  std::string advice = "this member has lost data, and has found no leader to catch up with; ";
  const LostData& loss = *state.loss_marker;
  if (state.phase == lost_data::Phase::kUnknownLoss && loss.index != raft::Index()) {
    advice += "if member " + id_text(loss.leader) +
              " has the data from before you restored or recreated this cluster on purpose, stop "
              "that member and keep its directory, delete " +
              config.dir().lost_data() +
              ", and restart this member (see docs/guides/lost-writes.md); otherwise ";
  }
  return advice +
         "start all other members. If half or more of the voters have lost data, they cannot elect "
         "a leader: stop all members, start the one with the newest data once with "
         "--force-new-cluster " +
         cluster::kRevisionBumpFlags +
         ", and add the others again (see docs/guides/disaster-recovery.md)";
}

}  // namespace

LostDataGuard::LostDataGuard(RaftContext& raft, Removal& removal, History history)
    : member_(raft.member),
      raft_(raft),
      removal_(removal),
      log_(*raft.log),
      removed_(std::move(history.removed)),
      started_(raft.now()) {
  const Config& config = member_.config;
  lost_data::State state{.initial = log_.hard_state(), .initial_end = log_.last_index()};
  state.forced = config.force_new_cluster && !history.fresh;
  state.restored = history.restored;
  state.authoritative = update_authoritative_marker(member_, history.fresh, state.restored);
  state.bootstraps_single_member = config.new_cluster && config.initial_cluster.size() <= 1;
  state.loss_marker = history.loss;
  state.blank = history.blank;
  // A blank member listens for unknown members before it leads, unless it has the default peer URL
  // and so has never had peers.
  state.listening = state.blank && !state.authoritative && config.advertise_peer_urls_given;
  adopt(lost_data::start(state, holds_only_bootstrap_entries(log_)));
  if (restores_log(state_)) {
    gap_.emplace(member_.id, last_entry_of(log_), state_.loss_marker->required_end,
                 std::move(history.stranded));
  }
  if (!is_catching_up(state_)) return;
  member_.logger().warn(
      "this member has lost data and has not caught up yet; it does not lead or serve clients "
      "until it has (see docs/reference/failure-behavior.md)",
      {{"marker", config.dir().lost_data()}});
}

// --- Events ----------------------------------------------------------------------------------

bool LostDataGuard::intercepts(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.type == kReadIndexResp) {
    const bool is_probe = probe_.is_answered_by(message);
    if (is_probe) handle(lost_data::Event::kProbeResponse, observe(message));
    return is_probe;
  }
  const bool from_leader =
      message.type == kApp || message.type == kHeartbeat || message.type == kSnap;
  if (from_leader) return !handle(lost_data::Event::kMessage, observe(message)).follow;
  return asks_vote(message) && !handle(lost_data::Event::kMessage, observe(message)).vote;
}

bool LostDataGuard::reveals_loss(const raft::Message& message) const {
  // This runs for every message, so the cheap part of the condition comes first.
  return message.type == raft::MessageType::kHeartbeat && message.commit > log_.last_index() &&
         lost_data::reveals_loss(state_, observe(message));
}

void LostDataGuard::report_removal() {
  raft_.mailbox.run([this] { handle(lost_data::Event::kRemoved, observe()); });
  removal_.leave("a peer reported the removal", Duration{});
}

lost_data::Observations LostDataGuard::observe(const raft::Message& message) const {
  const raft::BasicStatus own = raft_.node->basic_status();
  lost_data::Observations facts{.message = message,
                                .conf = raft_.conf,
                                .self = member_.id,
                                .uptime = member_.clock().now() - started_,
                                .election_timeout = member_.config.election_timeout,
                                .term = own.hard_state.term,
                                .leader = own.soft_state.leader,
                                .applied = raft_.applied,
                                .last_index = own.last_index,
                                .durable_end = last_entry_of(log_),
                                .only_bootstrap = holds_only_bootstrap_entries(log_),
                                .sole_voter = raft_.is_sole_voter(),
                                .leads = member_.status.is_leader,
                                .is_removed = removed_.contains(member_.id),
                                .sender_is_removed = removed_.contains(message.from)};
  // The remaining facts are expensive, and only matter in rare cases.
  if (facts.sole_voter && message.term != raft::Term()) {
    facts.sender_is_removed |= member_.membership.is_removed(message.from);
    facts.conf_change_pending = any_entry_after(log_, facts.applied, is_membership_change);
    facts.has_own_requests =
        facts.leads && !state_.authoritative &&
        any_entry_after(log_, state_.initial_end, std::not_fn(is_startup_entry));
  }
  if (gap_) {
    const bool is_asked = next_fetch_.contains(message.from) ||
                          std::ranges::count(*member_.members(), message.from, &Member::id) > 0;
    facts.awaits_sender = is_asked && !gap_->is_exhausted(message.from);
    facts.restored_end = gap_->end().index;
  }
  return facts;
}

/// An action may cause a further event, so the new state is adopted first.
lost_data::Permissions LostDataGuard::handle(lost_data::Event event,
                                             const lost_data::Observations& facts) {
  const lost_data::Step next = step(state_, event, facts);
  adopt(next);
  for (const lost_data::Action action : next.actions) perform(action, facts);
  return next.may;
}

void LostDataGuard::adopt(const lost_data::Step& next) {
  if (next.may.serve != may_.serve) member_.status.may_serve = next.may.serve;
  state_ = next.state;
  may_ = next.may;
  if (!restores_log(state_)) gap_.reset();
}

// --- Actions ---------------------------------------------------------------------------------

void LostDataGuard::perform(lost_data::Action action, const lost_data::Observations& facts) {
  using enum lost_data::Action;
  const Config& config = member_.config;
  const raft::Message& message = facts.message;
  Logger& logger = member_.logger();
  Process& process = member_.env.process;
  switch (action) {
    case kSaveLossMarker:
      // A restart finds the evidence for the other kinds of marker again, but not that of a loss.
      if (const auto saved = save_lost_data(member_.env.files, config, *state_.loss_marker);
          !saved && is_catching_up(state_)) {
        process.fatal("this member has lost data, and failed to record the loss on disk: " +
                      saved.error().message);
      }
      return;
    case kRemoveLossMarker:
      if (clear_lost_data(member_.env.files, config))
        handle(lost_data::Event::kLossMarkerRemoved, observe());
      return;
    case kStepDown:
      raft_.node->allow_campaigns(false);
      return raft_.node->step_down();
    case kPollPeers:
      return ask_members(member_.other_members(), lost_data::Event::kPollResponse);
    case kHold:
      if (held_.empty())
        ask_members(members_to_query(member_, message), lost_data::Event::kQueryResponse);
      if (held_.size() < kMaxHeldMessages) held_.push_back(message);
      return;
    case kProbe:
      return probe(message.from);
    case kRequestTransfer:
      return request_transfer(message.from, message.term);
    case kFetchEntries:
      return fetch_entries();
    case kRead:
      return raft_.mailbox.read([this](const Result<>& read) {
        raft_.mailbox.run([this, event = read ? lost_data::Event::kReadSucceeded
                                              : lost_data::Event::kReadFailed] {
          if (!member_.stopping) handle(event, observe());
        });
      });
    case kLeave:
      return report_removal();
    case kReportLoss:
      probe_ = {};  // The response to an earlier probe proves nothing about this loss.
      return logger.error(
          "this member has lost data, or cannot rule that out; it does not vote or serve clients "
          "until it has caught up with a leader (see docs/reference/failure-behavior.md)",
          {{"data-dir", config.data_dir}, {"last-index", log_.last_index().value()}});
    case kReportUncommitted:
      return logger.info("the lost entries were never committed, because no other voter had them");
    case kReportCaughtUp:
      return logger.info("this member has caught up after losing data, and votes again",
                         {{"last-index", log_.last_index().value()}});
    case kReportContest:
      if (std::exchange(reported_unknown_member_, true)) return;
      return logger.error(
          std::string("an unknown member has this cluster's ID, so this member stops accepting "
                      "writes; if its directory is an outdated copy, replace this member (see "
                      "docs/guides/membership.md); otherwise stop the other member, or restart "
                      "this one once with --force-new-cluster ") +
              cluster::kRevisionBumpFlags,
          {{"from", id_text(message.from)}});
    case kReportUnknownMember:
      if (std::exchange(reported_unknown_member_, true)) return;
      return logger.error(
          "ignoring raft messages from an unknown member that has this cluster's ID; if it belongs "
          "to an earlier cluster, stop it; otherwise this member has lost data and must be "
          "replaced (see docs/guides/membership.md)",
          {{"from", id_text(message.from)}});
    case kReportDial:
      return logger.error(
          "a running cluster has a member at this peer URL, so this member does not start a new "
          "cluster; `etcdctl member list` on that cluster shows this member's former ID",
          {{"from", id_text(message.from)}});
    case kAdvise:
      return logger.error(no_leader_advice(state_, config),
                          {{"applied-index", member_.status.applied.load()}});
    case kExitWiped:
      return process.fatal(lost_data_advice(config, member_.id));
    case kExitNotRestored:
      return process.fatal("the member at " + restored_peer_ + " was restored from a backup, but " +
                           config.data_dir +
                           " lacks the restored keys; start this member again with --rejoin, or "
                           "move the directory aside and restore the same backup there");
    case kExitRestoredTooShort:
      return process.fatal(
          "leader " + id_text(message.from) + " expects entries that the restored directory " +
          config.data_dir +
          " lacks; to restore the cluster, stop all of its old members first; to replace only this "
          "member, restart it on an empty directory with --rejoin");
    case kExitWasServing:
      return process.fatal(
          "this member has lost data that it had acknowledged; restart the member, which will then "
          "catch up before it serves clients again");
    case kExitUnknownLeader:
      return process.fatal(
          "unknown leader " + id_text(message.from) + " expects entries that " + config.data_dir +
          " lacks; if the directory is an outdated copy, replace this member (see "
          "docs/guides/membership.md); to keep this member's data instead, restart it once with "
          "--force-new-cluster " +
          cluster::kRevisionBumpFlags);
    case kExitNoCopy:
      return process.fatal(member_.dir.wal + ": " + gap_->describe() +
                           ", and no other member has a copy; stop all members; " +
                           give_up_advice(config) +
                           "; then add the other members again (see "
                           "docs/guides/disaster-recovery.md)");
  }
}

// --- Member lists ----------------------------------------------------------------------------

void LostDataGuard::ask_members(std::vector<Member> members, lost_data::Event event) {
  using Poll = PeerPoll<PeerMembers>;
  Poll::begin(
      std::move(members),
      [this](const std::string& url, Poll::Answer answer) {
        const auto report = [this, url] {
          restored_peer_ = url;
          if (!member_.stopping) handle(lost_data::Event::kRestoredPeer, observe());
        };
        request_list_and_origin(
            member_, url, [this, report] { raft_.mailbox.run(report); }, std::move(answer));
      },
      [this, event](std::vector<Result<PeerMembers>> lists) {
        raft_.mailbox.run([this, event, all = std::move(lists)] { on_member_lists(event, all); });
      });
}

void LostDataGuard::on_member_lists(lost_data::Event event,
                                    const std::vector<Result<PeerMembers>>& lists) {
  if (member_.stopping) return;
  std::vector<raft::Message> held;
  if (event == lost_data::Event::kQueryResponse) held.swap(held_);
  const auto from_leader = std::ranges::find_if_not(held, asks_vote);
  lost_data::Observations facts = observe(from_leader != held.end() ? *from_leader : no_message_);
  for (const Result<PeerMembers>& list : lists) {
    if (!list || list->cluster != member_.cluster) continue;
    const auto own = std::ranges::find(list->members, member_.id, &Member::id);
    if (own != list->members.end()) {
      ++facts.listing_peers;
      facts.peer_knows_run |= has_run(*own);
    } else {
      // A member "has run" once it has published its client URLs. A peer that knows of that has
      // applied all bootstrap entries, so its list lacks an initial member only after its removal.
      facts.peer_knows_removal |= std::ranges::any_of(list->members, has_run);
    }
  }
  for (const Member& other : member_.other_members()) {
    ++facts.peers;
    if (member_.env.transport.active_since(other.id) != MonoTime{}) ++facts.connected_peers;
  }
  handle(event, facts);
  // The held messages are dropped while it is still unknown whether this member is new or wiped.
  if (state_.phase == lost_data::Phase::kUnproven) return;
  for (raft::Message& message : held) raft_.step(std::move(message));
}

// --- Requests to the leader ------------------------------------------------------------------

void LostDataGuard::probe(raft::NodeId leader) {
  const MonoTime now = member_.clock().now();
  if (now < next_probe_) return;
  next_probe_ = now + 2 * member_.config.heartbeat_interval;
  probe_.send(member_, leader);
}

/// Asks the leader to transfer its leadership, because only a new leader resends acknowledged
/// entries. If there is no other voter, the leader loses its quorum and is elected again.
void LostDataGuard::request_transfer(raft::NodeId leader, raft::Term term) {
  const MonoTime now = member_.clock().now();
  if (now < next_transfer_) return;
  std::vector<Member> successors = peers_after_loss(member_);
  const bool knows_peers = successors.size() == member_.other_members().size();
  std::erase_if(successors, [&](const Member& other) {
    return other.id == leader || other.is_learner ||
           (knows_peers && member_.env.transport.active_since(other.id) == MonoTime{});
  });
  if (!successors.empty()) return send_transfer_request(leader, term, std::move(successors));
  if (now < next_probe_) return;
  next_probe_ = now + member_.config.election_timeout;
  find_forgotten_voters(member_, [this, leader, term](std::vector<Member> voters) {
    raft_.mailbox.run([this, leader, term, found = std::move(voters)] {
      if (is_catching_up(state_) && !member_.stopping) send_transfer_request(leader, term, found);
    });
  });
}

/// This is the message with which a follower forwards `etcdctl move-leader`, so etcd accepts it
/// too.
void LostDataGuard::send_transfer_request(raft::NodeId leader, raft::Term term,
                                          std::vector<Member> successors) {
  std::erase_if(successors, [&](const Member& other) { return other.id == leader; });
  const MonoTime now = member_.clock().now();
  if (successors.empty() || now < next_transfer_) return;
  next_transfer_ = now + kTimeoutsBetweenTransfers * member_.config.election_timeout;
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kTransferLeader;
  request[0].from = successors[transfers_++ % successors.size()].id;
  request[0].to = leader;
  request[0].term = term;
  member_.logger().warn(
      "requesting a leadership transfer, because only a new leader resends the lost entries",
      {{"leader", id_text(leader)}, {"to", id_text(request[0].from)}});
  member_.env.transport.send(std::move(request));
}

// --- Lost entries ----------------------------------------------------------------------------

void LostDataGuard::fetch_entries() {
  restore({});  // appends the stranded entries, if they continue the log
  for (const Member& peer : peers_after_loss(member_)) {
    if (member_.clock().now() >= next_fetch_[peer.id]) fetch_from(peer);
  }
  if (gap_->end().index != log_.last_index()) return;
  lost_data::Observations facts = observe();
  facts.gap_is_uncommitted = gap_->is_uncommitted(facts.conf);
  facts.gap_has_no_copy = gap_->has_no_copy(facts.conf);
  facts.conf_change_pending = any_entry_after(log_, facts.applied, is_membership_change);
  handle(lost_data::Event::kFetchProgress, facts);
}

void LostDataGuard::fetch_from(const Member& peer) {
  if (gap_->is_closed()) return;
  next_fetch_[peer.id] = MonoTime::max();
  call_peers(raft_, {peer}, {member_.cluster, kLostEntriesExtension, gap_->request().encode()},
             [this, peer](const PeerBodies& bodies) { on_entries(peer, bodies.front()); });
}

void LostDataGuard::on_entries(const Member& peer, const Result<std::string>& body) {
  if (!gap_) return;
  const auto response = body ? EntryResponse::decode(*body) : Unexpected(body.error());
  gap_->note_response(peer.id, response);
  const bool exhausted = gap_->is_exhausted(peer.id);
  const Duration pause = exhausted ? member_.config.election_timeout / 2 : Duration();
  next_fetch_[peer.id] = member_.clock().now() + pause;
  if (!exhausted && restore(response->entries)) fetch_from(peer);
}

/// Appends those of `entries` that continue the log, and the stranded entries that follow them.
/// Returns whether the log has grown.
bool LostDataGuard::restore(std::span<const raft::Entry> entries) {
  std::vector<raft::Entry> run = gap_->continuation(entries);
  if (run.empty()) return false;
  const raft::Index first = run.front().index;
  const raft::SnapshotMark last{run.back().index, run.back().term};
  if (!append_to_log(*raft_.node, gap_->end(), std::move(run))) return false;
  member_.logger().info("restored lost entries",
                        {{"first-index", first.value()}, {"last-index", last.index.value()}});
  gap_->advance(last);
  return true;
}

Result<std::string> LostDataGuard::respond(ByteView body) const {
  TRUSS_ASSIGN(const EntryRequest request, EntryRequest::decode(body));
  const raft::BasicStatus own = raft_.node->basic_status();
  raft::SnapshotMark end = last_entry_of(log_);
  // Entries that are not durable yet, and those that a leader may still append, are of this term.
  if (own.last_index != end.index || own.soft_state.role == raft::Role::kLeader) {
    end = {own.last_index, own.hard_state.term};
  }
  return EntryResponse{
      gap_ ? entries_for(request, log_, gap_->stranded(), state_.loss_marker->required_end)
           : entries_for(request, log_, {}, {}),
      latest_entry_ever(state_, end), /*has_lost=*/!may_.serve}
      .encode();
}

}  // namespace truss::server
