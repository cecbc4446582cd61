#pragma once

#include <memory>
#include <string>
#include <vector>

#include "truss/snaptool/endpoint.h"
#include "truss/top/report.h"

namespace truss::peerbench {

/// Gets the report of a cluster from any of its Truss members, which asks the others. Thread: one.
class TopSource {
 public:
  /// `files` and `clock` are borrowed. `endpoint.address` is a comma-separated list.
  TopSource(FileSystem& files, Clock& clock, snaptool::Endpoint endpoint);

  /// Asks the member that responded last time, and then the other endpoints. If an endpoint is an
  /// etcd member, the client URLs of its cluster are tried too. The report of a member that is cut
  /// off from the majority is returned only if there is no better one. Blocks.
  ///
  /// Errors: kUnauthenticated or kPermissionDenied for missing or wrong credentials;
  /// kFailedPrecondition if only members without a report respond; kDeadlineExceeded if no member
  /// responds; those of reading the TLS files.
  Result<top::Report> fetch();

  /// Returns a warning for each given endpoint that does not respond, is in another cluster, or is
  /// unreachable according to `report`. The endpoints are asked concurrently, at most every 30 s.
  /// Blocks.
  const std::vector<std::string>& warnings(const top::Report& report);

 private:
  Result<top::Report> ask(const std::string& address);
  std::string check_endpoint(const top::Report& report, const std::string& address) const;
  void add_address(const std::string& address);
  void add_other_members();

  FileSystem& files_;
  Clock& clock_;
  snaptool::Endpoint endpoint_;
  std::vector<std::string> given_;  ///< the addresses that the user gave
  std::vector<std::string> warnings_;
  MonoTime next_check_{};
  std::vector<std::string> addresses_;      ///< in the order in which they are tried
  std::unique_ptr<client::Client> client_;  ///< of the address that was asked last; may be null
};

}  // namespace truss::peerbench
