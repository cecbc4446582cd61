#pragma once

#include <map>
#include <span>
#include <vector>

#include "consensus/raft_position.h"
#include "members/this_member.h"

namespace truss::server {

class RaftLoop;

/// The topic of the repair requests for entries. The request and the response are encoded raft
/// messages, in which these fields are used:
///
/// | Field               | Request                           | Response                        |
/// |---------------------|-----------------------------------|---------------------------------|
/// | `index`, `log_term` | A later entry that the sender had | The last entry that the peer had|
/// | `commit`            | The entry before the wanted ones  |                                 |
/// | `entries`           |                                   | Consecutive wanted entries      |
/// | `reject`            |                                   | The peer has lost data too      |
inline constexpr const char* kLostEntriesTopic = "wal";

/// Returns the entries that a member with `log` and the `stranded` entries can prove to be part of
/// the requester's log. Two logs that both had an entry of one term agree up to the earlier of the
/// two entries, because both are prefixes of that term's leader's log. `floor` is the last entry
/// that this member had, if `log` is a prefix of what it had.
std::vector<raft::Entry> entries_for(const raft::Message& request, const raft::MemoryStorage& log,
                                     std::span<const raft::Entry> stranded,
                                     raft::SnapshotMark floor);

/// Returns the other members. If the log has lost its first entries, they come from the flags.
std::vector<Member> peers_after_loss(const ThisMember& member);

/// Restores the log that a member had before its WAL was corrupted, from the logs of its peers.
/// This needs no leader, so it also works if several members are corrupt in different places.
/// Lives on: raft executor.
class LostEntries {
 public:
  /// `end` is the last entry of the log, and `floor` is the last entry that the log had.
  LostEntries(const ThisMember& member, RaftLoop& loop, raft::SnapshotMark end,
              raft::SnapshotMark floor, std::vector<raft::Entry> stranded);

  /// Asks the peers that are due. Call it on every tick.
  void tick();
  /// Whether `peer` may still send entries, so that it should not be followed as a leader yet.
  bool awaits(raft::NodeId peer) const;
  std::span<const raft::Entry> stranded() const { return stranded_; }

  /// Whether no other voter has ever had the first lost entry, so that it cannot be committed.
  bool is_uncommitted(const raft::ConfState& conf) const;
  /// Whether all peers that matter lack the first lost entry, and too few voters are intact to
  /// elect a leader without it.
  bool has_no_copy(const raft::ConfState& conf) const;
  /// Names the first gap.
  std::string describe() const;
  raft::Index end() const { return end_.index; }

 private:
  struct Peer {
    bool asking = false;
    bool exhausted = false;  ///< the last request brought no entries
    MonoTime next_request;
    std::optional<raft::SnapshotMark> last;  ///< the last entry that it had, if it has responded
    bool has_lost = false;
  };

  void ask(const Member& member);
  void on_response(const Member& member, const Result<std::string>& body);
  bool restore(std::vector<raft::Entry> entries);
  const Peer* responded(raft::NodeId id) const;

  const ThisMember& member_;
  RaftLoop& loop_;
  raft::SnapshotMark end_;
  const raft::SnapshotMark floor_;
  std::vector<raft::Entry> stranded_;  ///< ascending, all of them after `end_`
  std::map<raft::NodeId, Peer> peers_;
  /// Lets a response find out that this object is gone.
  const std::shared_ptr<LostEntries*> self_ = std::make_shared<LostEntries*>(this);
};

}  // namespace truss::server
