#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "truss/common/bytes.h"
#include "truss/common/field_reader.h"
#include "truss/schema/auth.h"

/// The auth requests that a raft entry can contain: fields 1000 to 1204 of etcd's
/// InternalRaftRequest. Each type's kField is its field number.
namespace truss::auth {

struct EnableRequest {
  static constexpr std::uint32_t kField = 1000;
};
struct DisableRequest {
  static constexpr std::uint32_t kField = 1011;
};
/// A login whose password was already verified by the member that received it.
struct AuthenticateRequest {
  static constexpr std::uint32_t kField = 1012;
  std::string name{};
  std::string simple_token{};  ///< from TokenProvider::prefix() on that member
};
struct StatusRequest {
  static constexpr std::uint32_t kField = 1013;
};
struct UserAddRequest {
  static constexpr std::uint32_t kField = 1100;
  std::string name{};
  std::string password{};         ///< plaintext, written by etcd before 3.5
  std::string hashed_password{};  ///< base64 of the bcrypt hash, written since 3.5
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
  std::string password{};         ///< plaintext, written by etcd before 3.5
  std::string hashed_password{};  ///< base64 of the bcrypt hash, written since 3.5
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
/// Whether the permission covers any key: its key is not empty and its range is not inverted. Early
/// 3.4 releases of etcd accept invalid ranges, which then grant no access.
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

/// Returns an empty request of the type stored in `field` of InternalRaftRequest, or nullopt if the
/// field is not an auth request.
std::optional<Request> request_of(std::uint32_t field);
/// Decodes the message `bytes` and merges it into `out`, following protobuf's merge rules. Marks
/// `outer` as failed if the message is malformed.
void read(Request& out, ByteView bytes, FieldReader& outer);
/// Returns the request's field number in InternalRaftRequest.
std::uint32_t field_of(const Request& request);

/// Checks that a user or role name can be stored.
/// Errors: kInvalidArgument if it exceeds 32,768 bytes, the maximum key size in a bolt file.
Result<> check_name(std::string_view name);

}  // namespace truss::auth
