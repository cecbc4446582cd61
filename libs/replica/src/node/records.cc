#include "node/records.h"

#include <algorithm>
#include <cstring>

#include "truss/common/coding.h"
#include "truss/common/message.h"
#include "truss/raft/codec.h"

namespace truss::replica {
namespace {

/// A zero byte, the kind, the run and the number. No protobuf message begins with a zero byte, so
/// the tools never take a proposal for a request of etcd.
constexpr std::size_t kProposalHeaderBytes = 18;

constexpr auto kMemberLayout = [](auto& member, auto& field) {
  field(1, member.id);
  field(2, member.url);
  field(3, member.learner);
  field(4, member.joining);
  field(5, member.incarnation);
};

constexpr auto kResetLayout = [](auto& reset, auto& field) {
  field(1, reset.former_cluster_id);
  field(2, reset.survivor);
  field(3, reset.incarnation);
};

constexpr auto kMembershipLayout = [](auto& membership, auto& field) {
  field(1, membership.cluster_id);
  field(2, membership.members, kMemberLayout, kMaxMembers);
  field(3, membership.removed, Scalar(), kMaxRemovedIds);
  field(7, membership.resets, kResetLayout, kMaxResets);
};

/// The first two fields are those of wal::Identity.
constexpr auto kNodeRecordLayout = [](auto& record, auto& field) {
  field(1, record.id);
  field(2, record.first_members.cluster_id);
  field(100, record.incarnation);
  field(101, record.url);
  field(102, record.first_members, kMembershipLayout);
  field(103, record.joined);
};

constexpr auto kDescriptionLayout = [](auto& description, auto& field) {
  field(1, description.id);
  field(2, description.membership, kMembershipLayout);
  field(3, description.last_entry.index);
  field(4, description.last_entry.term);
  field(5, description.incarnation);
  field(6, description.addressee);
  field(7, description.resetting);
};

constexpr auto kChangeRequestLayout = [](auto& request, auto& field) {
  field(1, request.kind);
  field(2, request.member, kMemberLayout);
};

constexpr auto kDecisionLayout = [](auto& decision, auto& field) {
  field(1, decision.call.run);
  field(2, decision.call.number);
  field(3, decision.membership, kMembershipLayout);
  field(4, decision.code);
  field(5, decision.message);
};

bool is_well_formed(const Membership& membership) {
  raft::NodeId previous;
  for (const MemberRecord& member : membership.members) {
    if (member.id <= previous || raft::is_storage_thread(member.id)) return false;
    previous = member.id;
  }
  return !std::ranges::all_of(membership.members, &MemberRecord::learner);
}

}  // namespace

const MemberRecord* Membership::find(raft::NodeId id) const {
  const auto found = std::ranges::find(members, id, &MemberRecord::id);
  return found == members.end() ? nullptr : &*found;
}

bool Membership::is_voter(raft::NodeId id) const {
  const MemberRecord* member = find(id);
  return member != nullptr && !member->learner;
}

bool Membership::was_removed(raft::NodeId id) const { return std::ranges::contains(removed, id); }

bool Membership::is_quorum(const std::vector<raft::NodeId>& ids) const {
  const auto present = std::ranges::count_if(ids, [this](raft::NodeId id) { return is_voter(id); });
  return 2 * present > std::ranges::count(members, false, &MemberRecord::learner);
}

bool Membership::is_established() const {
  std::ptrdiff_t lead = 0;
  for (const MemberRecord& member : members)
    lead += member.learner ? 0 : member.incarnation != 0 ? 1 : -1;
  return lead > 0;
}

raft::ConfState Membership::conf_state() const {
  raft::ConfState state;
  for (const MemberRecord& member : members)
    (member.learner ? state.learners : state.voters).push_back(member.id);
  return state;
}

void Membership::remove(raft::NodeId id) {
  std::erase_if(members, [id](const MemberRecord& member) { return member.id == id; });
  if (removed.size() == kMaxRemovedIds) removed.erase(removed.begin());
  removed.push_back(id);
}

std::string encode_membership(const Membership& membership) {
  return encode_proto(membership, kMembershipLayout);
}

std::optional<Membership> decode_membership(ByteView bytes) {
  auto membership = decode_proto<Membership>(bytes, kMembershipLayout);
  return membership && is_well_formed(*membership) ? membership : std::nullopt;
}

std::string encode_node_record(const NodeRecord& record) {
  return encode_proto(record, kNodeRecordLayout);
}

std::optional<NodeRecord> decode_node_record(ByteView bytes) {
  auto record = decode_proto<NodeRecord>(bytes, kNodeRecordLayout);
  return record && is_well_formed(record->first_members) ? record : std::nullopt;
}

std::string encode_description(const Description& description) {
  return encode_proto(description, kDescriptionLayout);
}

std::optional<Description> decode_description(ByteView bytes) {
  auto description = decode_proto<Description>(bytes, kDescriptionLayout);
  return description && is_well_formed(description->membership) ? description : std::nullopt;
}

SharedBytes encode_proposal(const Proposal& proposal) {
  return SharedBytes::build(kProposalHeaderBytes + proposal.body.size(), [&](char* out) {
    out[0] = 0;
    out[1] = static_cast<char>(proposal.kind);
    store_le(out + 2, proposal.call.run);
    store_le(out + 10, proposal.call.number);
    std::ranges::copy(proposal.body, out + kProposalHeaderBytes);
  });
}

std::optional<Proposal> decode_proposal(ByteView bytes) {
  if (bytes.size() < kProposalHeaderBytes || bytes[0] != 0) return std::nullopt;
  const auto kind = static_cast<Proposal::Kind>(bytes[1]);
  if (kind != Proposal::Kind::kCommand && kind != Proposal::Kind::kChangeRequest)
    return std::nullopt;
  return Proposal{kind,
                  {load_le<std::uint64_t>(&bytes[2]), load_le<std::uint64_t>(&bytes[10])},
                  bytes.substr(kProposalHeaderBytes)};
}

std::string encode_change_request(const ChangeRequest& request) {
  return encode_proto(request, kChangeRequestLayout);
}

std::optional<ChangeRequest> decode_change_request(ByteView bytes) {
  return decode_proto<ChangeRequest>(bytes, kChangeRequestLayout);
}

raft::ConfChange encode_decision(const Decision& decision, const Membership& before) {
  const auto steps = steps_between(before.conf_state(), decision.membership);
  raft::ConfChange change{.type = raft::ConfChangeType::kUpdateNode};
  if (!steps.empty()) change = steps.front();
  change.context = SharedBytes::copy(encode_proto(decision, kDecisionLayout));
  return change;
}

std::optional<Decision> decode_decision(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kConfChange) return std::nullopt;
  const auto change = raft::decode_conf_change(entry.data.view());
  if (!change) return std::nullopt;
  auto decision = decode_proto<Decision>(change->context.view(), kDecisionLayout);
  return decision && is_well_formed(decision->membership) ? decision : std::nullopt;
}

std::vector<raft::ConfChange> steps_between(const raft::ConfState& before,
                                            const Membership& after) {
  using enum raft::ConfChangeType;
  std::vector<raft::ConfChange> steps;
  for (const MemberRecord& member : after.members) {
    if (!std::ranges::contains(member.learner ? before.learners : before.voters, member.id))
      steps.push_back({0, member.learner ? kAddLearnerNode : kAddNode, member.id, {}});
  }
  for (const auto* ids : {&before.voters, &before.learners}) {
    for (const raft::NodeId id : *ids) {
      if (after.find(id) == nullptr) steps.push_back({0, kRemoveNode, id, {}});
    }
  }
  return steps;
}

}  // namespace truss::replica
