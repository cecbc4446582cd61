#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "consensus/context/raft_context.h"
#include "consensus/lost_data/lost_data_machine.h"
#include "consensus/lost_data/quorum_probe.h"
#include "members/removal.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/log_gap.h"

namespace truss::server {

/// Keeps a member that may have lost acknowledged entries or votes from breaking raft's guarantees.
/// Such a loss follows a wiped directory, an outdated copy or a corrupt WAL. The pure state machine
/// in lost_data_machine.h makes all decisions, and this class does its I/O: it turns ticks and
/// messages into events, and carries out the resulting actions. Those maintain the marker file,
/// which records a loss across restarts, query the peers, and fetch lost entries.
///
/// States: lost_data::Phase lists the phases, and what the member may do in each. A member without
/// evidence of a loss is in kTrusted.
///
/// Invariants:
/// - The state changes only through lost_data::step(). It is stored before the step's actions run,
///   because an action may cause a further event.
/// - RaftPolicies passes each message from a peer to intercepts() before raft sees it. It consults
///   may() before it campaigns, proposes requests or applies unsynced entries.
/// - If a loss cannot be recorded in the marker file, the process ends. Any event may also end the
///   process if the member cannot recover without an operator.
///
/// Executor: raft, which also writes the marker file. The responses of peers return to that
/// executor through RaftMailbox::run().
class LostDataGuard {
 public:
  /// What the data directory showed at startup.
  struct History {
    bool fresh = false;              ///< this start created the directory
    std::optional<LostData> loss;    ///< the contents of the marker file
    std::set<raft::NodeId> removed;  ///< members that the snapshot or the log has removed
    /// Whether the log begins by bootstrapping a cluster of only this member, and holds no later
    /// membership change and no client request.
    bool blank = false;
    bool restored = false;                ///< the log starts at the snapshot that a restore wrote
    std::vector<raft::Entry> stranded{};  ///< intact entries after a gap in a corrupt WAL
  };

  LostDataGuard(RaftContext& raft, Removal& removal, History history);

  /// Returns what the member may do in its current state.
  const lost_data::Permissions& may() const { return may_; }
  const lost_data::State& state() const { return state_; }
  /// Returns true if raft must not process `message` now. Call it for every message.
  bool intercepts(const raft::Message& message);
  /// Whether intercepts() would take `message` as the first evidence of a loss. A leader of another
  /// history sends the same message, so LostCommitGuard must admit it first.
  bool reveals_loss(const raft::Message& message) const;
  void tick() { handle(lost_data::Event::kTick, observe()); }
  /// Call this when the durable log has changed.
  void on_append() {
    if (state_.awaits_first_entry) handle(lost_data::Event::kAppend, observe());
  }
  /// Call this when a peer reports that this member's ID has been removed. Thread: any.
  void report_removal();
  /// Responds to a peer's request to kLostEntriesExtension. Errors: the body is malformed.
  Result<std::string> respond(ByteView body) const;

 private:
  lost_data::Observations observe(const raft::Message& message) const;
  lost_data::Observations observe() const { return observe(no_message_); }
  lost_data::Permissions handle(lost_data::Event event, const lost_data::Observations& facts);
  void adopt(const lost_data::Step& next);
  void perform(lost_data::Action action, const lost_data::Observations& facts);

  void ask_members(std::vector<Member> members, lost_data::Event event);
  void on_member_lists(lost_data::Event event, const std::vector<Result<PeerMembers>>& lists);
  void probe(raft::NodeId leader);
  void request_transfer(raft::NodeId leader, raft::Term term);
  void send_transfer_request(raft::NodeId leader, raft::Term term, std::vector<Member> successors);
  void fetch_entries();
  void fetch_from(const Member& peer);
  void on_entries(const Member& peer, const Result<std::string>& body);
  bool restore(std::span<const raft::Entry> entries);

  ThisMember& member_;
  RaftContext& raft_;
  Removal& removal_;
  const raft::MemoryStorage& log_;
  const std::set<raft::NodeId> removed_;
  const MonoTime started_;
  const raft::Message no_message_{};
  lost_data::State state_;
  lost_data::Permissions may_;

  std::vector<raft::Message> held_;  ///< messages that wait for the result of a query to the peers
  std::string restored_peer_;        ///< the URL of the peer that caused Event::kRestoredPeer
  bool reported_unknown_member_ = false;  ///< whether a report about an unknown member was logged
  QuorumProbe probe_;
  MonoTime next_probe_;
  MonoTime next_transfer_;
  std::size_t transfers_ = 0;  ///< the number of transfer requests; rotates the successor
  std::optional<LogGap> gap_;  ///< the lost entries, while they are fetched from the peers
  /// When each peer may next be asked for lost entries. The time is MonoTime::max() while a request
  /// to that peer is in flight.
  std::map<raft::NodeId, MonoTime> next_fetch_;
};

}  // namespace truss::server
