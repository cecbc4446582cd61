// Converts the flags into a server::Config. set_server(), at the end of this file, calls one
// set_*() function for each topic and stops at the first invalid value.

#include <arpa/inet.h>
#include <ifaddrs.h>

#include <fstream>
#include <memory>
#include <sstream>

#include "feature_gates.h"
#include "go_args.h"
#include "options/groups.h"
#include "options/urls.h"
#include "truss/cluster/revision_bump.h"
#include "truss/cluster/urls.h"
#include "truss/common/bytes.h"

namespace truss::member {
namespace {

constexpr std::uint64_t kMaxElectionMs = 50'000;
/// The largest request size that still fits in 32 bits together with gRPC's overhead.
constexpr std::uint32_t kMaxRequestBytes = UINT32_MAX - (1U << 20);
/// Limits the initial memory mapping: a quota may exceed the address space, and the mapping grows
/// when needed.
constexpr std::int64_t kMaxInitialMapBytes = std::int64_t{1} << 40;

Result<> set_times(const Settings& s, server::Config& config) {
  const std::uint64_t heartbeat = s.number("heartbeat-interval");
  const std::uint64_t election = s.number("election-timeout");
  const auto ms = [](std::uint64_t v) { return std::to_string(v) + "ms"; };
  if (heartbeat == 0) return refused("--heartbeat-interval must be >0 (set to 0ms)");
  if (election == 0) return refused("--election-timeout must be >0 (set to 0ms)");
  if (election > kMaxElectionMs) {
    return refused("--election-timeout[" + ms(election) +
                   "] is too long, and should be set less than " + ms(kMaxElectionMs));
  }
  if (heartbeat > election / 5) {
    return refused("--election-timeout[" + ms(election) +
                   "] should be at least as 5 times as --heartbeat-interval[" + ms(heartbeat) +
                   "]");
  }
  config.heartbeat_interval = std::chrono::milliseconds(heartbeat);
  config.election_timeout = std::chrono::milliseconds(election);
  return {};
}

/// Parses the retention as revisions or, in periodic mode, as nanoseconds, where a bare number
/// means hours. As in etcd, a duration is accepted in both modes.
Result<std::int64_t> retention_of(const std::string& text, bool periodic) {
  constexpr std::int64_t kHour = 3600LL * 1'000'000'000;
  if (const auto count = parse_go_int(text); count && *count >= 0) {
    return periodic ? std::min(*count, INT64_MAX / kHour) * kHour : *count;
  }
  const auto time = parse_go_duration(text);
  if (time && *time >= 0) return time;
  // With a negative duration, etcd 3.4 compacts continuously and 3.6 crashes.
  if (time)
    return refused("--auto-compaction-retention must not be negative (set to " + text + ")");
  const bool bare = parse_go_int(text).has_value();
  return refused("error parsing CompactionRetention: time: " +
                 std::string(bare ? "missing unit in" : "invalid") + " duration " +
                 truss::quoted(text));
}

Result<> set_auto_compaction(Settings& s, server::Config& config) {
  const std::string mode = s.text("auto-compaction-mode");
  const std::string retention = s.text("auto-compaction-retention");
  const bool periodic = mode == "periodic";
  if (!periodic && mode != "revision" && !(mode.empty() && retention == "0"))
    return refused("unknown auto-compaction-mode " + truss::quoted(mode));
  TRUSS_ASSIGN(const std::int64_t count, retention_of(retention, periodic));
  if (count == 0) return {};
  if (!periodic && !parse_go_int(retention)) {
    s.warnings.push_back(
        {"--auto-compaction-retention is a duration, but --auto-compaction-mode=revision expects a "
         "number of revisions. The duration is read as one revision per nanosecond, so almost "
         "nothing will be compacted; give a number of revisions or use "
         "--auto-compaction-mode=periodic",
         "auto-compaction-retention", std::to_string(count)});
  }
  config.auto_compaction =
      periodic ? server::AutoCompaction::kPeriodic : server::AutoCompaction::kRevision;
  config.auto_compaction_retention = count;
  return {};
}

/// As in etcd, a member that listens on all interfaces advertises the machine's address in place of
/// the default URL, which other machines cannot reach.
void advertise_host(const Settings& s, std::string_view listen, std::string_view advertise,
                    std::vector<std::string>& urls) {
  constexpr std::string_view kEverywhere = "://0.0.0.0:";
  const std::string first = s.list(listen).empty() ? "" : s.list(listen).front();
  const auto at = first.find(kEverywhere);
  if (s.default_host.empty() || at == std::string::npos) return;
  if (urls != std::vector<std::string>{std::string(find_flag(advertise)->default_value)}) return;
  const std::string port = first.substr(at + kEverywhere.size());
  urls.front() = "http://" + s.default_host + ":" + port;
}

Result<> set_advertised(const Settings& s, server::Config& config) {
  TRUSS_ASSIGN(config.advertise_peer_urls, urls(s, "initial-advertise-peer-urls"));
  config.advertise_peer_urls_given = s.text("initial-advertise-peer-urls") !=
                                     find_flag("initial-advertise-peer-urls")->default_value;
  TRUSS_ASSIGN(config.advertise_client_urls, urls(s, "advertise-client-urls"));
  if (!s.from_file && s.given("listen-client-urls") && !s.given("advertise-client-urls")) {
    return refused(
        "--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
  advertise_host(s, "listen-peer-urls", "initial-advertise-peer-urls", config.advertise_peer_urls);
  advertise_host(s, "listen-client-urls", "advertise-client-urls", config.advertise_client_urls);
  return {};
}

/// Returns --initial-cluster, which defaults to this member alone at its advertised peer URLs.
std::string initial_cluster(const Settings& s, const server::Config& config) {
  const std::string given = s.text("initial-cluster");
  if (given != find_flag("initial-cluster")->default_value) return given;
  return cluster::initial_cluster_text({{config.name, config.advertise_peer_urls}});
}

Result<> set_cluster(const Settings& s, server::Config& config) {
  TRUSS_TRY(set_advertised(s, config));
  const std::string initial = initial_cluster(s, config);
  const auto parsed = server::parse_initial_cluster(initial);
  if (!parsed)
    return refused("error setting up initial cluster: malformed --initial-cluster=" + initial +
                   "; expected NAME=URL,NAME=URL,...");
  config.initial_cluster = *parsed;
  for (const auto& [name, member_urls] : config.initial_cluster) {
    if (auto normal = cluster::normalize_urls(member_urls); !normal) {
      return refused("error setting up initial cluster: " + normal.error().message);
    }
  }
  config.initial_cluster_token = s.text("initial-cluster-token");
  config.new_cluster = s.text("initial-cluster-state") == "new";
  config.force_new_cluster = s.flag("force-new-cluster");
  const std::string v2_phase = s.text("v2-deprecation");
  config.drop_v2_keys = v2_phase == "write-only-drop-data" || v2_phase == "write-only-skip-check";
  config.bump_revision = s.number("bump-revision");
  const auto bump = cluster::check_revision_bump(config.bump_revision, s.flag("mark-compacted"));
  if (!bump) return refused(bump.error().message);
  if (config.bump_revision > 0 && !config.force_new_cluster) {
    return refused(
        "--bump-revision and --mark-compacted require --force-new-cluster; if the recovery is "
        "complete, remove both");
  }
  return {};
}

Result<> set_level(const Settings& s, server::Config& config) {
  const std::string text = s.text("compat");
  if (text.empty()) return {};
  config.compat = server::parse_compat_level(text);
  if (!config.compat) return refused("--compat=" + text + ": must be 3.4, 3.5, 3.6, 3.7 or 3.8");
  return {};
}

void set_storage(const Settings& s, server::Config& config) {
  if (s.given("snapshot-count")) config.snapshot_count = s.number("snapshot-count");
  config.snapshot_catchup_entries = s.number("snapshot-catchup-entries");
  config.max_snapshots = s.number32("max-snapshots");
  config.max_wals = s.number32("max-wals");
  config.quota_backend_bytes = s.integer("quota-backend-bytes");
  if (config.quota_backend_bytes > kMaxInitialMapBytes) {
    config.backend_initial_mmap_bytes = kMaxInitialMapBytes;
  }
  config.backend_batch_interval = Duration(s.duration("backend-batch-interval"));
  config.backend_batch_limit = s.number32("backend-batch-limit");
  config.backend_freelist_map = s.text("backend-bbolt-freelist-type") != "array";
  config.scrub_bytes_per_second = s.number("scrub-bytes-per-second");
  config.map_populate = s.flag("map-populate");
  if (!s.flag("auto-defrag")) config.auto_defrag_bytes = 0;
  config.unsafe_no_fsync = s.flag("unsafe-no-fsync");
  config.compaction_batch_limit = s.number32("compaction-batch-limit");
  config.compaction_sleep_interval = Duration(s.duration("compaction-sleep-interval"));
}

Result<> set_limits(const Settings& s, server::Config& config) {
  config.max_request_bytes = std::min(s.number32("max-request-bytes"), kMaxRequestBytes);
  config.max_txn_ops = s.number32("max-txn-ops");
  config.strict_reconfig_check = s.flag("strict-reconfig-check");
  if (s.integer("max-learners") < 0) {
    return refused("--max-learners must not be negative (set to " + s.text("max-learners") + ")");
  }
  config.max_learners = s.number32("max-learners");
  return {};
}

Result<> set_gates(const Settings& s, server::Config& config) {
  TRUSS_ASSIGN(const FeatureGates gates, feature_gates(s));
  config.lease_checkpoint = gates.on("LeaseCheckpoint");
  config.lease_checkpoint_persist = gates.on("LeaseCheckpointPersist");
  config.initial_corrupt_check = gates.on("InitialCorruptCheck");
  if (gates.on("CompactHashCheck")) {
    config.compact_hash_check_time = Duration(s.duration("compact-hash-check-time"));
  }
  if (!config.lease_checkpoint_persist || config.lease_checkpoint) return {};
  return refused(
      server::parse_compat_level(s.text("compat")).value_or(server::kDefaultLevel) <
              server::CompatLevel::k36
          ? "setting experimental-enable-lease-checkpoint-persist requires "
            "experimental-enable-lease-checkpoint"
          : "enabling feature gate LeaseCheckpointPersist requires enabling feature gate "
            "LeaseCheckpoint");
}

/// Returns the name of the default route's interface. The kernel lists the best route first.
std::string default_interface() {
  std::ifstream routes("/proc/net/route");
  std::string line;
  std::getline(routes, line);  // headings
  while (std::getline(routes, line)) {
    std::istringstream columns(line);
    std::string interface, destination, gateway, flags, references, uses, metric, mask;
    columns >> interface >> destination >> gateway >> flags >> references >> uses >> metric >> mask;
    if (destination == "00000000" && mask == "00000000") return interface;
  }
  return {};
}

}  // namespace

std::string default_host() {
  const std::string interface = default_interface();
  ifaddrs* first = nullptr;
  if (interface.empty() || getifaddrs(&first) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> all(first, freeifaddrs);
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_INET) continue;
    if (interface != each->ifa_name) continue;
    char text[INET_ADDRSTRLEN];
    const auto* const address = reinterpret_cast<const sockaddr_in*>(each->ifa_addr);
    if (inet_ntop(AF_INET, &address->sin_addr, text, sizeof text) != nullptr) return text;
  }
  return {};
}

Result<> set_server(Settings& s, server::Config& config) {
  config.name = s.text("name");
  config.data_dir = s.text("data-dir").empty() ? config.name + ".etcd" : s.text("data-dir");
  config.wal_dir = s.text("wal-dir");
  TRUSS_TRY(set_level(s, config));
  TRUSS_TRY(set_times(s, config));
  TRUSS_TRY(set_cluster(s, config));
  TRUSS_TRY(set_auto_compaction(s, config));
  config.initial_election_tick_advance = s.flag("initial-election-tick-advance");
  if (s.given("pre-vote")) config.pre_vote = s.flag("pre-vote");
  set_storage(s, config);
  TRUSS_TRY(set_limits(s, config));
  TRUSS_TRY(set_gates(s, config));
  config.corrupt_check_time = std::max(Duration(s.duration("corrupt-check-time")), Duration{});
  return {};
}

}  // namespace truss::member
