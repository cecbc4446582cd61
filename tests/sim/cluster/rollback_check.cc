#include "rollback_check.h"

#include <algorithm>
#include <map>

#include "truss/snap/snap_file.h"

namespace truss::simulator {
namespace {

constexpr const char* kRollbackCheck = "rollback";
constexpr Duration kRollbackPatience = 60s;
/// The returning member can cost the majority two elections and the transfer of a snapshot.
constexpr int kLongestOutageTimeouts = 12;
constexpr const char* kMajorityKey = "k97";

bool has_proof(Host* host) { return host->has_file(host->config.dir().lost_commit()); }

/// After a restart, a member has no checksum of the entry at which its last raft snapshot ends.
bool has_snapshot_at(Host* host, raft::SnapshotMark entry) {
  return host->has_file(join_path(host->config.dir().snap, snap::snap_file_name(entry)));
}

bool has_stopped(Host* host) {
  return has_proof(host) || host->has_file(host->config.dir().divergent());
}

bool reports_different_keys(const Host* host) {
  return host->server() != nullptr &&
         !host->server()->maintenance().counters().diverging_keys.empty();
}

}  // namespace

void RollbackCheck::run() {
  Host* const holder = cluster_.leader();
  std::vector<Host*> others = cluster_.active_hosts();
  const auto is_sick = [](const Host* host) { return host->is_damaged() || !host->serving(); };
  if (holder == nullptr || cluster_.voters().size() < 3 || std::ranges::any_of(others, is_sick)) {
    return;
  }
  std::erase(others, holder);
  Scheduler& scheduler = cluster_.scheduler;
  cluster_.trace.note("phase", "rollback");
  if (!lose_writes(*holder, others)) return;
  if (!scheduler.poll([this] { return write(1, kMajorityKey) == 1; }, kRollbackPatience)) return;
  // Depending on the seed, the leader's log stays shorter, becomes longer or is compacted.
  write(dice_.one_of({0, 10, 60}));
  // A member sees the conflict only if it has committed a write of its own side.
  const auto all_have_key = [&] {
    return std::ranges::all_of(others, [this](Host* host) { return has_majority_key(*host); });
  };
  if (!scheduler.poll(all_have_key, kRollbackPatience)) return;
  scheduler.sleep(2s);
  // Without the checksum of the last write, two histories with the same term show only in the
  // comparison of the keys (docs/internals/rare-failures.md).
  const bool may_lack_evidence = std::ranges::any_of(
      cluster_.active_hosts(), [this](Host* host) { return has_snapshot_at(host, last_write_); });
  const auto is_noticed = [&] {
    return is_reported(*holder, others) ||
           (may_lack_evidence &&
            std::ranges::any_of(cluster_.active_hosts(), reports_different_keys));
  };
  const bool serves = serves_during_return(*holder, others);
  Trace& trace = cluster_.trace;
  if (std::ranges::any_of(others, has_stopped)) {
    trace.fail(kRollbackCheck, "a member of the majority has stopped");
  } else if (!serves) {
    trace.fail(kRollbackCheck, "the majority does not serve");
  } else if (!scheduler.poll(all_have_key, kRollbackPatience)) {
    trace.fail(kRollbackCheck, "the majority has lost its own writes");
  } else if (!scheduler.poll(is_noticed, kRollbackPatience)) {
    trace.fail(kRollbackCheck,
               "the writes that only " + holder->name + " has are lost, but not reported");
  } else if (has_proof(holder)) {
    trace.reach("lost writes reported");
  }
}

/// Starts `holder`, and returns whether the others keep accepting writes, apart from short outages.
bool RollbackCheck::serves_during_return(Host& holder, const std::vector<Host*>& others) {
  Scheduler& scheduler = cluster_.scheduler;
  const Duration timeout = cluster_.configuration.election_timeout();
  // If the others have no leader, the returning member usually wins the election.
  if (dice_.one_in(2)) std::ranges::for_each(others, &Host::kill);
  returned_ = &holder;
  --holder.held_down;
  const auto restarts = scheduler.spawn([&] {
    for (int left = dice_.one_of({0, 0, 3, 10}); left > 0; --left) {
      scheduler.sleep(dice_.between(timeout / 2, 2 * timeout));
      holder.kill();
    }
  });
  for (int round = 0; round < 5; ++round) {
    scheduler.sleep(timeout);
    if (!scheduler.poll([this] { return write(1) == 1; }, kLongestOutageTimeouts * timeout)) {
      return false;
    }
  }
  return true;
}

/// `holder` commits writes with the smallest possible quorum, whose other members are rolled back.
bool RollbackCheck::lose_writes(Host& holder, const std::vector<Host*>& others) {
  const std::vector<Host*> voters = cluster_.voters();
  std::map<std::string, std::unique_ptr<testing::SimFileSystem>> copies;
  for (Host* host : others) {
    if (std::ranges::count(voters, host) > 0 && copies.size() < voters.size() / 2) {
      copies[host->name] = host->disk.files().clone();
    } else {
      ++host->held_down;
      host->kill();
    }
  }
  // Depending on the seed, the holder's log is compacted, and ends in a higher term than the others
  // will reach.
  int written = write(dice_.one_of({0, 5}));
  for (int left = dice_.one_of({0, 1, 3}); left > 0; --left) {
    move_leader(**std::ranges::find(others, 0, &Host::held_down));
    written += write(dice_.one_of({0, 0, 30}));
    move_leader(holder);
  }
  written += write(dice_.between(1, 20));
  // A commit index that is not on disk proves nothing after a restart.
  cluster_.scheduler.sleep(2s);
  const bool loses = written > 0 && cluster_.leader() == &holder;
  if (!loses) return false;
  const server::Status status = holder.server()->maintenance().status();
  last_write_ = {status.committed, status.term};
  cluster_.trace.count_fault(Fault::kVolumeRollback, holder.name, "keeps the only copy");
  ++holder.held_down;
  holder.kill();
  for (Host* host : others) {
    if (!copies.contains(host->name)) continue;
    ++host->held_down;
    host->kill();
    host->disk.restore(*copies.at(host->name));
  }
  check_history_();
  cluster_.trace.check_only(kRollbackCheck);
  for (Host* host : others) --host->held_down;
  return true;
}

void RollbackCheck::move_leader(Host& target) {
  Host* const leader = cluster_.leader();
  const auto member = cluster_.member_on(target);
  if (leader == nullptr || !member) return;
  const Duration timeout = cluster_.configuration.election_timeout();
  (void)cluster_.call<void>(Connection(*leader), 3 * timeout,
                            [&](server::Server& server, auto done) {
                              server.cluster().move_leader(member->id, std::move(done));
                            });
}

bool RollbackCheck::has_majority_key(Host& host) {
  if (!host.serving()) return false;
  const Request get{.success = {{.key = kMajorityKey}}, .serializable = true};
  const auto response = client_.send(host, get, cluster_.configuration.election_timeout());
  return response && !response->results.front().empty();
}

int RollbackCheck::write(int count, const std::string& key) {
  const Duration timeout = 3 * cluster_.configuration.election_timeout();
  int written = 0;
  for (int i = 0; i < count; ++i) {
    Host* const leader = cluster_.leader();
    if (leader == nullptr || leader == returned_) break;
    if (client_.send(*leader, {.success = {client_.new_put(key, 100)}}, timeout)) ++written;
  }
  return written;
}

bool RollbackCheck::is_reported(Host& holder, const std::vector<Host*>& others) {
  const auto has_metric = [](const Host* host) {
    return host->server() != nullptr &&
           host->server()->maintenance().counters().lost_commit_holders == 1;
  };
  return holder.server() == nullptr && std::ranges::any_of(others, has_metric) &&
         has_proof(&holder);
}

}  // namespace truss::simulator
