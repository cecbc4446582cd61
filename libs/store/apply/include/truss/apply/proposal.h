#pragma once

#include <cstdint>
#include <string_view>

#include "truss/auth/auth_info.h"
#include "truss/common/bytes.h"

namespace truss::apply {

/// Operations that go through the log, by their field number in etcd's InternalRaftRequest.
enum class Op : std::uint32_t {
  kPut = 4,
  kDeleteRange = 5,
  kTxn = 6,
  kCompaction = 7,
  kLeaseGrant = 8,
  kLeaseRevoke = 9,
  kAlarm = 10,
  kLeaseCheckpoint = 11,
  kAuthEnable = 1000,
  kAuthDisable = 1011,
  kAuthenticate = 1012,
  kAuthStatus = 1013,
  kAuthUserAdd = 1100,
  kAuthUserDelete = 1101,
  kAuthUserGet = 1102,
  kAuthUserChangePassword = 1103,
  kAuthUserGrantRole = 1104,
  kAuthUserRevokeRole = 1105,
  kAuthUserList = 1106,
  kAuthRoleList = 1107,
  kAuthRoleAdd = 1200,
  kAuthRoleDelete = 1201,
  kAuthRoleGet = 1202,
  kAuthRoleGrantPermission = 1203,
  kAuthRoleRevokePermission = 1204,
  kClusterVersionSet = 1300,
  kMemberAttributesSet = 1301,
  kDowngradeInfoSet = 1302,
};

/// The bytes of one normal log entry: an InternalRaftRequest with the operation's own encoding
/// spliced in unchanged, and header {ID, user, auth revision} after it or before it, in ascending
/// field order. `body` must be canonical (ascending fields, known fields only, minimal varints):
/// etcd's decoder and every other member will read it. Format: `22 <len> <put> a2 06 <len> 08 <id>`
/// for a put.
SharedBytes encode_internal_request(Op op, ByteView body, std::uint64_t id,
                                    const auth::AuthInfo& by = {});

/// The bare v2 Request that 3.4 and 3.5 log: PUT `path` = `value`. Every field is written, even
/// zeros, but prevExist and refresh. Source: etcdserverpb.Request.
SharedBytes encode_legacy_put(std::uint64_t id, std::string_view path, std::string_view value);

}  // namespace truss::apply
