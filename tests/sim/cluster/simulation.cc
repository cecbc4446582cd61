#include "simulation.h"

#include <algorithm>
#include <set>
#include <sstream>
#include <utility>

#include "administrator.h"
#include "faults.h"
#include "kv_client.h"
#include "rollback_check.h"
#include "service_check.h"
#include "truss/bolt/verify.h"
#include "workloads.h"

namespace truss::simulator {
namespace {

/// The time for all membership changes and recoveries that are pending when the faults end.
constexpr Duration kRecoveryLimit = 120s;
/// The time for each 4 KiB of a snapshot after the faults. Until then it is the network's latency,
/// so that faults interrupt snapshots. Raft discards one that takes longer than its leader's term.
constexpr Duration kHealthySnapshotPace = 200us;

class Simulation {
 public:
  Simulation(std::uint64_t seed, const FaultSelection& faults, TraceSink sink)
      : cluster_(seed, faults, std::move(sink)) {}

  Outcome run(Statistics* progress) {
    trace_.mirror_to(progress);
    std::istringstream description(cluster_.configuration.describe());
    for (std::string line; std::getline(description, line);) trace_.note("seed", line);
    bool finished = false;
    const auto rescuer = scheduler_.spawn([this] {
      for (;; scheduler_.sleep(1s)) {
        administrator_.recover_members();
        administrator_.count_orphaned_alarms();
        cluster_.compare_member_lists();
        cluster_.check_resources();
        trace_.checkpoint();
      }
    });
    const auto director = scheduler_.spawn([&] {
      direct();
      finished = true;
    });
    scheduler_.run([&] { return finished || !trace_.failure().empty(); });
    for (Host& host : cluster_.hosts()) host.kill();
    // A safety violation is reported in preference to the lack of progress that it may cause.
    check_history_once();
    if (!stuck_.empty() && !last_copy_is_gone()) trace_.fail("liveness", stuck_);
    trace_.checkpoint();
    return {trace_.failure(), trace_.statistics()};
  }

 private:
  void direct() {
    if (!finish(administer([this] { administrator_.grow(); }))) return;
    if (cluster_.configuration.load) return serve_without_faults();
    trace_.note("phase", "faults");
    auto changes = administer([this] { administrator_.change_membership(); });
    faults_.run_fault_phase();
    cluster_.network.wire().pace(kHealthySnapshotPace);
    if (!finish(std::move(changes))) return;
    if (cluster_.configuration.uses(Fault::kPlannedRejoin) &&
        !finish(administer([this] { administrator_.rejoin_one_member(); }))) {
      return;
    }
    if (cluster_.configuration.uses(Fault::kOlderCopySameLeader) &&
        !finish(administer([this] { administrator_.restore_older_copy(); }))) {
      return;
    }
    trace_.note("phase", "liveness");
    if (faults_.break_minority() && !check_majority_serves()) return;
    faults_.heal();
    if (cluster_.configuration.uses(Fault::kShrink)) {
      auto shrinking = administer([this] { administrator_.shrink(); });
      faults_.delay_applies_until([this] { return !administering_; });
      if (!finish(std::move(shrinking))) return;
    }
    trace_.note("phase", "convergence");
    check_convergence();
    check_corruption_has_not_spread();
    if (cluster_.configuration.uses(Fault::kVolumeRollback) && stuck_.empty())
      rollback_check_.run();
  }

  void check_history_once() {
    if (!trace_.failure().empty() || std::exchange(history_checked_, true)) return;
    if (const auto violation = check_history(cluster_.history)) {
      trace_.fail(violation->check, violation->what);
    }
  }

  void serve_without_faults() {
    trace_.note("phase", "load");
    service_check_.emplace(cluster_, *cluster_.configuration.load).run();
    trace_.reach("load served without faults");
    trace_.note("phase", "convergence");
    check_convergence();
  }

