// The table kProfiles assigns a profile to each RPC. An "action" changes something, so
// `--audit-log=writes` records it; a "query" does not. The numbers in this file are protobuf field
// numbers of the request messages.

#include "calls/rpc_profile.h"

#include "codec/wire_peek.h"

namespace truss::api {
namespace {

using FieldType = AuditedField::Type;

constexpr AuditedField kLeaseField{"lease", FieldType::kLeaseId, 1};
constexpr AuditedField kMemberField{"target_member", FieldType::kMemberId, 1};
constexpr AuditedField kUserField{"target_user", FieldType::kText, 1};
constexpr AuditedField kRoleField{"role", FieldType::kText, 1};
constexpr AuditedField kSecondRoleField{"role", FieldType::kText, 2};
constexpr AuditedField kNameField{"name", FieldType::kText, 1};
constexpr AuditedField kActionField{"action", FieldType::kNumber, 1};
constexpr AuditedField kLeaderKeyField{"name", FieldType::kText, 1, 2};

template <class... Fields>
constexpr RpcProfile action_with(Fields... fields) {
  return {RpcShape::kOther, true, {fields...}};
}

template <class... Fields>
constexpr RpcProfile query_with(Fields... fields) {
  return {RpcShape::kOther, false, {fields...}};
}

struct ProfileRow {
  std::string_view method;
  RpcProfile profile;
};

constexpr ProfileRow kProfiles[] = {
    {"Range", {RpcShape::kRange}},
    {"RangeStream", {RpcShape::kRange}},
    {"Put", {RpcShape::kPut, true}},
    {"DeleteRange", {RpcShape::kDelete, true}},
    {"Txn", {RpcShape::kTxn}},
    {"Compact", action_with(AuditedField{"compact_revision", FieldType::kNumber, 1})},
    {"Watch", {RpcShape::kWatch}},
    {"LeaseGrant", {RpcShape::kLeaseGrant, true, {AuditedField{"ttl", FieldType::kNumber, 1}}}},
    {"LeaseRevoke", {RpcShape::kLease, true, {kLeaseField}}},
    {"LeaseKeepAlive", {RpcShape::kLease, false, {kLeaseField}}},
    {"LeaseTimeToLive", {RpcShape::kLease, false, {kLeaseField}}},
    {"LeaseLeases", {RpcShape::kLease}},
    {"MemberAdd", {RpcShape::kMemberAdd, true}},
    {"MemberRemove", action_with(kMemberField)},
    {"MemberUpdate", action_with(kMemberField)},
    {"MemberPromote", action_with(kMemberField)},
    {"MemberList", query_with()},
    {"Alarm", action_with(kActionField, AuditedField{"target_member", FieldType::kMemberId, 2},
                          AuditedField{"alarm", FieldType::kNumber, 3})},
    {"Status", query_with()},
    {"Hash", query_with()},
    {"HashKV", query_with()},
    {"MoveLeader", action_with(kMemberField)},
    {"Downgrade", action_with(kActionField, AuditedField{"version", FieldType::kText, 2})},
    {"AuthStatus", query_with()},
    {"Authenticate", action_with(kUserField)},
    {"UserAdd", action_with(kUserField)},
    {"UserGet", query_with(kUserField)},
    {"UserList", query_with()},
    {"UserDelete", action_with(kUserField)},
    {"UserChangePassword", action_with(kUserField)},
    {"UserGrantRole", action_with(kUserField, kSecondRoleField)},
    {"UserRevokeRole", action_with(kUserField, kSecondRoleField)},
    {"RoleAdd", action_with(kRoleField)},
    {"RoleGet", query_with(kRoleField)},
    {"RoleList", query_with()},
    {"RoleDelete", action_with(kRoleField)},
    {"RoleGrantPermission",
     action_with(kRoleField, AuditedField{"permission", FieldType::kNumber, 2, 1},
                 AuditedField{"key", FieldType::kText, 2, 2},
                 AuditedField{"range_end", FieldType::kText, 2, 3})},
    {"RoleRevokePermission", action_with(kRoleField, AuditedField{"key", FieldType::kText, 2},
                                         AuditedField{"range_end", FieldType::kText, 3})},
    {"Lock", action_with(kNameField)},
    {"Unlock", action_with(kNameField)},
    {"Campaign", action_with(kNameField)},
    {"Proclaim", action_with(kLeaderKeyField)},
    {"Resign", action_with(kLeaderKeyField)},
    {"Leader", query_with(kNameField)},
    {"Observe", query_with(kNameField)},
};

/// Finds the first key of a transaction, and stops at its first write. The depth of the recursion
/// is bounded by WireSchema::kMaxDepth.
void summarize_txn(ByteView txn, RequestSummary& out) {
  const auto record_key = [&out](ByteView message, std::uint32_t field) {
    if (out.first_key.empty()) out.first_key = peek_text(message, field);
  };
  for (PbReader in(txn); out.kind == RequestKind::kRead && in.next();) {
    if (in.field() == txn_field::kCompare) {
      record_key(in.bytes(), 3);
      continue;
    }
    PbReader op(in.bytes());
    if (!op.next()) continue;
    if (op.field() == txn_field::kTxn) {
      summarize_txn(op.bytes(), out);
      continue;
    }
    record_key(op.bytes(), 1);
    if (op.field() != txn_field::kRange) out.kind = RequestKind::kWrite;
  }
}

}  // namespace

RpcProfile profile_of(std::string_view path) {
  if (path.starts_with("/grpc.health.")) return {RpcShape::kHealth};
  const std::string_view method = path.substr(path.rfind('/') + 1);
  for (const ProfileRow& row : kProfiles) {
    if (row.method == method) return row.profile;
  }
  return action_with();
}

RequestSummary summarize(const RpcProfile& profile, ByteView request) {
  switch (profile.shape) {
    case RpcShape::kRange:
      return {RequestKind::kRead, peek_text(request, 1)};
    case RpcShape::kPut:
    case RpcShape::kDelete:
      return {RequestKind::kWrite, peek_text(request, 1)};
    case RpcShape::kTxn: {
      RequestSummary summary{RequestKind::kRead};
      summarize_txn(request, summary);
      return summary;
    }
    case RpcShape::kWatch:
      return {RequestKind::kWatch, peek_text(peek_text(request, 1), 1)};
    case RpcShape::kLeaseGrant:
    case RpcShape::kLease:
      return {RequestKind::kLease};
    default:
      return {};
  }
}

}  // namespace truss::api
