// A member that cannot serve because of a local fault drains its clients: it turns their API calls
// away, so that they use another member. Maintenance calls are exempt, except for a snapshot of
// data that differs from the majority's.

#include "calls/drain_policy.h"

#include <algorithm>
#include <array>

#include "truss/api/not_serving.h"
#include "truss/common/url.h"

namespace truss::api {
namespace {

/// Whether clients that know all members may reach this one through the loopback interface.
bool advertises_loopback(const server::Config& config) {
  return std::ranges::any_of(config.advertise_client_urls, [](const std::string& url) {
    const std::string_view host = split_url(url).host_port().host;
    return host == "localhost" || host.starts_with("127.") || host == "::1" || host == "::" ||
           host == "0.0.0.0" || host.empty();
  });
}

bool is_snapshot_path(std::string_view path) {
  return path == "/etcdserverpb.Maintenance/Snapshot" || path.ends_with("/maintenance/snapshot");
}

}  // namespace

bool is_drained_path(std::string_view path) {
  // The prefix `/v3` covers the gateway and the gRPC packages v3lockpb and v3electionpb.
  static constexpr std::array<std::string_view, 2> kApi = {"/etcdserverpb.", "/v3"};
  static constexpr std::array<std::string_view, 3> kMaintenance = {
      "/etcdserverpb.Maintenance/", "/v3/maintenance/", "/v3beta/maintenance/"};
  const auto begins_path = [path](std::string_view prefix) { return path.starts_with(prefix); };
  return std::ranges::any_of(kApi, begins_path) && std::ranges::none_of(kMaintenance, begins_path);
}

std::string not_serving_text(const server::ServingStatus& status) {
  return std::string(kNotServing) + ": " + server::describe(status);
}

/// The messages name only the kind of fault, because the client has not been authenticated.
net::DrainPolicy make_drain_policy(const Context& context) {
  const server::ServingStatus status = context.server.maintenance().status().serving;
  const std::string cause =
      status.faults.empty() ? "catching up" : describe(server::ActiveFault{status.faults[0].fault});
  // A "late" member has only delays as faults; see is_merely_late().
  const bool late = server::is_merely_late(status);
  const bool isolated = server::is_isolated(status);
  // Renewals need neither the disk nor the log, so a late member keeps its clients' leases alive.
  const auto covers = [late, isolated](std::string_view path) {
    if (isolated && is_snapshot_path(path)) return true;
    return is_drained_path(path) && !(late && path == "/etcdserverpb.Lease/LeaseKeepAlive");
  };
  return {.covers = covers,
          .refusal = std::string(kNotServing) + ": " + cause + "; use another member",
          .interruption = "this member has stopped serving clients: " + cause +
                          "; the request may or may not have been applied",
          .grace = context.server.config().election_timeout / 2,
          // A client on the loopback interface has no other member to use, so a late response is
          // better than none.
          .spares_loopback = late && !advertises_loopback(context.server.config()),
          .covers_all_ports = isolated};
}

}  // namespace truss::api