  /// Only then may the cluster stay down. A member must have said that it has no good copy.
  bool last_copy_is_gone() const {
    return faults_.beyond_redundancy() &&
           (awaits_copy_ || stuck_.find("the data directory was not changed") != std::string::npos);
  }

  /// A running member keeps retrying its repair for as long as a peer is down, because that peer
  /// may return with a good copy.
  bool member_awaits_copy() {
    const auto hosts = cluster_.active_hosts();
    const auto is_down = [](const Host* host) { return host->server() == nullptr; };
    const auto retries = [&](const Host* host) {
      return !is_down(host) && host->logger.lacks_good_copy();
    };
    return std::ranges::any_of(hosts, retries) && std::ranges::any_of(hosts, is_down);
  }

  void check_corruption_has_not_spread() {
    for (Host* host : cluster_.active_hosts()) {
      if (host->in_minority) continue;
      const auto corrupt = bolt::verify_file(*host->disk.files().clone(), "/data/member/snap/db");
      if (!corrupt || corrupt->empty()) continue;
      trace_.fail("corruption",
                  host->name + " has an intact disk, but " + corrupt->front().message);
    }
  }

  std::unique_ptr<Fiber> administer(std::function<void()> work) {
    administering_ = true;
    return scheduler_.spawn([this, work = std::move(work)] {
      work();
      administering_ = false;
    });
  }

  bool finish(std::unique_ptr<Fiber>) {
    return eventually(kRecoveryLimit, [this] {
      return administering_ ? "the administrator still " + administrator_.task() : "";
    });
  }

  /// The bound for electing a leader and serving again.
  Duration serving_limit() const { return 10s + 30 * cluster_.configuration.election_timeout(); }

  /// Waits until `obstacle` returns an empty string. Otherwise records a liveness failure.
  bool eventually(Duration limit, const std::function<std::string()>& obstacle) {
    std::string last;
    if (scheduler_.poll([&] { return (last = obstacle()).empty(); }, limit)) return true;
    stuck_ = "after " + std::to_string(limit / 1s) + " s, " + last;
    awaits_copy_ = member_awaits_copy();
    for (const Host* host : cluster_.active_hosts()) {
      if (host->failures_in_a_row == 0 || host->server() != nullptr) continue;
      stuck_ += "; " + host->name + " keeps exiting: " + host->last_error();
    }
    return false;
  }

  /// Writes a value that needs more than one packet, and reads all keys. Returns the error, if any.
  std::string probe(Host& host) {
    const Duration timeout = 3 * cluster_.configuration.election_timeout();
    auto response = prober_.send(host, {.success = {prober_.new_put("k99", 2000)}}, timeout);
    if (response) response = read_all(host, false);
    return response ? "" : host.name + " does not serve (" + response.error().message + ")";
  }

  Result<Response> read_all(Host& host, bool serializable) {
    const Request request{.success = {{.key = kFirstKey, .range_end = kEndOfKeys}},
                          .serializable = serializable};
    return prober_.send(host, request, 3 * cluster_.configuration.election_timeout());
  }

  bool check_clients_progress() {
    const std::int64_t revision = cluster_.history.acknowledged;
    return eventually(2 * serving_limit(), [&] {
      const std::string client = workloads_.client_behind(revision);
      if (client.empty()) return client;
      return "client " + client + " has not reached revision " + std::to_string(revision);
    });
  }

  /// A leader tests its links only when it has a large entry, and a link that loses large messages
  /// also loses those that the followers forward.
  void send_large_entry_to_leader() {
    if (!cluster_.configuration.uses(Fault::kLastingLargeMessageLoss)) return;
    Host* const leader = cluster_.leader();
    if (leader != nullptr && leader != std::exchange(probed_leader_, leader)) (void)probe(*leader);
  }

