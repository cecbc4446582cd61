#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"

/// The records in the `authUsers` and `authRoles` buckets, which are keyed by name.
namespace truss::schema {

/// A user record. `roles` is sorted.
struct AuthUser {
  std::string name{};
  /// The bcrypt hash; if empty, no password matches.
  std::string password{};
  std::vector<std::string> roles{};                ///< role names
  std::optional<bool> no_password = std::nullopt;  ///< absent in records written by etcd 3.3

  friend bool operator==(const AuthUser&, const AuthUser&) = default;
};
/// Format: authpb.User {1 name, 2 password, 3 roles, 4 options {1 no_password}}. Options that are
/// present but have default values are written as an empty message.
std::string encode_auth_user(const AuthUser& user);
/// Errors: kCorruption.
Result<AuthUser> decode_auth_user(ByteView bytes);

enum class PermissionType : std::int32_t { kRead = 0, kWrite = 1, kReadWrite = 2 };

/// A role's access to a key range. An empty `range_end` means a single key, a single zero byte
/// means all keys >= key, and any other value means [key, range_end).
struct Permission {
  PermissionType type = PermissionType::kRead;
  std::string key{};
  std::string range_end{};

  friend bool operator==(const Permission&, const Permission&) = default;
};
/// Format: authpb.Permission, as a layout for truss/common/message.h.
inline constexpr auto kPermissionLayout = [](auto& permission, auto& field) {
  field(1, permission.type);
  field(2, permission.key);
  field(3, permission.range_end);
};

struct AuthRole {
  std::string name{};
  std::vector<Permission> permissions{};  ///< sorted by key

  friend bool operator==(const AuthRole&, const AuthRole&) = default;
};
/// Format: authpb.Role {1 name, 2 keyPermission…}.
std::string encode_auth_role(const AuthRole& role);
/// Errors: kCorruption.
Result<AuthRole> decode_auth_role(ByteView bytes);

}  // namespace truss::schema
