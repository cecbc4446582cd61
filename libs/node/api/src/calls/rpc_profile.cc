// The table kProfiles assigns a profile to each RPC. The numbers in this file are protobuf field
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
constexpr RpcProfile mutating(Fields... fields) {
  return {RpcShape::kOther, true, {fields...}};
}

template <class... Fields>
constexpr RpcProfile read_only(Fields... fields) {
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
    {"Compact", mutating(AuditedField{"compact_revision", FieldType::kNumber, 1})},
    {"Watch", {RpcShape::kWatch}},
    {"LeaseGrant", {RpcShape::kLeaseGrant, true, {AuditedField{"ttl", FieldType::kNumber, 1}}}},
    {"LeaseRevoke", {RpcShape::kLease, true, {kLeaseField}}},
    {"LeaseKeepAlive", {RpcShape::kLease, false, {kLeaseField}}},
    {"LeaseTimeToLive", {RpcShape::kLease, false, {kLeaseField}}},
    {"LeaseLeases", {RpcShape::kLease}},
    {"MemberAdd", {RpcShape::kMemberAdd, true}},
    {"MemberRemove", mutating(kMemberField)},
    {"MemberUpdate", mutating(kMemberField)},
    {"MemberPromote", mutating(kMemberField)},
    {"MemberList", read_only()},
    {"Alarm", mutating(kActionField, AuditedField{"target_member", FieldType::kMemberId, 2},
                       AuditedField{"alarm", FieldType::kNumber, 3})},
    {"Status", read_only()},
    {"Hash", read_only()},
    {"HashKV", read_only()},
    {"MoveLeader", mutating(kMemberField)},
    {"Downgrade", mutating(kActionField, AuditedField{"version", FieldType::kText, 2})},
    {"AuthStatus", read_only()},
    {"Authenticate", mutating(kUserField)},
    {"UserAdd", mutating(kUserField)},
    {"UserGet", read_only(kUserField)},
    {"UserList", read_only()},
    {"UserDelete", mutating(kUserField)},
    {"UserChangePassword", mutating(kUserField)},
    {"UserGrantRole", mutating(kUserField, kSecondRoleField)},
    {"UserRevokeRole", mutating(kUserField, kSecondRoleField)},
    {"RoleAdd", mutating(kRoleField)},
    {"RoleGet", read_only(kRoleField)},
    {"RoleList", read_only()},
    {"RoleDelete", mutating(kRoleField)},
    {"RoleGrantPermission",
     mutating(kRoleField, AuditedField{"permission", FieldType::kNumber, 2, 1},
              AuditedField{"key", FieldType::kText, 2, 2},
              AuditedField{"range_end", FieldType::kText, 2, 3})},
    {"RoleRevokePermission", mutating(kRoleField, AuditedField{"key", FieldType::kText, 2},
                                      AuditedField{"range_end", FieldType::kText, 3})},
    {"Lock", mutating(kNameField)},
    {"Unlock", mutating(kNameField)},
    {"Campaign", mutating(kNameField)},
    {"Proclaim", mutating(kLeaderKeyField)},
    {"Resign", mutating(kLeaderKeyField)},
    {"Leader", read_only(kNameField)},
    {"Observe", read_only(kNameField)},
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
  return mutating();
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
