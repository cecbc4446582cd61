#include "configuration.h"

#include <algorithm>
#include <sstream>
#include <utility>

namespace truss::simulator {
namespace {

using namespace std::chrono_literals;

/// One seed in this many runs without faults. Such a seed costs as much CPU time as many others.
constexpr int kFaultFreeOdds = 50;

server::Config draw_member_settings(Dice& dice) {
  using enum server::CompatLevel;
  server::Config config;
  config.data_dir = "/data";
  config.repair_timeout = 15s;
  config.max_repairs = 1000;  // A run corrupts a disk more often than a member would tolerate.
  config.compat = dice.one_of({k34, k35, k36, k36, k37});
  config.heartbeat_interval = dice.one_of({50ms, 100ms, 100ms, 200ms});
  config.election_timeout = config.heartbeat_interval * dice.one_of({5, 7, 10});
  if (dice.one_in(3)) config.pre_vote = dice.one_in(2);
  config.initial_election_tick_advance = !dice.one_in(4);
  config.snapshot_count = dice.one_of({10, 30, 100, 10'000});
  config.snapshot_catchup_entries = dice.one_of({1, 5, 30, 5000});
  config.wal_segment_bytes = dice.one_of({16, 64, 512}) << 10;
  config.max_wals = dice.between(1, 5);
  config.max_snapshots = dice.between(1, 5);
  config.purge_interval = dice.one_of({500ms, 3000ms});
  // Zero is the default of 100 ms.
  config.backend_batch_interval = dice.one_of({0ms, 0ms, 0ms, 20ms, 100ms, 1000ms});
  config.backend_batch_limit = dice.one_of({5, 50, 10'000});
  if (config.backend_batch_limit == 5) {  // like a small container
    config.max_unsynced_bytes = 4 << 10;
    config.max_log_bytes = 64 << 10;
  }
  config.backend_freelist_map = dice.one_in(2);
  config.backend_initial_mmap_bytes = dice.one_of({32, 1024}) << 10;
  config.auto_defrag_bytes = dice.one_of({0, 32 << 10, 16 << 20});
  config.compaction_batch_limit = dice.one_of({5, 50, 1000});
  config.lease_checkpoint = dice.one_in(3);
  config.lease_checkpoint_persist = config.lease_checkpoint && dice.one_in(2);
  config.strict_reconfig_check = dice.one_in(2);
  config.max_learners = *config.compat >= k36 ? dice.between(1, 2) : 1;
  config.disk_reserve_bytes = dice.one_of({-1, -1, 0, 512 << 10, 2 << 20});
  return config;
}

void draw_workload(Dice& dice, Configuration& out) {
  out.keys = dice.one_of({2, 6, 20});
  out.kv_clients = dice.between(2, 6);
  out.lease_clients = dice.between(0, 2);
  out.watch_clients = dice.between(0, 3);
  out.think_time = dice.one_of({30ms, 60ms, 150ms}) * out.kv_clients;
  out.large_value_odds = dice.one_of({8, 40, 1000});
  out.cancel_odds = dice.one_of({3, 10, 100});
  out.action_weights = {dice.one_of({10, 40}),    dice.one_of({0, 5, 15}), dice.one_of({0, 10, 30}),
                        dice.one_of({5, 20, 40}), dice.one_of({0, 1, 3}),  dice.one_of({0, 1, 3}),
                        dice.one_of({0, 0, 1}),   dice.one_of({0, 0, 1})};
}

/// Every class takes the same number of draws whether it is allowed or not. Therefore, allowing one
/// more class changes only the seeds that draw it.
void draw_faults(Dice& dice, const FaultSelection& faults, Configuration& out) {
  out.fault_phase = dice.between(5s, 20s);
  out.fault_interval = out.election_timeout() * dice.one_of({1, 2, 5});
  const std::uint64_t odds = dice.between(2, 5);
  for (std::size_t i = 0; i < kFaultCount; ++i) {
    const bool drawn = dice.one_in(fault_classes()[i].survived ? odds : 3 * odds);
    const int weight = dice.between(1, 5);
    if (faults.forced[i] || (faults.allowed[i] && drawn)) out.fault_weights[i] = weight;
  }
  // Without pre-vote, raft itself is not live if a candidate can send but not receive.
  constexpr auto kOneWay = static_cast<std::size_t>(Fault::kLastingOneWayPartition);
  const bool pre_vote = out.member.pre_vote.value_or(true);
  if (!pre_vote && !faults.forced[kOneWay]) out.fault_weights[kOneWay] = 0;
}

/// Replaces the faults and the extreme settings with a production load and the default settings.
/// The steady puts need under half of the slowest disk's bandwidth, for the WAL and the database.
void draw_fault_free_run(Dice& dice, Configuration& out) {
  out.fault_weights = {};
  out.initial_members = out.voters;
  out.learners = out.membership_changes = out.kv_clients = out.lease_clients = 0;
  out.disk_bytes = std::uint64_t{8} << 30;
  out.disk_latency = std::min<Duration>(out.disk_latency, 5ms);
  const server::Config drawn = std::exchange(out.member, {});
  out.member.data_dir = drawn.data_dir;
  out.member.compat = drawn.compat;
  out.member.backend_initial_mmap_bytes = 512 << 20;  // A simulated file cannot exceed 1 GiB.
  out.load =
      Load{.duration = dice.between(8s, 14s),
           .per_second = dice.one_of<Load::Puts>(
               {{20, 1000}, {100, 1000}, {500, 300}, {100, 10'000}, {100, 10'000}, {80, 70'000}}),
           .burst = dice.one_of<Load::Puts>({{}, {2000, 200}, {500, 10'000}, {12, 1'000'000}}),
           .leases = dice.one_of({10, 300, 300, 2000, 5000, 15'000})};
}

/// Many seeds with faults keep fast surroundings, in which more requests fit between two faults.
void draw_sites(Dice& dice, Configuration& out) {
  const auto is_drawn = [&] { return out.load ? !dice.one_in(4) : dice.one_in(4); };
  if (is_drawn()) {
    // An operator who shortens the election timeout has peers that are nearer in proportion.
    const Duration longest = std::min<Duration>(dice.one_of({30ms, 80ms, 150ms, 150ms}),
                                                out.election_timeout() * 15 / 100);
    const bool even = dice.one_in(2);
    for (Site& site : out.sites) {
      site.round_trip = even || dice.one_in(3) ? longest : dice.between(0s, longest / 4);
    }
  }
  if (is_drawn()) {
    const auto slowest = dice.one_of<DiskSpeed>({{120, 25}, {120, 25}, {500, 100}, {3000, 125}});
    const bool even = dice.one_in(2);
    for (Site& site : out.sites) site.disk = even || dice.one_in(2) ? slowest : DiskSpeed();
  }
}

void describe_sites(const Configuration& configuration, std::ostream& out) {
  char host = 'a';
  for (const Site& site : configuration.sites) {
    out << (host == 'a' ? "\nsites: " : "; ") << host << ' ' << site.round_trip / 1ms << " ms";
    ++host;
    if (site.disk.iops == 0) continue;
    out << ", " << site.disk.iops << " IOPS, " << site.disk.megabytes_per_second << " MB/s";
  }
}

void describe_load(const Load& load, std::ostream& out) {
  out << "\nload for " << load.duration / 1ms << " ms: " << load.per_second.count << " puts/s of "
      << load.per_second.bytes << " bytes, bursts of " << load.burst.count << " puts of "
      << load.burst.bytes << " bytes, " << load.leases << " leases";
}

}  // namespace

Configuration draw_configuration(Dice dice, const FaultSelection& faults) {
  Configuration out;
  out.voters = dice.one_of({1, 2, 3, 3, 3, 3, 3, 4, 5, 5});
  out.initial_members = out.voters <= 3 && dice.one_in(8) ? 1 : out.voters;
  out.learners = out.voters < 5 && dice.one_in(5) ? 1 : 0;
  out.membership_changes = dice.one_of({0, 0, 0, 1, 2});
  out.attended = dice.one_in(2);
  out.member = draw_member_settings(dice);
  out.disk_bytes = dice.one_of<std::uint64_t>({80, 256, 1024}) << 20;
  out.disk_latency = dice.one_of({0us, 500us, 5000us, 20'000us});
  out.network_latency = dice.one_of({200us, 1000us, 10'000us});
  draw_workload(dice, out);
  draw_faults(dice, faults, out);
  if (dice.one_in(4)) out.member.snapshot_catchup_bytes = 2 << 10;
  if (!dice.one_in(4)) out.member.checkpoint_min_bytes = 16 << 10;
  out.member.wal_min_skipped_bytes = 0;
  out.member.map_populate = !dice.one_in(3);
  const bool skips_faults = dice.one_in(kFaultFreeOdds) && faults.forced.none() && !faults.nearby;
  if (skips_faults || faults.allowed.none()) draw_fault_free_run(dice, out);
  if (!faults.nearby) draw_sites(dice, out);
  return out;
}

std::string Configuration::describe() const {
  std::ostringstream out;
  out << "cluster: " << voters << " voters (" << initial_members << " initial), " << learners
      << " learners, " << membership_changes << " membership changes, level "
      << server::level_name(*member.compat) << (attended ? ", attended" : ", unattended")
      << "\nraft: heartbeat " << member.heartbeat_interval / 1ms << " ms, election timeout "
      << member.election_timeout / 1ms << " ms, snapshot every " << member.snapshot_count
      << " entries, " << member.snapshot_catchup_entries << " catch-up entries, network latency "
      << network_latency / 1us << " us\nstorage: " << (disk_bytes >> 20) << " MiB disks, latency "
      << disk_latency / 1us << " us, reserve " << member.disk_reserve_bytes << ", "
      << (member.wal_segment_bytes >> 10) << " KiB segments, batches of "
      << member.backend_batch_interval / 1ms << " ms or " << member.backend_batch_limit
      << " operations\nclients: " << kv_clients << " key-value, " << lease_clients << " lease, "
      << watch_clients << " watch, on " << keys << " keys";
  describe_sites(*this, out);
  if (load) {
    describe_load(*load, out);
    return out.str();
  }
  out << "\nfaults for " << fault_phase / 1ms << " ms:";
  for (const FaultClass& c : fault_classes()) {
    if (uses(c.fault)) out << ' ' << c.name;
  }
  return out.str();
}

}  // namespace truss::simulator
