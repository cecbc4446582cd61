#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/field_reader.h"

/// Buckets `authUsers` and `authRoles`: records by name.
namespace truss::schema {

/// A user. Password and roles are kept as they were set; `roles` ascend.
struct AuthUser {
  std::string name{};
  std::string password{};                          ///< bcrypt's text; empty: none can match
  std::vector<std::string> roles{};                ///< by name
  std::optional<bool> no_password = std::nullopt;  ///< options; absent in records of etcd 3.3

  friend bool operator==(const AuthUser&, const AuthUser&) = default;
};
/// Format: authpb.User {1 name, 2 password, 3 roles, 4 options {1 no_password}}; options that are
/// present and all default are written as an empty message.
std::string encode_auth_user(const AuthUser& user);
/// Errors: kCorruption.
Result<AuthUser> decode_auth_user(ByteView bytes);

enum class PermissionType : std::int32_t { kRead = 0, kWrite = 1, kReadWrite = 2 };

/// What a role may do with keys. `range_end`: empty = the one key; a single zero byte = all keys >=
/// key; else [key, range_end).
struct Permission {
  PermissionType type = PermissionType::kRead;
  std::string key{};
  std::string range_end{};

  friend bool operator==(const Permission&, const Permission&) = default;
};
/// Reads the message `bytes` of `outer`, which turns bad if it is malformed.
/// Format: authpb.Permission {1 permType, 2 key, 3 range_end}.
void read(Permission& permission, ByteView bytes, FieldReader& outer);

struct AuthRole {
  std::string name{};
  std::vector<Permission> permissions{};  ///< ascending by key

  friend bool operator==(const AuthRole&, const AuthRole&) = default;
};
/// Format: authpb.Role {1 name, 2 keyPermission…}.
std::string encode_auth_role(const AuthRole& role);
/// Errors: kCorruption.
Result<AuthRole> decode_auth_role(ByteView bytes);

}  // namespace truss::schema
