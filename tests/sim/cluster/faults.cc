#include "faults.h"

#include <algorithm>
#include <cerrno>

#include "administrator.h"
#include "truss/apply/db_summary.h"
#include "truss/recovery/lost_data.h"

namespace truss::simulator {
namespace {

using testing::OpKind;
using testing::SimFault;
using testing::SimOp;
using Verdict = std::optional<SimFault>;

std::function<void()> raise(int& counter) {
  ++counter;
  return [&counter] { --counter; };
}

std::function<void()> together(std::vector<std::function<void()>> undos) {
  return [undos = std::move(undos)] {
    for (const auto& undo : undos) undo();
  };
}

bool damages_storage(Fault fault) {
  return fault >= Fault::kWalCorruption && fault <= Fault::kOlderCopy;
}

bool cuts_one_link(Fault fault) {
  return fault == Fault::kPartialPartition || fault == Fault::kLastingPartialPartition;
}

std::vector<Host*> peers_of(Cluster& cluster, Host& host) {
  std::vector<Host*> peers = cluster.active_hosts();
  std::erase(peers, &host);
  return peers;
}

bool is_joining(const Host* host) { return !host->has_served; }
bool is_changing(const Host* host) { return host->leaving || is_joining(host); }
bool is_rejoining(Host* host) {
  return host->lost_data && (!host->serving() || host->has_file("/data/member/rejoin-as-voter"));
}

/// On a copy from before the cluster grew, a member is the only voter and asks no peer.
bool has_stored_peers(Host& host) {
  const auto db = server::read_db_summary(*host.disk.files().clone(), "/data/member/snap/db");
  return db && std::ranges::count(db->membership.members, false, &server::Member::is_learner) > 1;
}

/// A wipe of `host` can be detected only if `peer` has stored that the member has run. After a
/// restart, the peer also needs a quorum of its stored member list, which may be outdated.
bool is_prepared_for_wipe(Cluster& cluster, Host& peer, const Host& host) {
  const auto db = server::read_db_summary(*peer.disk.files().clone(), "/data/member/snap/db");
  if (!db) return false;
  const auto& stored = db->membership.members;
  const auto self = std::ranges::find(stored, cluster.member_on(host)->id, &server::Member::id);
  if (self == stored.end() || !server::has_run(*self)) return false;
  const auto intact = std::ranges::count_if(cluster.voters(), [&](const Host* voter) {
    const auto known =
        std::ranges::find(stored, cluster.member_on(*voter)->id, &server::Member::id);
    return known != stored.end() && !known->is_learner && voter != &host && !voter->in_minority &&
           !voter->leaving;
  });
  return 2 * intact > std::ranges::count(stored, false, &server::Member::is_learner);
}

/// See the bounds in tests/sim/cluster/README.md.
bool may_wipe(Cluster& cluster, Host& host) {
  if (!cluster.member_on(host) || host.leaving || is_rejoining(&host)) return false;
  const server::Config& settings = cluster.configuration.member;
  const bool adding_needs_all =
      settings.compat == server::CompatLevel::k34 && settings.strict_reconfig_check;
  return std::ranges::all_of(cluster.active_hosts(), [&](Host* peer) {
    if (is_rejoining(peer)) return !adding_needs_all;
    if (is_changing(peer) && !host.config.initial_cluster.contains(peer->name)) return true;
    return is_prepared_for_wipe(cluster, *peer, host);
  });
}

}  // namespace

// --- Scheduling --------------------------------------------------------------------------------

void Faults::run_fault_phase() {
  const Configuration& configuration = cluster_.configuration;
  Scheduler& scheduler = cluster_.scheduler;
  const MonoTime end = scheduler.now() + configuration.fault_phase;
  MonoTime next_fault = scheduler.now() + dice_.between(0s, configuration.fault_interval);
  while (scheduler.now() < end) {
    const MonoTime next_undo = active_.empty() ? end : active_.begin()->first;
    scheduler.sleep(std::min({next_fault, next_undo, end}) - scheduler.now());
    while (!active_.empty() && active_.begin()->first <= scheduler.now()) {
      active_.extract(active_.begin()).mapped()();
    }
    if (scheduler.now() < next_fault) continue;
    next_fault += dice_.between(0s, dice_.one_in(4) ? 50ms : configuration.fault_interval);
    const auto fault = draw(Timing::kRandom);
    if (!fault) continue;
    const Duration longest = configuration.election_timeout() * dice_.one_of({1, 3, 3, 8});
    const MonoTime until = scheduler.now() + dice_.between(1ms, longest);
    if (Undo undo = inject(*fault, any_target())) active_.emplace(until, std::move(undo));
  }
  heal();
}

bool Faults::break_minority() {
  auto voters = cluster_.voters();
  const std::size_t minority = voters.empty() ? 0 : (voters.size() - 1) / 2;
  std::size_t broken = std::ranges::count_if(cluster_.active_hosts(), &Host::in_minority);
  for (; broken < minority; ++broken) {
    const auto fault = draw(Timing::kLasting);
    if (!fault) break;
    Host* host = cluster_.leader();
    if (std::ranges::count(voters, host) == 0 || dice_.one_in(3)) host = dice_.pick(voters);
    std::erase(voters, host);
    active_.emplace(MonoTime::max(), inject(*fault, *host));
    host->broken_for_good = true;
  }
  return !active_.empty();
}

void Faults::delay_applies_until(const Scheduler::Condition& done) {
  const Duration election_timeout = cluster_.configuration.election_timeout();
  const MonoTime end = cluster_.scheduler.now() + cluster_.configuration.fault_phase;
  while (!done() && cluster_.scheduler.now() < end) {
    const Undo undo = slow_down(any_target().apply, election_timeout / 2);
    cluster_.scheduler.sleep(dice_.between(1ms, 3 * election_timeout));
    undo();
  }
}

void Faults::heal() {
  while (!active_.empty()) active_.extract(active_.begin()).mapped()();
  for (Host& host : cluster_.hosts()) {
    host.disk.trap = nullptr;
    host.broken_for_good = false;
  }
}

std::optional<Fault> Faults::draw(Timing timing) {
  std::vector<Fault> weighted;
  for (const FaultClass& c : fault_classes()) {
    const int weight = cluster_.configuration.fault_weights[static_cast<std::size_t>(c.fault)];
    if (c.timing == timing) weighted.insert(weighted.end(), weight, c.fault);
  }
  if (weighted.empty()) return std::nullopt;
  return dice_.pick(weighted);
}

Host& Faults::any_target() {
  Host* const leader = cluster_.leader();
  return leader != nullptr && dice_.one_in(3) ? *leader : *dice_.pick(cluster_.active_hosts());
}

Faults::Undo Faults::inject(Fault fault, Host& host) {
  if (damages_storage(fault) && !may_damage(host, fault)) return nullptr;
  if (cuts_one_link(fault) && peers_of(cluster_, host).empty()) return nullptr;
  cluster_.trace.count_fault(fault, host.name);
  Undo undo = apply(fault, host);
  if (!undo) return nullptr;
  return [this, fault, &host, undo = std::move(undo)] {
    cluster_.trace.note(host.name, "end of " + std::string(name_of(fault)));
    undo();
  };
}

Faults::Undo Faults::apply(Fault fault, Host& host) {
  using enum Fault;
  const Duration election_timeout = cluster_.configuration.election_timeout();
  switch (fault) {
    case kKill:
    case kPowerFailure:
      return crash(host, fault == kPowerFailure);
    case kClusterPowerFailure:
      return fail_power_everywhere();
    case kRestart:
      if (host.process() != nullptr) host.process()->request_stop();
      return raise(host.held_down);
    case kOfflineRepair:
      host.lose_power_at_exit();
      host.kill();
      if (!host.disk.is_full()) repair_offline(cluster_, host);
      return nullptr;
    case kLastingOutage:
      return keep_down(host);
    case kPause:
    case kLastingPause:
      return raise(host.cpu.stuck);
    case kClusterPause:
      return pause_everywhere();
    case kSlowCpu:
      return slow_down(host.cpu, election_timeout / 4);
    case kClockStep:
      host.clock_offset += dice_.between(-1s, 1s) * dice_.one_of({1, 60, 86'400});
      return nullptr;
    case kPartition:
      return partition(host);
    case kLastingPartition:
      return break_both_ways({&host}, all_except({&host}), &Link::cut);
    case kOneWayPartition:
    case kLastingOneWayPartition:
      return dice_.one_in(2) ? break_links({&host}, all_except({&host}), &Link::cut)
                             : break_links(all_except({&host}), {&host}, &Link::cut);
    case kPartialPartition:
    case kLastingPartialPartition:
      return break_both_ways({&host}, {dice_.pick(peers_of(cluster_, host))}, &Link::cut);
    case kLossyNetwork:
      return break_links(all_except({}), all_except({}), &Link::lossy);
    case kLargeMessageLoss:
    case kLastingLargeMessageLoss:
      return break_both_ways({&host}, all_except({&host}), &Link::drops_large);
    case kSlowConnect:
      return break_both_ways(dice_.one_in(3) ? all_except({}) : std::vector{&host}, all_except({}),
                             &Link::slow_connect);
    case kUnreachableUrl:
      return break_links(all_except({&host}), {&host}, &Link::unreachable_url);
    case kSlowDisk:
    case kLastingSlowDisk:
      return slow_down(dice_.one_in(3) ? host.database : host.wal, election_timeout / 2);
    case kHungWal:
    case kLastingHungWal:
      return together({raise(host.wal.stuck), [this, &host] {
                         if (host.wal.stuck == 0 && !host.disk.is_full())
                           cluster_.network.resource_check().record_recovery(host.url);
                       }});
    case kHungDatabase:
    case kLastingHungDatabase:
      return raise(host.database.stuck);
    case kSlowApply:
      return dice_.one_in(2) ? raise(host.apply.stuck)
                             : slow_down(host.apply, election_timeout / 2);
    case kIoError:
      arm_io_error(host);
      return nullptr;
    case kFullDisk:
    case kLastingFullDisk:
    case kStartOnFullDisk:
      return fill_disk(host, fault == kStartOnFullDisk);
    case kWalCorruption:
    case kDatabaseCorruption:
      return corrupt(host, fault == kWalCorruption ? Disk::Part::kWal : Disk::Part::kDatabase);
    case kLostWrite:
    case kMisdirectedWrite:
      arm_bad_write(host, fault == kMisdirectedWrite);
      return nullptr;
    case kWipe:
    case kWipeWithRejoin:
    case kOlderCopy:
      return lose_data(host, fault);
    default:
      return nullptr;  // The administrator and the clients implement the other classes.
  }
}

// --- Processes ---------------------------------------------------------------------------------

Faults::Undo Faults::keep_down(Host& host) {
  host.kill();
  return raise(host.held_down);
}

Faults::Undo Faults::crash(Host& host, bool power_fails) {
  if (dice_.one_in(2)) {
    arm_crash(host, power_fails, dice_.between(1, 3));
    return nullptr;
  }
  if (power_fails) host.lose_power_at_exit();
  return keep_down(host);
}

/// Crashes the member in the middle of a later disk operation. The further crashes follow within a
/// few operations, and so interrupt the recovery.
void Faults::arm_crash(Host& host, bool power_fails, int crashes) {
  host.disk.trap = [this, &host, power_fails, crashes,
                    countdown = dice_.between(1, 40)](const SimOp& op) mutable -> Verdict {
    if (crashes == 0 || !is_point(op.kind) || host.process() == nullptr || --countdown > 0) {
      return std::nullopt;
    }
    --crashes;
    countdown = dice_.between(1, 12);
    cluster_.trace.note(host.name, "crashes at " + op.label());
    if (host.server() == nullptr) cluster_.trace.reach("crash during startup");
    if (op.path.find("/snap/tmp") != std::string::npos || op.path.ends_with(".snap.db")) {
      cluster_.trace.reach("crash while receiving a snapshot");
    }
    if (power_fails) host.lose_power_at_exit();
    host.process()->kill();
    if (is_sync(op.kind)) return SimFault::skip();
    return SimFault::error(EIO, dice_.below(op.length + 1));
  };
}

Faults::Undo Faults::fail_power_everywhere() {
  std::vector<Undo> undos;
  for (Host* host : cluster_.active_hosts()) {
    host->lose_power_at_exit();
    undos.push_back(keep_down(*host));
  }
  return together(std::move(undos));
}

Faults::Undo Faults::pause_everywhere() {
  std::vector<Undo> undos;
  for (Host* host : cluster_.active_hosts()) undos.push_back(raise(host->cpu.stuck));
  undos.push_back([this, from = cluster_.scheduler.now()] {
    const server::Config& config = cluster_.configuration.member;
    // A leader treats a shorter pause as latency; see docs/decisions/0026-failover-and-leases.md.
    if (cluster_.scheduler.now() - from <= config.election_timeout + config.heartbeat_interval)
      return;
    auto& pauses = cluster_.history.cluster_pauses;
    const MonoTime start = pauses.empty() ? from : std::max(from, pauses.back().second);
    pauses.emplace_back(start, cluster_.scheduler.now());
  });
  return together(std::move(undos));
}

Faults::Undo Faults::slow_down(Stall& stall, Duration longest) {
  const Duration latency = dice_.between(longest / 10, longest);
  stall.latency += latency;
  return [&stall, latency] { stall.latency -= latency; };
}

// --- Network -----------------------------------------------------------------------------------

std::vector<Host*> Faults::all_except(const std::vector<Host*>& hosts) {
  std::vector<Host*> out;
  for (Host& host : cluster_.hosts()) {
    if (std::ranges::count(hosts, &host) == 0) out.push_back(&host);
  }
  return out;
}

Faults::Undo Faults::break_links(const std::vector<Host*>& from, const std::vector<Host*>& to,
                                 int Link::*fault) {
  std::vector<Undo> undos;
  std::string links = "affected links:";
  for (const Host* sender : from) {
    for (const Host* receiver : to) {
      if (sender == receiver) continue;
      undos.push_back(raise(cluster_.network.link(sender->url, receiver->url).*fault));
      links += " " + sender->name + ">" + receiver->name;
    }
  }
  cluster_.trace.note("network", links);
  return together(std::move(undos));
}

Faults::Undo Faults::break_both_ways(const std::vector<Host*>& side,
                                     const std::vector<Host*>& other_side, int Link::*fault) {
  return together({break_links(side, other_side, fault), break_links(other_side, side, fault)});
}

Faults::Undo Faults::partition(Host& host) {
  std::vector<Host*> side{&host};
  if (dice_.one_in(3)) side.push_back(dice_.pick(cluster_.active_hosts()));
  return break_both_ways(side, all_except(side), &Link::cut);
}

// --- Storage -----------------------------------------------------------------------------------

Faults::Undo Faults::fill_disk(Host& host, bool restart) {
  if (!host.disk.is_full()) host.has_reserve = host.has_served;
  host.disk.fill(restart || dice_.one_in(2));
  if (!host.survives_full_disk()) host.excuse_exit();
  if (restart) host.kill();
  return [&host] { host.disk.unfill(); };
}

/// Fails one read, write or sync. After a failed sync the page cache no longer matches the disk,
/// and the member may restart without a reboot.
void Faults::arm_io_error(Host& host) {
  const OpKind kind = dice_.one_of({OpKind::kRead, OpKind::kWrite, OpKind::kSyncData});
  host.disk.trap = [this, &host, kind,
                    countdown = dice_.between(1, 10)](const SimOp& op) mutable -> Verdict {
    if (op.kind != kind || --countdown != 0) return std::nullopt;
    cluster_.trace.note(host.name, "EIO at " + op.label());
    host.excuse_exit();
    if (is_sync(kind) && dice_.one_in(2)) host.lose_power_at_exit();
    return SimFault::error(EIO, dice_.below(op.length + 1));
  };
  if (kind == OpKind::kRead) host.kill();  // A member reads its files mostly at startup.
}

/// The disk reports success for one write, but drops it or stores it in the wrong place.
void Faults::arm_bad_write(Host& host, bool misdirected) {
  host.disk.trap = [this, &host, misdirected, countdown = dice_.between(1, 20), write = SimOp(),
                    old_bytes = std::string()](const SimOp& op) mutable -> Verdict {
    if (!write.path.empty()) {
      const std::uint64_t offset = host.disk.misplace(std::exchange(write, {}), old_bytes, dice_);
      cluster_.trace.note(host.name, "the write went to offset " + std::to_string(offset));
    }
    if (op.kind != OpKind::kWrite || --countdown != 0) return std::nullopt;
    cluster_.trace.note(host.name, (misdirected ? "misdirects " : "loses ") + op.label());
    host.corrupt = true;
    if (op.path.ends_with(".wal")) host.wal_corrupt = true;
    if (!misdirected) return SimFault::skip();
    write = op;
    old_bytes = host.disk.read(op.path, op.offset, op.length);
    return std::nullopt;
  };
}

/// A majority of the voters keeps intact files, so that no acknowledged write may be lost. Only
/// database corruption goes further, because a member can always detect it and stop.
bool Faults::may_damage(Host& host, Fault fault) {
  const bool changing = std::ranges::any_of(cluster_.active_hosts(), is_changing);
  const bool wipes = fault == Fault::kWipe || fault == Fault::kWipeWithRejoin;
  if (wipes ? !may_wipe(cluster_, host) : changing) return false;
  if (fault == Fault::kOlderCopy && !copies_.contains(host.name)) {
    if (has_stored_peers(host)) copies_[host.name] = host.disk.files().clone();
    return false;
  }
  if (!cluster_.can_do_without(host)) {
    if (fault != Fault::kDatabaseCorruption || cluster_.configuration.attended) return false;
    beyond_redundancy_ = true;
  }
  if (changing) cluster_.trace.reach("wipe during a membership change");
  host.in_minority = true;
  return true;
}

Faults::Undo Faults::corrupt(Host& host, Disk::Part part) {
  Undo undo = dice_.one_in(2) ? keep_down(host) : nullptr;
  (part == Disk::Part::kWal ? host.wal_corrupt : host.corrupt) = true;
  cluster_.trace.note(host.name, host.disk.corrupt(part, dice_));
  return undo;
}

Faults::Undo Faults::lose_data(Host& host, Fault fault) {
  Undo undo = keep_down(host);
  host.lost_data = true;
  if (fault == Fault::kWipeWithRejoin) host.rejoin = true;
  host.on_older_copy = fault == Fault::kOlderCopy;
  if (host.on_older_copy) {
    host.disk.restore(*copies_.at(host.name));
  } else {
    wipe(cluster_, host);
    copies_.erase(host.name);
  }
  return undo;
}

}  // namespace truss::simulator
