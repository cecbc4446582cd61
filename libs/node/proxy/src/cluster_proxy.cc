#include "cluster_proxy.h"

#include <utility>

#include "forwarded_call.h"
#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

struct ForwardedMethod {
  const char* path;
  std::string_view type = "unary";
};
constexpr std::string_view kServerStream = "server_stream";

/// These methods name and return no key.
constexpr ForwardedMethod kForwarded[] = {
    {"/etcdserverpb.Lease/LeaseGrant"},       {"/etcdserverpb.Lease/LeaseRevoke"},
    {"/etcdserverpb.Lease/LeaseLeases"},      {"/etcdserverpb.Cluster/MemberRemove"},
    {"/etcdserverpb.Cluster/MemberPromote"},  {"/etcdserverpb.Maintenance/Alarm"},
    {"/etcdserverpb.Maintenance/Status"},     {"/etcdserverpb.Maintenance/Defragment"},
    {"/etcdserverpb.Maintenance/MoveLeader"}, {"/etcdserverpb.Maintenance/Downgrade"},
};

/// These methods are not confined to a namespace. The member chooses the keys of locks and
/// elections, snapshots and hashes cover all keys, and the cluster sends all keys to a peer URL.
constexpr ForwardedMethod kUnconfined[] = {
    {"/etcdserverpb.Cluster/MemberAdd"},
    {"/etcdserverpb.Cluster/MemberUpdate"},
    {"/etcdserverpb.Maintenance/Hash"},
    {"/etcdserverpb.Maintenance/HashKV"},
    {"/etcdserverpb.Maintenance/Snapshot", kServerStream},
    {"/v3lockpb.Lock/Lock"},
    {"/v3lockpb.Lock/Unlock"},
    {"/v3electionpb.Election/Campaign"},
    {"/v3electionpb.Election/Proclaim"},
    {"/v3electionpb.Election/Leader"},
    {"/v3electionpb.Election/Observe", kServerStream},
    {"/v3electionpb.Election/Resign"},
};

constexpr const char* kAuth[] = {"/etcdserverpb.Auth/AuthEnable",
                                 "/etcdserverpb.Auth/AuthDisable",
                                 "/etcdserverpb.Auth/AuthStatus",
                                 "/etcdserverpb.Auth/Authenticate",
                                 "/etcdserverpb.Auth/UserAdd",
                                 "/etcdserverpb.Auth/UserGet",
                                 "/etcdserverpb.Auth/UserList",
                                 "/etcdserverpb.Auth/UserDelete",
                                 "/etcdserverpb.Auth/UserChangePassword",
                                 "/etcdserverpb.Auth/UserGrantRole",
                                 "/etcdserverpb.Auth/UserRevokeRole",
                                 "/etcdserverpb.Auth/RoleAdd",
                                 "/etcdserverpb.Auth/RoleGet",
                                 "/etcdserverpb.Auth/RoleList",
                                 "/etcdserverpb.Auth/RoleDelete",
                                 "/etcdserverpb.Auth/RoleGrantPermission",
                                 "/etcdserverpb.Auth/RoleRevokePermission"};

constexpr const char* kTimeToLive = "/etcdserverpb.Lease/LeaseTimeToLive";
constexpr const char* kMemberList = "/etcdserverpb.Cluster/MemberList";

/// Lists the registered proxies as members, or only this proxy if none is registered.
pb::MemberListResponse proxies(const GrpcProxyOptions& options, const Registry& registry) {
  pb::MemberListResponse out;
  for (const auto& [key, entry] : registry.entries()) {
    pb::Member& member = *out.add_members();
    member.set_name(entry.name);
    member.add_clienturls(entry.address);
  }
  if (out.members_size() > 0) return out;
  pb::Member& self = *out.add_members();
  self.set_name(options.host_name);
  self.add_clienturls(options.advertise_client_url);
  return out;
}

class RejectedCall final : public net::StreamHandler {
 public:
  void on_message(SharedBytes) override {}
};

/// Ends the call without forwarding it.
std::shared_ptr<net::StreamHandler> reject_unconfined(std::string_view path, Traffic::Port port) {
  port.finish({Code::kUnimplemented,
               "this proxy runs with --namespace, and rejects " +
                   std::string(path.substr(path.rfind('.') + 1)) +
                   " because that call can reach keys outside the namespace; connect to a member "
                   "instead"});
  return std::make_shared<RejectedCall>();
}

}  // namespace

void install_forwarded_methods(net::Server& server, Traffic& traffic, Upstream& upstream,
                               const KeySpace& space, const std::function<void()>& auth_changed) {
  for (const ForwardedMethod& passed : kForwarded) {
    traffic.serve(server, passed.path, passed.type,
                  [&upstream, path = passed.path](const auto& call, Traffic::Port port) {
                    return forward_call(upstream, path, call, std::move(port));
                  });
  }
  for (const ForwardedMethod& method : kUnconfined) {
    traffic.serve(server, method.path, method.type,
                  [&upstream, &space, path = method.path](const auto& call, Traffic::Port port) {
                    if (!space.whole()) return reject_unconfined(path, std::move(port));
                    return forward_call(upstream, path, call, std::move(port));
                  });
  }
  for (const char* path : kAuth) {
    traffic.serve(server, path, "unary",
                  [&upstream, path, auth_changed](const auto& call, Traffic::Port port) {
                    return forward_call(upstream, path, call, std::move(port), nullptr,
                                        [auth_changed](SharedBytes answer) {
                                          auth_changed();
                                          return answer;
                                        });
                  });
  }
  // If the proxy serves a namespace, leave() removes its prefix from the lease's keys, and drops
  // the keys outside it.
  traffic.serve(server, kTimeToLive, "unary",
                [&upstream, &space](const auto& call, Traffic::Port port) {
                  return forward_call(upstream, kTimeToLive, call, std::move(port), nullptr,
                                      [&space](SharedBytes answer) {
                                        pb::LeaseTimeToLiveResponse lease;
                                        if (space.whole() || !parse(lease, answer.view()))
                                          return answer;
                                        space.leave(lease);
                                        return serialize(lease);
                                      });
                });
}

void install_member_list(net::Server& server, Traffic& traffic, Upstream& upstream,
                         const GrpcProxyOptions& options, const Registry& registry) {
  traffic.serve(server, kMemberList,
                [&](const net::CallContext& call, SharedBytes request, Upstream::Done done) {
                  if (!options.advertise_client_url.empty()) {
                    return done(serialize(proxies(options, registry)));
                  }
                  upstream.call({kMemberList, std::move(request), forwarded_metadata(call),
                                 call.deadline(), true, call},
                                std::move(done));
                });
}

}  // namespace truss::proxy
