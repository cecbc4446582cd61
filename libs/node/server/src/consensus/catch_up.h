#pragma once

#include <optional>
#include <vector>

#include "consensus/lost_entries.h"
#include "truss/server/lost_data.h"

namespace truss::server {

/// The state of a member that may have lost acknowledged entries, from the evidence of the loss
/// until it has caught up. The state is in the marker file before it takes effect.
///
/// The member does not campaign, and votes only for a log that is at least as up to date as
/// LostData::floor. If the floor is exact, the member also knows its term and vote. It fetches its
/// entries from any peer or follows any leader, and is done when its log has reached the floor.
/// Otherwise it follows no leader before that leader has proved to have a quorum without it, and is
/// done after a linearizable read.
///
/// Lives on: raft executor.
class CatchUp {
 public:
  /// `log` is the durable part of the log. `loss` is of the kind kBehind.
  CatchUp(const ThisMember& member, RaftLoop& loop, const raft::MemoryStorage& log,
          std::optional<LostData> loss, std::vector<raft::Entry> stranded);

  bool active() const { return loss_.has_value(); }
  /// Records a loss of unknown extent. `leader` has shown that the member had acknowledged `index`.
  void begin(raft::NodeId leader, raft::Index index);
  /// Returns true if a message from a leader or a candidate must be dropped. Requires active().
  bool intercepts(const raft::Message& message, const RaftPosition& position);
  /// Returns true if a read index response was meant for this object.
  bool takes_read_index(const raft::Message& response);
  /// May end the process if no member has a copy of a lost entry.
  void tick(const RaftPosition& position);
  /// Responds to a request of the topic kLostEntriesTopic.
  raft::Message respond(const raft::Message& request) const;

 private:
  raft::Term own_term() const;
  bool has_replayed(const RaftPosition& position) const { return position.applied >= replayed_; }
  bool is_only_other_voter(raft::NodeId id, const RaftPosition& position) const;
  bool may_vote_for(const raft::Message& request, const RaftPosition& position) const;
  bool lacks_acknowledged(const raft::Message& message) const;
  bool exceeds_floor(const raft::Message& heartbeat) const;
  void probe(raft::NodeId leader);
  void confirm(raft::NodeId leader, raft::Term term, raft::Index commit);
  void request_another_leader(const raft::Message& heartbeat);
  void note_followed(const raft::Message& message);
  void tick_exact(const RaftPosition& position);
  void tick_bounded();
  bool has_pending_conf_change(raft::Index applied) const;
  void save(const LostData& loss);
  void finish();

  const ThisMember& member_;
  RaftLoop& loop_;
  const raft::MemoryStorage& log_;
  const raft::Index replayed_;  ///< the commit index at startup
  std::optional<LostData> loss_;
  std::optional<LostEntries> entries_;  ///< set while the log is a prefix of what it was
  std::optional<MonoTime> hopeless_since_;
  SharedBytes probe_context_;
  MonoTime next_probe_;
  raft::Term ignored_term_;  ///< its leader counts on entries that the log lacks
  MonoTime next_transfer_;
  std::size_t transfers_ = 0;
  bool reading_ = false;  ///< a linearizable read is in flight
};

}  // namespace truss::server
