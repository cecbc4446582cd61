#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "truss/common/bytes.h"
#include "truss/common/field_reader.h"
#include "truss/schema/auth.h"

/// What a log entry may ask of users and roles: the fields 1000 to 1204 of etcd's
/// InternalRaftRequest, each by its number there.
namespace truss::auth {

struct EnableRequest {
  static constexpr std::uint32_t kField = 1000;
};
struct DisableRequest {
  static constexpr std::uint32_t kField = 1011;
};
/// A user whose password the member that was asked has found right.
struct AuthenticateRequest {
  static constexpr std::uint32_t kField = 1012;
  std::string name{};
  std::string simple_token{};  ///< TokenProvider::prefix() of that member
};
struct StatusRequest {
  static constexpr std::uint32_t kField = 1013;
};
struct UserAddRequest {
  static constexpr std::uint32_t kField = 1100;
  std::string name{};
  std::string password{};         ///< as written by releases before 3.5
  std::string hashed_password{};  ///< since 3.5: base64 of bcrypt's text
  bool no_password = false;
};
struct UserDeleteRequest {
  static constexpr std::uint32_t kField = 1101;
  std::string name{};
};
struct UserGetRequest {
  static constexpr std::uint32_t kField = 1102;
  std::string name{};
};
struct UserChangePasswordRequest {
  static constexpr std::uint32_t kField = 1103;
  std::string name{};
  std::string password{};         ///< see UserAddRequest
  std::string hashed_password{};  ///< likewise
};
struct UserGrantRoleRequest {
  static constexpr std::uint32_t kField = 1104;
  std::string user{};
  std::string role{};
};
struct UserRevokeRoleRequest {
  static constexpr std::uint32_t kField = 1105;
  std::string user{};
  std::string role{};
};
struct UserListRequest {
  static constexpr std::uint32_t kField = 1106;
};
struct RoleListRequest {
  static constexpr std::uint32_t kField = 1107;
};
struct RoleAddRequest {
  static constexpr std::uint32_t kField = 1200;
  std::string name{};
};
struct RoleDeleteRequest {
  static constexpr std::uint32_t kField = 1201;
  std::string name{};
};
struct RoleGetRequest {
  static constexpr std::uint32_t kField = 1202;
  std::string name{};
};
struct RoleGrantPermissionRequest {
  static constexpr std::uint32_t kField = 1203;
  std::string role{};
  std::optional<schema::Permission> permission{};
};
/// Whether it names keys: neither an empty first key nor a range upside down. The first patches of
/// 3.4 take any permission, which then opens nothing.
bool is_valid_range(const schema::Permission& permission);

struct RoleRevokePermissionRequest {
  static constexpr std::uint32_t kField = 1204;
  std::string role{};
  std::string key{};
  std::string range_end{};
};

using Request =
    std::variant<EnableRequest, DisableRequest, AuthenticateRequest, StatusRequest, UserAddRequest,
                 UserDeleteRequest, UserGetRequest, UserChangePasswordRequest, UserGrantRoleRequest,
                 UserRevokeRoleRequest, UserListRequest, RoleListRequest, RoleAddRequest,
                 RoleDeleteRequest, RoleGetRequest, RoleGrantPermissionRequest,
                 RoleRevokePermissionRequest>;

/// The request that `field` of InternalRaftRequest holds, empty; nullopt if it is none of these.
std::optional<Request> request_of(std::uint32_t field);
/// Reads the message `bytes` onto what `out` holds already, as protobuf merges; marks `outer` bad
/// if it is malformed.
void read(Request& out, ByteView bytes, FieldReader& outer);
/// Its field of InternalRaftRequest.
std::uint32_t field_of(const Request& request);

/// Whether a user or role of this name can be stored. *Errors:* kInvalidArgument above 32 768
/// bytes, the longest key of a bolt file.
Result<> check_name(std::string_view name);

}  // namespace truss::auth
