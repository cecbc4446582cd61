#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Whether `entry` is of a kind that a member proposes when it starts, without a client's request.
bool is_startup_entry(const raft::Entry& entry);
/// Members write their own copies of bootstrap entries, and a sole voter on an outdated copy writes
/// its own startup entries. Only a client's request must therefore have the same data everywhere.
bool is_client_request(const raft::Entry& entry);

}  // namespace truss::recovery

/// Decides whether a leader lacks or contradicts the entries that a member has committed. All
/// functions are pure. The argument below needs a leader of at least the member's term, unless
/// the leader has committed its side of the conflict too.
///
/// Why no correct cluster has such a conflict:
/// 1. A member learns of a commit from a leader whose term it has adopted. Its committed entries
///    were therefore committed in its own term or an earlier one.
/// 2. A leader has every entry that was committed in an earlier term (raft paper §5.4.3), and it
///    has the entries that it has committed itself.
/// 3. A leader never changes an entry during its term. What a message says about an entry thus
///    stays true, however late or often the message arrives.
/// 4. The terms in a log never decrease, and an index and a term identify one entry.
///
/// The end of a leader's log and its commit index do change, so a message proves nothing by them.
/// Only a response to a request that was sent after the member's commit shows a missing entry.
namespace truss::recovery::commit_check {

using Origin = LogOrigin;
using Request = CommitCheckRequest;
using Response = CommitCheckResponse;

/// Returns the origin of the member `id`. `chosen` says whether its data was ever restored or
/// forced.
Origin origin_of(const Settings& config, raft::NodeId id, bool chosen);

/// Whether the peer has received a request, but does not serve it. etcd and members that have not
/// started do that. After other errors, the request should be repeated.
bool is_rejection(const Error& error);

/// The committed part of a member's log.
struct CommittedLog {
  raft::SnapshotMark last;
  /// Returns 0 for a compacted entry.
  std::function<raft::Term(raft::Index)> term_at;
  /// Whether the member has a client's request with this index and term, but with other data.
  std::function<bool(const raft::Entry&)> has_other_data;
};

struct Conflict {
  raft::Index index;  ///< of an entry that the member has committed
  /// Whether the leader has committed its side too. The conflict then does not depend on point 1.
  bool committed = false;

  friend bool operator==(const Conflict&, const Conflict&) = default;
};

/// Examines an entry that the leader has committed.
std::optional<Conflict> find_conflict(const CommittedLog& log, raft::SnapshotMark committed);
/// Examines an append or a snapshot. Other messages describe no entry.
std::optional<Conflict> find_conflict(const CommittedLog& log, const raft::Message& message);
/// Examines the response about `last`, the last committed entry. `checksum` is set if that entry is
/// a client's request.
std::optional<Conflict> find_conflict(raft::SnapshotMark last,
                                      std::optional<std::uint32_t> checksum,
                                      const Response& response);

/// Whether an append or a snapshot shows that its sender has committed an entry of its own term,
/// and therefore has a quorum that accepts its log. A heartbeat describes no entry.
bool shows_quorum(const raft::Message& message);
/// The same for the responder's leader.
bool shows_quorum(const Response& response);

enum class Cause : std::uint8_t {
  kLostCommit,
  kNotRestored,    ///< the cluster was restored with the same IDs, but without this member
  kFormerCluster,  ///< the leader belongs to the cluster that a restore or a forced start replaced
};

/// Explains a conflict. An operator who restores or forces a cluster gives up entries on purpose.
Cause cause_of_conflict(Origin own, Origin leader, bool leader_is_member);

}  // namespace truss::recovery::commit_check
