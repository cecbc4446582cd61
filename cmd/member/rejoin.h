#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "options.h"
#include "truss/client/client.h"
#include "truss/cluster/peer_queries.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"

namespace truss::member {

/// `--rejoin`: a member that lost its data has its old identity removed, joins as a learner, and
/// has itself promoted if it was a voter. It asks as a client, so that the others may be real etcd,
/// and their permissions and checks of the quorum hold.
///
/// A file in the data directory lets the next start finish what was broken off. Without that file a
/// member that the cluster doesn't list never adds itself: somebody removed it on purpose.
///
/// Thread: the main one; its methods block.
class Rejoin {
 public:
  /// Sleeps; false if the process is to stop.
  using Pause = std::function<bool(Duration)>;

  Rejoin(Options& options, FileSystem& files, Clock& clock, Logger& logger, Pause pause);

  /// Before the ports are bound. If this member has lost its data, gets it a new identity and sets
  /// the options to join by it. Errors: one line with the step that failed and what to do.
  Result<> prepare(cluster::PeerQueries& queries);
  /// Once the server runs as `self`. Returns when it needs no promotion, or the process is to stop.
  void promote(const server::Server& self);

 private:
  using Request = std::function<Result<>(client::Client&)>;

  bool has_data() const;
  bool is_self(const std::vector<std::string>& peer_urls) const;
  std::optional<cluster::PeerMembers> find_cluster(cluster::PeerQueries& queries) const;
  Result<> check_not_running(cluster::PeerQueries& queries) const;
  Result<> begin(bool voter);
  Result<> replace_identity(client::Client& client);
  void join(const std::vector<client::Member>& members);
  Result<> insist(const cluster::PeerMembers& known, const Request& request);
  Result<> ask_any(const cluster::PeerMembers& known, const Request& request);
  Result<std::unique_ptr<client::Client>> connect(const std::string& url, cluster::ClusterId id);

  Options& options_;
  server::Config& config_;
  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;
  const Pause pause_;
  const std::string member_dir_;
  const std::string wal_dir_;
  const std::string voter_mark_;
  const std::string learner_mark_;
};

}  // namespace truss::member
