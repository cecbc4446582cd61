#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/peer_queries.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/rejoin/membership_client.h"
#include "truss/server/server.h"

namespace truss::rejoin {

/// Implements `--rejoin`. A member that has lost its data removes its old identity from the
/// cluster, joins as a learner, and requests promotion if it was a voter. If no learner slot is
/// free, a former voter joins as a voter. It uses the client API, so the other members may be etcd,
/// and their permission and quorum checks apply.
///
/// A marker file in the data directory lets the next start continue an interrupted rejoin. Without
/// that file, a member that the cluster does not list never adds itself, because an operator
/// removed it on purpose.
///
/// Thread: one that may block, and that is not the thread of `Environment::executor`.
class Rejoin {
 public:
  struct Environment {
    FileSystem& files;
    Clock& clock;
    Logger& logger;
    cluster::PeerQueries& queries;
    Executor& executor;  ///< the executor on which `queries` complete
    MembershipConnector connect;
    /// Sleeps for the given time. Returns false if the process has been asked to stop.
    std::function<bool(Duration)> sleep;
  };

  /// prepare() changes `config`, which the server must then be started with.
  Rejoin(server::Config& config, Environment env);

  /// If the member has lost its data, obtains a new identity and configures the member to join with
  /// it. Call this before the ports are bound.
  ///
  /// `claim_resources` is called exactly once on success, before any change to the cluster or the
  /// directory. It should bind the ports and do whatever else could keep the member from starting.
  /// Errors: one line with the failed step and advice.
  Result<> prepare(const std::function<Result<>()>& claim_resources);
  /// The same for a caller that has no resources to claim.
  Result<> prepare() {
    return prepare([] { return Result<>(); });
  }
  /// Call this when the server is running. Requests promotion until the member is a voter again.
  /// If the member has bootstrapped because no peer responded, waits until it has a leader. Returns
  /// early if the process is asked to stop.
  /// Errors: the peers turned out to run another cluster that knows this member. The process must
  /// exit, and its next start rejoins that cluster.
  Result<> finish(server::Server& self);
  /// Does only the promotion of finish(). Returns immediately if no promotion is pending.
  void promote(const server::Server& self);

 private:
  using Request = std::function<Result<>(MembershipClient&)>;
  using MemberList = Result<cluster::PeerMembers>;

  bool is_marked_wiped() const;
  bool has_data() const;
  bool has_begun() const;
  bool was_voter() const;
  std::vector<std::string> own_urls() const;
  bool has_own_urls(const std::vector<std::string>& peer_urls) const;
  template <class Member>
  const Member* find_self(const std::vector<Member>& members) const;
  template <class Member>
  bool is_old_identity(const Member& member) const;

  std::vector<MemberList> member_lists_at(const std::vector<std::string>& urls,
                                          std::function<bool(const MemberList&)> decisive) const;
  std::optional<cluster::PeerMembers> find_cluster() const;
  Result<std::optional<cluster::PeerMembers>> wait_for_cluster() const;

  Result<> check_not_running(const cluster::Member* self) const;
  Result<> check_can_return(const std::vector<client::Member>& members,
                            const client::Member& old) const;
  Result<cluster::CompatLevel> check_version(const std::vector<std::string>& urls) const;

  Result<> begin(bool voter);
  Result<> replace_identity(MembershipClient& client);
  Result<> add_identity(MembershipClient& client);
  Result<> discard_wiped_directory();
  void configure_join(const std::vector<client::Member>& members);
  Result<> watch_bootstrap(server::Server& self);
  Result<> send_with_retries(const cluster::PeerMembers& known, const Request& request);
  Result<> send_to_any_voter(const cluster::PeerMembers& known, const Request& request);

  server::Config& config_;
  const Environment env_;
  const datadir::DataDir dir_;
  std::ptrdiff_t attempts_ = 0;
};

}  // namespace truss::rejoin
