#include "truss/recovery/commit_check.h"

#include <algorithm>

#include "truss/apply/log_request.h"

namespace truss::recovery {

bool is_startup_entry(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return false;
  if (entry.data.empty()) return true;
  const auto request = decode_log_request(entry.data.view());
  return request && (std::holds_alternative<MemberAttributesSet>(request->op) ||
                     std::holds_alternative<ClusterVersionSet>(request->op) ||
                     std::holds_alternative<LegacyRequest>(request->op));
}

bool is_client_request(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && !is_startup_entry(entry);
}

}  // namespace truss::recovery

namespace truss::recovery::commit_check {
namespace {

/// Whether no log can hold both the committed entries and the leader's `entry`.
bool contradicts(const CommittedLog& log, raft::SnapshotMark entry) {
  // etcd states the term 0 for an entry that it has compacted.
  if (entry.term == raft::Term()) return false;
  if (entry.index > log.last.index) return entry.term < log.last.term;
  const raft::Term own = log.term_at(entry.index);
  return own == raft::Term() ? entry.term > log.last.term : entry.term != own;
}

}  // namespace

Origin origin_of(const Settings& config, raft::NodeId id, bool chosen) {
  if (chosen) return Origin::kChosen;
  const raft::NodeId initial =
      cluster::compute_member_id(config.advertise_peer_urls, config.initial_cluster_token);
  return id == initial ? Origin::kBootstrapped : Origin::kOther;
}

bool is_rejection(const Error& error) {
  return error.code == Code::kNotFound || error.code == Code::kInternal;
}

std::optional<Conflict> find_conflict(const CommittedLog& log, raft::SnapshotMark committed) {
  if (!contradicts(log, committed)) return std::nullopt;
  return Conflict{std::min(committed.index, log.last.index), true};
}

std::optional<Conflict> find_conflict(const CommittedLog& log, const raft::Message& message) {
  const auto conflict_at = [&](raft::Index index) {
    const raft::Index own = std::min(index, log.last.index);
    return Conflict{own, own <= message.commit};
  };
  if (message.type == raft::MessageType::kSnap) {
    const raft::SnapshotMetadata& snapshot = message.snapshot.metadata;
    return find_conflict(log, raft::SnapshotMark{snapshot.index, snapshot.term});
  }
  if (message.type != raft::MessageType::kApp) return std::nullopt;
  if (contradicts(log, {message.index, message.log_term})) {
    return conflict_at(message.index);
  }
  for (const raft::Entry& entry : message.entries) {
    if (entry.index > log.last.index) break;
    if (contradicts(log, {entry.index, entry.term}) || log.has_other_data(entry)) {
      return conflict_at(entry.index);
    }
  }
  return std::nullopt;
}

std::optional<Conflict> find_conflict(raft::SnapshotMark last,
                                      std::optional<std::uint32_t> checksum,
                                      const Response& response) {
  const bool lacks = response.leads && response.last_index < last.index;
  const bool other_term = response.term != raft::Term() && response.term != last.term;
  // Members that have forgotten their votes can elect a second leader of a term.
  const bool other_data = checksum && response.checksum && checksum != response.checksum;
  if (!lacks && !other_term && !other_data) return std::nullopt;
  return Conflict{last.index, last.index <= response.commit.index};
}

bool shows_quorum(const raft::Message& message) {
  if (message.type == raft::MessageType::kSnap)
    return message.snapshot.metadata.term == message.term;
  if (message.type != raft::MessageType::kApp) return false;
  if (message.log_term == message.term) return message.index <= message.commit;
  const auto own = std::ranges::find(message.entries, message.term, &raft::Entry::term);
  return own != message.entries.end() && own->index <= message.commit;
}

bool shows_quorum(const Response& response) {
  return response.leader != raft::kNoNode && response.commit.term == response.leader_term;
}

Cause cause_of_conflict(Origin own, Origin leader, bool leader_is_member) {
  if (own == Origin::kBootstrapped && leader == Origin::kChosen) return Cause::kNotRestored;
  const bool leader_was_replaced = leader == Origin::kBootstrapped || !leader_is_member;
  return own == Origin::kChosen && leader_was_replaced ? Cause::kFormerCluster : Cause::kLostCommit;
}

}  // namespace truss::recovery::commit_check
