#pragma once

#include <string>

namespace truss::archive {

/// Names Amazon's own servers, which are used if no endpoint is configured.
struct AmazonHosts {
  bool fips = false;
  bool dual_stack = false;
  bool accelerate = false;  ///< S3 Transfer Acceleration

  /// Returns a host name such as `s3.eu-central-1.amazonaws.com`.
  std::string s3(const std::string& region) const;
  /// Returns a host name such as `sts.eu-central-1.amazonaws.com`.
  std::string sts(const std::string& region) const;
};

}  // namespace truss::archive
