#include "administrator.h"

#include <algorithm>

#include "libs/tools/waltool/sim_names.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/repair.h"

namespace truss::simulator {
namespace {

constexpr Duration kAdminTimeout = 3s;

Result<bool> run_walctl_repair(testing::SimFileSystem& files, const std::string& data_dir) {
  TRUSS_ASSIGN(const auto dir, waltool::locate(files, data_dir));
  TRUSS_ASSIGN(const auto evidence, waltool::Directory(files, dir).read(waltool::Depth::kDatabase));
  const waltool::Judgement judgement = waltool::judge(evidence);
  walctl_test::SimNames names(files);
  testing::SimProcess process;
  try {
    TRUSS_TRY(waltool::repair({files, names, process}, evidence, judgement));
  } catch (const testing::SimDeath& death) {
    return fail(Code::kInternal, death.why);
  }
  return judgement.repair.kind != waltool::RepairKind::kNone;
}

bool same_membership(const std::vector<server::Member>& a, const std::vector<server::Member>& b) {
  return std::ranges::equal(a, b, [](const server::Member& x, const server::Member& y) {
    return x.id == y.id && x.is_learner == y.is_learner && x.client_urls == y.client_urls;
  });
}

/// A member without data finds its cluster only through another member in its --initial-cluster.
/// If there is none, the operator lists the current members, as the member's error message advises.
void update_useless_flags(Cluster& cluster, Host& host) {
  std::vector<Host*> peers = cluster.active_hosts();
  std::erase_if(peers, [&](const Host* peer) { return peer == &host || !peer->has_served; });
  server::InitialCluster& flag = host.config.initial_cluster;
  if (std::ranges::any_of(peers, [&](const Host* peer) { return flag.contains(peer->name); })) {
    return;
  }
  host.config.new_cluster = false;
  for (const Host* peer : peers) flag[peer->name] = {peer->url};
}

}  // namespace

void wipe(Cluster& cluster, Host& host) {
  host.must_vote = host.must_vote || std::ranges::count(cluster.voters(), &host) > 0;
  host.lost_data = true;
  host.corrupt = false;
  host.disk.wipe();
  update_useless_flags(cluster, host);
}

bool repair_offline(Cluster& cluster, Host& host) {
  host.disk.trap = nullptr;
  const Result<bool> repaired = run_walctl_repair(host.disk.files(), host.config.data_dir);
  const char* const outcome = repaired == true ? "repaired" : "nothing to repair";
  cluster.trace.note(host.name,
                     "walctl repair: " + (repaired ? outcome : repaired.error().message));
  if (repaired == true) cluster.trace.reach("walctl repair changed files");
  return repaired == true;
}

void Administrator::begin(const std::string& task) {
  task_ = task;
  cluster_.trace.note("admin", task);
}

void Administrator::retry(const Scheduler::Condition& done, const Request& request) {
  while (!done()) {
    if (const auto voters = cluster_.voters(); !voters.empty()) {
      const auto response = request(Connection(*dice_.pick(voters)));
      cluster_.trace.note("admin", response ? "ok" : response.error().message);
      if (response) continue;
    }
    cluster_.scheduler.sleep(500ms);
  }
}

void Administrator::wait_for_agreement() {
  begin("waits until all members serve and have the same member list");
  cluster_.scheduler.poll([this] {
    const auto hosts = cluster_.active_hosts();
    return std::ranges::all_of(hosts, [this](const Host* host) {
      if (!host->serving()) return host->corrupt || host->lost_data;
      return same_membership(*host->server()->members(), cluster_.members());
    });
  });
}

void Administrator::add(bool learner, bool promoted) {
  Host& host = cluster_.add_host();
  host.config.new_cluster = false;
  ++host.held_down;
  begin("adds " + host.name + (learner ? " as a learner" : " as a voter"));
  retry([&] { return cluster_.member_on(host).has_value(); },
        [&](const Connection& connection) {
          const bool as_learner = learner && (!promoted || has_learner_slot());
          return cluster_.add_member(connection, kAdminTimeout, {host.url}, as_learner);
        });
  for (const Host* other : cluster_.active_hosts()) {
    if (cluster_.member_on(*other)) host.config.initial_cluster[other->name] = {other->url};
  }
  --host.held_down;
  begin("waits for " + host.name + " to start");
  cluster_.scheduler.poll([&] { return host.has_served; });
  if (learner && promoted) promote(host);
  wait_for_agreement();
}

/// The member's ID changes if it loses its data and rejoins meanwhile.
void Administrator::promote(Host& host) {
  begin("promotes " + host.name);
  const auto member = [&] {
    return cluster_.member_on(host).value_or(server::Member{.id = {}, .is_learner = true});
  };
  retry([&] { return !member().is_learner; },
        [&](const Connection& connection) {
          return cluster_.promote_member(connection, kAdminTimeout, member().id);
        });
  cluster_.trace.reach("learner promoted");
}

bool Administrator::has_learner_slot() {
  const auto learners = std::ranges::count_if(cluster_.members(), &server::Member::is_learner);
  return learners < cluster_.configuration.member.max_learners;
}

void Administrator::add_voter() { add(has_learner_slot() && !dice_.one_in(3), true); }

/// Only members with their initial ID are removed. A delayed copy of the request that added another
/// member could add that member again.
void Administrator::remove(bool disk_lost) {
  if (cluster_.voters().empty()) return;
  Host& host = *dice_.pick(cluster_.voters());
  if (!host.config.new_cluster || host.lost_data || !cluster_.can_do_without(host)) return;
  if (disk_lost) {
    host.leaving = true;
    cluster_.trace.count_fault(Fault::kReplacement, host.name, "the disk is lost");
    ++host.held_down;
    host.kill();
    host.disk.wipe();
  }
  remove(host);
  if (disk_lost) add_voter();
}

void Administrator::remove(Host& host) {
  const raft::NodeId id = cluster_.member_on(host)->id;
  host.leaving = true;
  begin("removes " + host.name);
  retry([&] { return !cluster_.member_on(host); },
        [&](const Connection& connection) {
          return cluster_.remove_member(connection, kAdminTimeout, id);
        });
  wait_for_agreement();
  ++host.held_down;
  host.kill();
}

void Administrator::shrink() {
  const auto is_sick = [](const Host& host) { return host.is_damaged() || host.in_minority; };
  if (std::ranges::any_of(cluster_.hosts(), is_sick)) return;
  wait_for_agreement();
  while (cluster_.active_hosts().size() > 1) {
    Host& host = *dice_.pick(cluster_.active_hosts());
    if (cluster_.voters() == std::vector{&host}) continue;
    cluster_.trace.count_fault(Fault::kShrink, host.name);
    remove(host);
  }
}

bool Administrator::is_gone(raft::NodeId id) {
  return std::ranges::none_of(cluster_.hosts(), [&](const Host& host) {
    return !host.broken_for_good && cluster_.member_on(host).value_or(server::Member()).id == id;
  });
}

void Administrator::count_orphaned_alarms() {
  const auto voters = cluster_.voters();
  if (voters.empty()) return;
  const Connection connection(*dice_.pick(voters));
  if (!connection.open()) return;
  for (const server::AlarmMember& alarm : connection.server().maintenance().alarms()) {
    if (alarm.alarm != server::AlarmType::kNoSpace || !is_gone(alarm.member)) continue;
    cluster_.trace.count_fault(Fault::kOrphanedAlarm, "admin", "leaves the alarm active");
  }
}

void Administrator::grow() {
  const Configuration& configuration = cluster_.configuration;
  for (int size = configuration.initial_members; size < configuration.voters; ++size) {
    wait_for_agreement();
    add_voter();
  }
  if (!configuration.uses(Fault::kFaultyBootstrap)) return wait_for_agreement();
  cluster_.trace.count_fault(Fault::kFaultyBootstrap, "admin");
}

void Administrator::change_membership() {
  const Configuration& configuration = cluster_.configuration;
  const bool replaces = configuration.uses(Fault::kReplacement);
  const int changes = configuration.learners + configuration.membership_changes + replaces;
  for (int change = 0; change < changes; ++change) {
    cluster_.scheduler.sleep(dice_.between(0s, configuration.fault_phase / (changes + 1)));
    if (change == 0) wait_for_agreement();
    if (change < configuration.learners) {
      add(true, false);
    } else if (replaces && change + 1 == changes) {
      remove(true);
    } else if (cluster_.members().size() < 5 && dice_.one_in(2)) {
      add_voter();
    } else {
      remove(false);
    }
  }
}

void Administrator::rejoin_one_member() {
  if (std::ranges::any_of(cluster_.active_hosts(), &Host::is_damaged)) return;
  wait_for_agreement();
  if (cluster_.voters().size() < 3) return;
  Host& host = *dice_.pick(cluster_.voters());
  const raft::NodeId old_id = cluster_.member_on(host)->id;
  cluster_.trace.count_fault(Fault::kPlannedRejoin, host.name);
  host.kill();
  wipe(cluster_, host);
  host.lost_data = false;  // The procedure must succeed without an exit.
  host.rejoin = true;
  begin("waits for " + host.name + " to rejoin as a voter");
  cluster_.scheduler.poll([&] {
    const auto member = cluster_.member_on(host);
    return member && member->id != old_id && !member->is_learner && host.serving();
  });
  wait_for_agreement();
}

void Administrator::restore_older_copy() {
  if (std::ranges::any_of(cluster_.hosts(), &Host::is_damaged)) return;
  wait_for_agreement();
  if (cluster_.voters().size() < 3) return;
  Host& host = *dice_.pick(cluster_.voters());
  if (&host == cluster_.leader()) return;
  const auto copy = host.disk.files().clone();
  cluster_.scheduler.sleep(3 * cluster_.configuration.election_timeout());
  if (&host == cluster_.leader()) return;
  cluster_.trace.count_fault(Fault::kOlderCopySameLeader, host.name);
  host.kill();
  host.disk.restore(*copy);
  begin("waits for " + host.name + " to catch up");
  cluster_.scheduler.poll([&] { return host.serving(); });
}

void Administrator::recover_members() {
  for (Host* host : cluster_.active_hosts()) {
    if (host->failures_in_a_row < 2 || host->serving() || host->disk.is_full()) continue;
    // A member in the middle of --rejoin has no data to repair, or is catching up. A wipe would
    // only delete the record of its rejoin, which the fault model rules out.
    const bool rejoins = (!host->has_file("/data/member/snap/db") || host->server() != nullptr) &&
                         (host->has_file("/data/member/rejoin-as-voter") ||
                          host->has_file("/data/member/rejoin-as-learner"));
    if (host->corrupt && cluster_.configuration.attended && !rejoins) {
      // A member repairs itself at its next start, and I/O errors can delay that a few times.
      if (host->failures_in_a_row < 6) continue;
      host->kill();
      host->failures_in_a_row = 0;
      host->corrupt = false;
      // A repaired member must start, so it gets no second chance.
      if (repair_offline(cluster_, *host)) continue;
      cluster_.trace.note("admin", "wipes " + host->name);
      wipe(cluster_, *host);
    }
    if (!host->lost_data) continue;
    host->rejoin = true;
    update_useless_flags(cluster_, *host);
  }
}

}  // namespace truss::simulator
