#include "truss/schema/auth.h"

namespace truss::schema {
namespace {

/// The error omits the record's bytes, because they may contain a password hash.
Result<> check(const FieldReader& in, const char* what) {
  if (in.ok()) return {};
  return fail(Code::kCorruption, std::string("malformed ") + what + " record");
}

void read_options(AuthUser& user, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  if (!user.no_password) user.no_password = false;
  while (in.next()) {
    if (in.field() == 1) user.no_password = in.flag();
  }
}

std::string encode(const Permission& permission) {
  std::string out;
  PbWriter writer(out);
  writer.field_varint(1, static_cast<std::uint64_t>(permission.type));
  writer.field_bytes(2, permission.key);
  writer.field_bytes(3, permission.range_end);
  return out;
}

}  // namespace

std::string encode_auth_user(const AuthUser& user) {
  std::string out;
  PbWriter writer(out);
  writer.field_bytes(1, user.name);
  writer.field_bytes(2, user.password);
  for (const std::string& role : user.roles) writer.put_bytes(3, role);
  if (user.no_password) {
    std::string options;
    PbWriter(options).field_varint(1, *user.no_password ? 1 : 0);
    writer.put_bytes(4, options);
  }
  return out;
}

Result<AuthUser> decode_auth_user(ByteView bytes) {
  AuthUser user;
  FieldReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) user.name = in.bytes();
    if (in.field() == 2) user.password = in.bytes();
    if (in.field() == 3) user.roles.emplace_back(in.bytes());
    if (in.field() == 4) read_options(user, in.bytes(), in);
  }
  TRUSS_TRY(check(in, "user"));
  return user;
}

void read(Permission& permission, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  while (in.next()) {
    if (in.field() == 1) permission.type = PermissionType{in.int32()};
    if (in.field() == 2) permission.key = in.bytes();
    if (in.field() == 3) permission.range_end = in.bytes();
  }
}

std::string encode_auth_role(const AuthRole& role) {
  std::string out;
  PbWriter writer(out);
  writer.field_bytes(1, role.name);
  for (const Permission& permission : role.permissions) {
    writer.put_bytes(2, encode(permission));
  }
  return out;
}

Result<AuthRole> decode_auth_role(ByteView bytes) {
  AuthRole role;
  FieldReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) role.name = in.bytes();
    if (in.field() == 2) read(role.permissions.emplace_back(), in.bytes(), in);
  }
  TRUSS_TRY(check(in, "role"));
  return role;
}

}  // namespace truss::schema
