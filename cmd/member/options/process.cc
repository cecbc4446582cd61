#include <algorithm>

#include "go_args.h"
#include "options/groups.h"

namespace truss::member {
namespace {

/// The minimum peer timeout. A healthy peer connection can be idle for longer than a lower value.
constexpr Duration kMinPeerTimeout = std::chrono::seconds(5);
/// An idle member with no data uses over 3 MiB. The bound is fixed, so that a configuration
/// that has started once always starts.
constexpr std::uint64_t kMinMemoryLimitMib = 4;

Result<std::uint64_t> memory_limit(const Settings& settings) {
  const std::uint64_t bytes = settings.number("memory-limit");
  if (bytes == 0 || bytes >= kMinMemoryLimitMib << 20) return bytes;
  return refused("--memory-limit is " + std::to_string(bytes) +
                 " bytes, which is too small for an idle member; set at least " +
                 std::to_string(kMinMemoryLimitMib) +
                 "MiB, with a unit as in 512MiB, or 0 for no limit");
}

}  // namespace

Result<> set_process(const Settings& settings, Options& out) {
  const auto at_least = [&](std::string_view name) {
    return std::max(kMinPeerTimeout, Duration(settings.duration(name)));
  };
  out.raft_read_timeout = at_least("raft-read-timeout");
  out.raft_write_timeout = at_least("raft-write-timeout");
  out.server.downgrade_check_time = Duration(settings.duration("downgrade-check-time"));
  out.socket_reuse_port = settings.flag("socket-reuse-port");
  out.memory_mlock = settings.flag("memory-mlock");
  out.client_threads = std::min<std::uint64_t>(settings.number("client-threads"), 64);
  TRUSS_ASSIGN(out.api.memory_limit, memory_limit(settings));
  out.server.disk_reserve_bytes = settings.integer("disk-reserve-bytes");
  out.server.auto_disarm = settings.flag("auto-disarm");
  out.server.auto_repair = settings.flag("auto-repair");
  out.enable_pprof = settings.flag("enable-pprof");
  constexpr std::string_view kThreshold = "bootstrap-defrag-threshold-megabytes";
  // A bare number means MiB. A value with a unit fails this parse, and number() returns its bytes.
  const auto megabytes = parse_go_uint(settings.text(kThreshold));
  out.bootstrap_defrag_threshold_bytes = megabytes ? *megabytes << 20 : settings.number(kThreshold);
  return {};
}

}  // namespace truss::member
