#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/client/client.h"
#include "truss/cluster/member.h"
#include "truss/common/file_system.h"
#include "truss/net/tls.h"

namespace truss::rejoin {

/// A blocking connection to the membership API of a cluster. The methods are those of
/// client::Client, and return the same errors.
class MembershipClient {
 public:
  virtual ~MembershipClient() = default;
  virtual Result<std::vector<client::Member>> members() = 0;
  virtual Result<> add(const std::vector<std::string>& peer_urls, bool learner) = 0;
  virtual Result<> remove(std::uint64_t id) = 0;
  virtual Result<> promote(std::uint64_t id) = 0;
};

/// Connects to some client URLs. Fails with kUnavailable if no member of `cluster` responds.
using MembershipConnector = std::function<Result<std::unique_ptr<MembershipClient>>(
    const std::vector<std::string>& urls, cluster::ClusterId cluster)>;

/// How a member identifies itself to the client API of the other members.
struct Credentials {
  net::TlsOptions tls;  ///< used for https and unixs URLs
  std::string user;     ///< empty: do not log in
  std::string password_file;
};

/// Connects to some client URLs and logs in. Errors: as for MembershipConnector.
Result<std::unique_ptr<client::Client>> connect_to_cluster(FileSystem& files, Clock& clock,
                                                           const Credentials& credentials,
                                                           const std::vector<std::string>& urls,
                                                           cluster::ClusterId cluster);

/// Saves a snapshot of the member's database, with its hash, to `path`. Durability: none.
Result<> download_snapshot(client::Client& member, FileSystem& files, const std::string& path);

/// Returns a connector that uses gRPC. It reads the credential files for each connection.
MembershipConnector grpc_connector(FileSystem& files, Clock& clock, Credentials credentials);

}  // namespace truss::rejoin
