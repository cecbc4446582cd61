#include <utility>

#include "rejoin_support.h"
#include "truss/client/error_kind.h"
#include "truss/recovery/lost_data.h"
#include "truss/rejoin/rejoin.h"

/// The part of Rejoin that runs after the server has started.
namespace truss::rejoin {

Result<> Rejoin::finish(server::Server& self) {
  TRUSS_TRY(watch_bootstrap(self));
  promote(self);
  return {};
}

/// A member that bootstrapped while its peers were down may have computed another cluster ID than
/// theirs. The transport then rejects all of their messages, so the server cannot notice the loss.
Result<> Rejoin::watch_bootstrap(server::Server& self) {
  const auto has_nothing = [&] {
    const server::Status status = self.maintenance().status();
    return status.leader == raft::kNoNode && self.store().current_revision() <= 1 &&
           status.committed.value() <= config_.initial_cluster.size();
  };
  if (!config_.new_cluster || has_begun()) return {};
  while (has_nothing() && env_.sleep(kRejoinPause)) {
    const auto known = find_cluster();
    if (!known || known->cluster == self.cluster_id() || !has_nothing()) continue;
    TRUSS_TRY(server::save_lost_data(env_.files, config_, {}));  // marks the directory as wiped
    return refuse(
        "--rejoin: this member bootstrapped a new cluster while no other member "
        "responded, but it belongs to cluster " +
        cluster::id_text(known->cluster) + "; start it again to rejoin that cluster");
  }
  return {};
}

void Rejoin::promote(const server::Server& self) {
  const auto promotion = [&](MembershipClient& client) {
    const Result<> done = client.promote(self.member_id().value());
    return client::failed_with(done, client::ErrorKind::kMemberNotLearner) ? Result<>() : done;
  };
  (void)env_.files.remove(dir_.rejoin_as_learner());
  if (!was_voter()) return;
  std::string logged_error;
  while (env_.sleep(kRejoinPause)) {
    const Result<> done = send_to_any_voter({self.cluster_id(), *self.members()}, promotion);
    if (done) {
      (void)env_.files.remove(dir_.rejoin_as_voter());
      return env_.logger.info("rejoined: this member has caught up and is a voting member again");
    }
    if (std::exchange(logged_error, done.error().message) != done.error().message) {
      env_.logger.info("this member is still a learner; retrying the promotion",
                       {{"reason", logged_error}});
    }
  }
}

}  // namespace truss::rejoin
