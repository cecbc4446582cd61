#include "rollback_check.h"

#include <algorithm>
#include <map>

namespace truss::simulator {
namespace {

constexpr const char* kRollbackCheck = "rollback";
constexpr Duration kRollbackPatience = 60s;

bool has_proof(Host* host) { return host->has_file(host->config.dir().lost_commit()); }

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
  Trace& trace = cluster_.trace;
  trace.note("phase", "rollback");
  if (!lose_writes(*holder, others)) return;
  if (!scheduler.poll([this] { return write(1) == 1; }, kRollbackPatience)) return;
  Host* const leader = cluster_.leader();
  if (leader == nullptr || leader->server()->term() <= holder_term_) return;
  const raft::Term term = leader->server()->term();
  // Depending on the seed, the leader's log stays shorter, becomes longer or is compacted.
  write(dice_.one_of({0, 10, 60}));
  --holder->held_down;
  if (scheduler.poll([&] { return is_reported(*holder, others); }, kRollbackPatience)) {
    trace.reach("lost writes reported");
  } else if (leader->server() != nullptr && leader->server()->term() == term) {
    // A later leader may know the time of the loss only from a snapshot.
    return trace.fail(kRollbackCheck,
                      "the writes that only " + holder->name + " has are lost, but not reported");
  }
  if (std::ranges::any_of(others, has_proof)) {
    trace.fail(kRollbackCheck, "a member of the majority has stopped");
  } else if (!scheduler.poll([this] { return write(1) == 1; }, kRollbackPatience)) {
    trace.fail(kRollbackCheck, "the majority does not serve");
  }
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
  const int written = write(dice_.between(1, 20));
  // A commit index that is not on disk proves nothing after a restart.
  cluster_.scheduler.sleep(2s);
  const bool loses = written > 0 && cluster_.leader() == &holder;
  if (!loses) return false;
  holder_term_ = holder.server()->term();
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

int RollbackCheck::write(int count) {
  const Duration timeout = 3 * cluster_.configuration.election_timeout();
  int written = 0;
  for (int i = 0; i < count; ++i) {
    Host* const leader = cluster_.leader();
    if (leader == nullptr) break;
    if (client_.send(*leader, {.success = {client_.new_put("k98", 100)}}, timeout)) ++written;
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
