#pragma once

#include <string>

#include "cluster.h"

namespace truss::simulator {

/// Runs the logic of `walctl repair` on the data directory of a stopped member. Returns whether it
/// repaired anything.
bool repair_offline(Cluster& cluster, Host& host);

/// Deletes the data directory of a stopped member.
void wipe(Cluster& cluster, Host& host);

/// The person who changes the membership and follows the recovery procedures of the manual. The
/// administrator makes one change at a time, and retries each request until it has taken effect.
/// All functions block the calling fiber.
class Administrator {
 public:
  explicit Administrator(Cluster& cluster) : cluster_(cluster), dice_(cluster.dice("admin")) {}

  /// Adds members until the cluster has the configured number of voters, and waits until they
  /// serve.
  /// With a faulty bootstrap, it does not wait for the initial members.
  void grow();
  /// Makes the membership changes of the configuration, at random moments of the fault phase.
  void change_membership();
  /// Wipes one member of a healthy cluster, and restarts it with --rejoin.
  void rejoin_one_member();
  /// Restarts a follower on an older copy of its directory, while all other members are healthy.
  void restore_older_copy();
  /// Removes the members of a healthy cluster one by one, down to a single member. A crash during
  /// the last removal could leave that member without a quorum, in etcd too.
  void shrink();
  /// Helps the members that keep failing because they have lost data or have corrupt files.
  void recover_members();
  /// Counts the NOSPACE alarms of removed or broken members. The cluster must clear them itself.
  void count_orphaned_alarms();

  /// Says what the administrator is waiting for.
  const std::string& task() const { return task_; }

 private:
  using Request = std::function<Result<>(const Connection&)>;

  void begin(const std::string& task);
  void add(bool learner, bool promoted);
  void add_voter();
  void promote(Host& host);
  bool has_learner_slot();
  void remove(bool disk_lost);
  void remove(Host& host);
  bool is_gone(raft::NodeId id);
  void retry(const Scheduler::Condition& done, const Request& request);
  void wait_for_agreement();

  Cluster& cluster_;
  Dice dice_;
  std::string task_;
};

}  // namespace truss::simulator
