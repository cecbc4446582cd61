#pragma once

#include <array>
#include <cstdint>
#include <string_view>

/// The authorization requirement of every RPC while authentication is enabled. The requirements of
/// operations on keys, alone or in a transaction, are in truss/server/permissions.h.
/// Source: server/etcdserver/api/v3rpc and v3_server.go in the latest patch of each etcd release.
namespace truss::api {

enum class Need : std::uint8_t {
  kNothing,  ///< any caller is accepted; the token is passed to the service unchecked
  /// A token, if present, must be valid. The keys, lease, users or roles in the request are then
  /// checked where the request is read or applied.
  kKeys,
  kUser,  ///< any authenticated user
  kRoot,  ///< a user with the root role
};

struct RpcNeeds {
  std::string_view path;
  Need need;
  Need until_35 = need;  ///< the requirement at compatibility level 3.4
  /// The method runs even for a rejected caller. As in etcd, it validates the request first, and
  /// then reports the rejection itself by calling admitted().
  bool service_tells = false;
  /// Before 3.6, etcd returns these rejections without their gRPC code and `etcdserver:` prefix.
  bool plain_until_36 = false;
};

inline constexpr auto kRpcNeeds = std::to_array<RpcNeeds>({
    {"/etcdserverpb.KV/Range", Need::kKeys, Need::kKeys, true},
    {"/etcdserverpb.KV/RangeStream", Need::kNothing},  // each chunk is checked as a Range
    {"/etcdserverpb.KV/Put", Need::kKeys, Need::kKeys, true},
    {"/etcdserverpb.KV/DeleteRange", Need::kKeys, Need::kKeys, true},
    {"/etcdserverpb.KV/Txn", Need::kKeys, Need::kKeys, true},
    {"/etcdserverpb.KV/Compact", Need::kRoot},
    {"/etcdserverpb.Watch/Watch", Need::kKeys},
    {"/etcdserverpb.Lease/LeaseGrant", Need::kUser},
    {"/etcdserverpb.Lease/LeaseRevoke", Need::kUser},
    {"/etcdserverpb.Lease/LeaseKeepAlive", Need::kKeys},
    {"/etcdserverpb.Lease/LeaseTimeToLive", Need::kUser},
    {"/etcdserverpb.Lease/LeaseLeases", Need::kUser},
    {"/etcdserverpb.Cluster/MemberAdd", Need::kRoot, Need::kRoot, true},
    {"/etcdserverpb.Cluster/MemberRemove", Need::kRoot},
    {"/etcdserverpb.Cluster/MemberUpdate", Need::kRoot, Need::kRoot, true},
    {"/etcdserverpb.Cluster/MemberList", Need::kUser},
    {"/etcdserverpb.Cluster/MemberPromote", Need::kRoot},
    {"/etcdserverpb.Maintenance/Alarm", Need::kUser},  // to list alarms
    {"/etcdserverpb.Maintenance/Status", Need::kUser, Need::kRoot},
    {"/etcdserverpb.Maintenance/Defragment", Need::kRoot, Need::kRoot, false, true},
    {"/etcdserverpb.Maintenance/Hash", Need::kRoot, Need::kRoot, false, true},
    {"/etcdserverpb.Maintenance/HashKV", Need::kRoot, Need::kRoot, false, true},
    {"/etcdserverpb.Maintenance/Snapshot", Need::kRoot, Need::kRoot, false, true},
    {"/etcdserverpb.Maintenance/MoveLeader", Need::kRoot},
    {"/etcdserverpb.Maintenance/Downgrade", Need::kRoot},
    {"/etcdserverpb.Auth/AuthEnable", Need::kKeys},
    {"/etcdserverpb.Auth/AuthDisable", Need::kKeys},
    {"/etcdserverpb.Auth/AuthStatus", Need::kKeys},
    {"/etcdserverpb.Auth/Authenticate", Need::kNothing},
    {"/etcdserverpb.Auth/UserAdd", Need::kKeys},
    {"/etcdserverpb.Auth/UserGet", Need::kKeys},
    {"/etcdserverpb.Auth/UserList", Need::kKeys},
    {"/etcdserverpb.Auth/UserDelete", Need::kKeys},
    {"/etcdserverpb.Auth/UserChangePassword", Need::kKeys},
    {"/etcdserverpb.Auth/UserGrantRole", Need::kKeys},
    {"/etcdserverpb.Auth/UserRevokeRole", Need::kKeys},
    {"/etcdserverpb.Auth/RoleAdd", Need::kKeys},
    {"/etcdserverpb.Auth/RoleGet", Need::kKeys},
    {"/etcdserverpb.Auth/RoleList", Need::kKeys},
    {"/etcdserverpb.Auth/RoleDelete", Need::kKeys},
    {"/etcdserverpb.Auth/RoleGrantPermission", Need::kKeys},
    {"/etcdserverpb.Auth/RoleRevokePermission", Need::kKeys},
    // These RPCs call the services above with the caller's token.
    {"/v3lockpb.Lock/Lock", Need::kNothing},
    {"/v3lockpb.Lock/Unlock", Need::kNothing},
    {"/v3electionpb.Election/Campaign", Need::kNothing},
    {"/v3electionpb.Election/Proclaim", Need::kNothing},
    {"/v3electionpb.Election/Leader", Need::kNothing},
    {"/v3electionpb.Election/Observe", Need::kNothing},
    {"/v3electionpb.Election/Resign", Need::kNothing},
    {"/grpc.health.v1.Health/Check", Need::kNothing},
    {"/grpc.health.v1.Health/Watch", Need::kNothing},
    {"/grpc.health.v1.Health/List", Need::kNothing},
});
/// The requirement for an AlarmRequest that activates or disarms an alarm.
inline constexpr Need kAlarmChange = Need::kRoot;

/// The path of an RPC that is listed in kRpcNeeds. Any other path is a compile error.
class Rpc {
 public:
  template <std::size_t kSize>
  consteval Rpc(const char (&path)[kSize])  // NOLINT: string literals convert implicitly
      : needs_(&row(std::string_view(path, kSize - 1))) {}
  constexpr std::string_view path() const { return needs_->path; }
  constexpr const RpcNeeds& needs() const { return *needs_; }

 private:
  static consteval const RpcNeeds& row(std::string_view path) {
    for (const RpcNeeds& needs : kRpcNeeds) {
      if (needs.path == path) return needs;
    }
    throw "this RPC has no row in kRpcNeeds: add its authorization requirement";
  }
  const RpcNeeds* needs_;
};

}  // namespace truss::api