  bool check_majority_serves() {
    // The delay lets the faults take effect, so that the probes cannot slip in before them.
    scheduler_.sleep(3 * cluster_.configuration.election_timeout());
    std::set<std::string> served;
    const auto quorum_has_served = [&]() -> std::string {
      const auto voters = cluster_.voters();
      std::string errors;
      for (Host* host : voters) {
        if (served.contains(host->name)) continue;
        send_large_entry_to_leader();
        const std::string error = probe(*host);
        if (error.empty()) served.insert(host->name);
        if (2 * served.size() > voters.size()) return "";
        if (!error.empty()) errors += "; " + error;
      }
      return "no majority serves while a minority is broken" + errors;
    };
    return eventually(serving_limit(), quorum_has_served) &&
           eventually(serving_limit(), [this] { return find_leader_with_hung_disk(); }) &&
           check_clients_progress();
  }

  std::string find_leader_with_hung_disk() {
    Host* const leader = cluster_.leader();
    if (leader == nullptr || (leader->wal.stuck == 0 && leader->database.stuck == 0)) return {};
    (void)probe(*leader);  // A member notices a hung disk only when it has something to write.
    return leader->name + " still leads although its disk hangs";
  }

  /// A failing member serves for a moment, until it has compared itself with its peers.
  static bool is_failing(const Host& host) {
    return std::ranges::count(host.server()->maintenance().status().serving.faults,
                              server::Condition::kFailing, &server::ActiveFault::condition) > 0;
  }

  std::string find_member_that_does_not_serve() {
    for (Host* host : cluster_.active_hosts()) {
      const auto member = cluster_.member_on(*host);
      if (!member) return host->name + " is not a member of the cluster";
      if (!host->serving()) return host->name + " does not accept clients";
      if (is_failing(*host)) return host->name + " still has a fault that turns clients away";
      if (member->is_learner && host->must_vote) return host->name + " is not a voter again";
      if (member->is_learner) continue;
      if (std::string error = probe(*host); !error.empty()) return error;
    }
    return {};
  }

  std::string find_difference() {
    std::set<std::pair<std::int64_t, std::uint32_t>> hashes;
    std::string list;
    for (Host* host : cluster_.active_hosts()) {
      const auto all = read_all(*host, true);
      if (!all) return host->name + " cannot read its keys: " + all.error().message;
      for (const Record& record : all->results.front()) {
        if (record.lease != 0) return "lease " + std::to_string(record.lease) + " has not expired";
      }
      if (const auto own = describe_members(*host->server()->members());
          own != describe_members(cluster_.members())) {
        return host->name + " has the outdated member list " + own;
      }
      const auto hash = host->server()->store().hash_kv(0);
      if (!hash) return host->name + " cannot compute its hash: " + hash.error().message;
      hashes.emplace(hash->current_revision, hash->hash);
      list += " " + host->name + "=" + std::to_string(hash->hash) + "@" +
              std::to_string(hash->current_revision);
    }
    return hashes.size() == 1 ? "" : "the members' hashes differ:" + list;
  }

  void check_convergence() {
    workloads_.stop_writers();
    if (eventually(kRecoveryLimit, [this] { return find_member_that_does_not_serve(); }) &&
        eventually(serving_limit(), [this] { return find_difference(); })) {
      cluster_.check_membership_changes();
      check_clients_progress();
    }
  }

  Cluster cluster_;
  Scheduler& scheduler_ = cluster_.scheduler;
  Trace& trace_ = cluster_.trace;
  Faults faults_{cluster_};
  Administrator administrator_{cluster_};
  Workloads workloads_{cluster_};
  KvClient prober_{cluster_, "probe"};
  std::optional<ServiceCheck> service_check_;
  RollbackCheck rollback_check_{cluster_, [this] { check_history_once(); }};
  bool administering_ = false;
  bool history_checked_ = false;
  std::string stuck_;         ///< the liveness check that failed
  bool awaits_copy_ = false;  ///< see member_awaits_copy(); at the time of that failure
  Host* probed_leader_ = nullptr;
};

}  // namespace

Outcome simulate(std::uint64_t seed, const FaultSelection& faults, TraceSink sink,
                 Statistics* progress) {
  return Simulation(seed, faults, std::move(sink)).run(progress);
}

}  // namespace truss::simulator
