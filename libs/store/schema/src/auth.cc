#include "truss/schema/auth.h"

#include "truss/common/message.h"

namespace truss::schema {
namespace {

constexpr auto kUserLayout = [](auto& user, auto& field) {
  field(1, user.name);
  field(2, user.password);
  field(3, user.roles);
  field(4, user.no_password, kSingleField);
};
constexpr auto kRoleLayout = [](auto& role, auto& field) {
  field(1, role.name);
  field(2, role.permissions, kPermissionLayout);
};

/// The error omits the record's bytes, because they may contain a password hash.
Unexpected malformed_auth_record(const char* what) {
  return fail(Code::kCorruption, std::string("malformed ") + what + " record");
}

}  // namespace

std::string encode_auth_user(const AuthUser& user) { return encode_proto(user, kUserLayout); }

Result<AuthUser> decode_auth_user(ByteView bytes) {
  if (auto user = decode_proto<AuthUser>(bytes, kUserLayout)) return *std::move(user);
  return malformed_auth_record("user");
}

std::string encode_auth_role(const AuthRole& role) { return encode_proto(role, kRoleLayout); }

Result<AuthRole> decode_auth_role(ByteView bytes) {
  if (auto role = decode_proto<AuthRole>(bytes, kRoleLayout)) return *std::move(role);
  return malformed_auth_record("role");
}

}  // namespace truss::schema
