#pragma once

#include <mutex>
#include <string>

#include "truss/net/call.h"

namespace truss::client {

inline constexpr const char* kLoginPath = "/etcdserverpb.Auth/Authenticate";

/// What the connections of one client share: the user, the token and the cluster ID. Thread: any.
class Identity {
 public:
  Identity(std::string token, std::uint64_t cluster_id)
      : token_(std::move(token)), cluster_id_(cluster_id) {}

  void set_user(const std::string& user, const std::string& password);
  bool has_user() const;
  SharedBytes login_request() const;
  /// Stores the token from the response to login_request().
  Result<> accept_login(const Result<SharedBytes>& response);
  net::Metadata metadata() const;

  /// Checks the cluster ID in the header of any response of etcd's API. The first ID is adopted.
  Result<> check_cluster(const std::string& endpoint, ByteView response);

 private:
  mutable std::mutex mutex_;
  std::string user_;
  std::string password_;
  std::string token_;
  std::uint64_t cluster_id_;
};

}  // namespace truss::client
