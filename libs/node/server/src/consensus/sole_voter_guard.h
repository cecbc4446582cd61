#pragma once

#include <optional>

#include "consensus/raft_position.h"
#include "members/this_member.h"
#include "truss/server/lost_data.h"

namespace truss::server {

class RaftLoop;

/// Whether a member writes such an entry by itself when it starts.
bool is_startup_entry(const raft::Entry& entry);

/// Marks the directory as wiped, and ends the process with advice.
void exit_as_wiped(const ThisMember& member);

/// Protects a member that considers itself the only voter, although its cluster may have grown
/// since the directory was wiped or copied. The evidence is a stranger: an unknown member that has
/// the cluster's ID.
///
/// - If a restore or --force-new-cluster has chosen this member's data, strangers are ignored.
/// - If the directory is blank, it was wiped, and the member exits. It listens for strangers
///   briefly before it first leads.
/// - Otherwise either side may be outdated. The member follows a stranger that leads, as etcd does,
///   unless it has stored client requests since it started. In all other cases it stops leading
///   until the strangers are silent.
///
/// Lives on: raft executor.
class SoleVoterGuard {
 public:
  struct Origin {
    bool fresh = false;                 ///< this start created the directory
    bool blank = false;                 ///< see LostDataGuard::History
    bool restored = false;              ///< the log starts at the snapshot that a restore wrote
    std::optional<LostData> contested;  ///< the marker, if it is of the kind kContested
  };

  SoleVoterGuard(const ThisMember& member, RaftLoop& loop, const raft::MemoryStorage& log,
                 Origin origin);

  /// Whether the member is the only voter, or will be when it has replayed its log.
  bool applies(const RaftPosition& position) const;
  /// Returns true if a message from a leader or a candidate must be dropped. May end the process.
  bool intercepts(const raft::Message& message, const RaftPosition& position);
  /// An unknown member has tried to open a stream to this one. May end the process.
  void on_dial(raft::NodeId stranger, const RaftPosition& position);
  void tick(const RaftPosition& position);
  bool may_campaign() const { return !contested_ && !listening_; }

 private:
  void record_origin(const Origin& origin);
  bool has_just_started() const;
  bool has_forked() const;
  void contest(raft::NodeId stranger);
  void end_contest();
  void report_stranger(raft::NodeId stranger);
  void check_unknown_leader(const raft::Message& message) const;

  const ThisMember& member_;
  RaftLoop& loop_;
  const raft::MemoryStorage& log_;
  const raft::Index replayed_;     ///< the commit index at startup
  const raft::Index initial_end_;  ///< the last index at startup
  const MonoTime started_;
  bool chosen_ = false;  ///< a restore or --force-new-cluster made this data authoritative
  bool blank_;           ///< until the cluster gains a second voter
  bool listening_ = false;
  std::optional<LostData> contested_;
  MonoTime last_stranger_;
  bool reported_stranger_ = false;
};

}  // namespace truss::server
