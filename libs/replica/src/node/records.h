#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"

/// What a Node stores in its log and tells its peers. The README describes the formats.
namespace truss::replica {

inline constexpr std::size_t kMaxMembers = 64;
inline constexpr std::size_t kMaxRemovedIds =
    2048;  // A Description must fit into a request of 64 KiB.
inline constexpr std::size_t kMaxResets = 128;
inline constexpr std::size_t kMaxUrlBytes = 512;

struct MemberRecord {
  raft::NodeId id{};
  std::string url{};
  bool learner = false;
  bool joining = false;  ///< the learner becomes a voter when it has caught up
  /// The random number of the member's directory, or 0 until the member has started. A second
  /// directory with the same ID would lack the member's votes and entries.
  std::uint64_t incarnation = 0;

  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

/// A reset makes one node of a cluster the only member of a new cluster.
struct ResetRecord {
  std::uint64_t former_cluster_id = 0;
  raft::NodeId survivor{};
  std::uint64_t incarnation = 0;  ///< of the survivor

  friend bool operator==(const ResetRecord&, const ResetRecord&) = default;
};

struct Membership {
  const MemberRecord* find(raft::NodeId id) const;
  bool is_voter(raft::NodeId id) const;
  bool was_removed(raft::NodeId id) const;
  /// Whether the voters among `ids` are a majority of all voters.
  bool is_quorum(const std::vector<raft::NodeId>& ids) const;
  /// Whether the incarnations of a quorum are known.
  bool is_established() const;
  raft::ConfState conf_state() const;
  /// Moves a member to `removed`.
  void remove(raft::NodeId id);

  friend bool operator==(const Membership&, const Membership&) = default;

  std::uint64_t cluster_id = 0;  ///< changes with each reset, which shuts the former members out
  std::vector<ResetRecord> resets{};    ///< the last ones that led to this cluster, oldest first
  std::vector<MemberRecord> members{};  ///< ascending by ID
  std::vector<raft::NodeId> removed{};  ///< oldest first
};

std::string encode_membership(const Membership& membership);
std::optional<Membership> decode_membership(ByteView bytes);

/// The metadata of the WAL, which never changes.
struct NodeRecord {
  raft::NodeId id{};
  std::uint64_t incarnation = 0;
  std::string url{};
  /// The initial members, or those that the node has found when it joined.
  Membership first_members{};
  bool joined = false;
};

std::string encode_node_record(const NodeRecord& record);
std::optional<NodeRecord> decode_node_record(ByteView bytes);

/// What two nodes tell each other before they exchange raft messages.
struct Description {
  raft::NodeId id{};
  Membership membership{};
  raft::SnapshotMark last_entry{};
  std::uint64_t incarnation = 0;
  raft::NodeId addressee{};  ///< in a query, the member that is expected at the URL
  bool resetting = false;    ///< the node is not running, and `membership` may be uncommitted
};

std::string encode_description(const Description& description);
std::optional<Description> decode_description(ByteView bytes);

/// Identifies a call across the cluster. `run` is random for each start of a node.
struct CallId {
  std::uint64_t run = 0;
  std::uint64_t number = 0;
};

/// The data of a normal entry that is not empty.
struct Proposal {
  enum class Kind : std::uint8_t { kCommand = 1, kChangeRequest = 2 };
  Kind kind = Kind::kCommand;
  CallId call{};
  ByteView body{};
};

SharedBytes encode_proposal(const Proposal& proposal);
std::optional<Proposal> decode_proposal(ByteView bytes);

struct ChangeRequest {
  /// A node requests kStart and kPromote for itself. kTransfer never enters the log.
  enum class Kind : std::uint8_t { kAdd = 1, kRemove = 2, kStart = 3, kPromote = 4, kTransfer = 5 };
  Kind kind = Kind::kAdd;
  MemberRecord member{};
};

std::string encode_change_request(const ChangeRequest& request);
std::optional<ChangeRequest> decode_change_request(ByteView bytes);

/// The leader's response to a ChangeRequest, in the context of a membership entry.
struct Decision {
  CallId call{};            ///< zero for a reset
  Membership membership{};  ///< from this entry on; a rejection repeats the previous one
  Code code = Code::kOk;
  std::string message{};
};

/// The type and the node of the change are only for the readers of the WAL.
raft::ConfChange encode_decision(const Decision& decision, const Membership& before);
std::optional<Decision> decode_decision(const raft::Entry& entry);

/// Returns the single steps that lead from `before` to `after`, with the additions first.
std::vector<raft::ConfChange> steps_between(const raft::ConfState& before, const Membership& after);

}  // namespace truss::replica
