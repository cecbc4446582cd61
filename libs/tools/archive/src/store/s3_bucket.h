#pragma once

#include <memory>
#include <string>

#include "store/aws.h"

namespace truss::archive {

/// Signed requests to one bucket, tried again where that may help. *Thread:* any.
class S3Bucket {
 public:
  S3Bucket(Host host, std::unique_ptr<Http> http, const AwsSettings& settings, std::string name);

  /// Sends `request`, whose URL and signature are filled in here.
  /// \param query  encoded, sorted by name and each name with `=`: libcurl 7 signs it as it stands
  /// *Errors:* kNotFound (the key); kAlreadyExists; kOutOfRange; kPermissionDenied; kUnimplemented;
  /// kInvalidArgument (bucket or region); kDeadlineExceeded after the last try.
  Result<HttpAnswer> send(const std::string& key, const std::string& query, HttpRequest request);
  /// The same for a request that makes an object, which must not be there yet.
  Result<HttpAnswer> send_if_absent(const std::string& key, const std::string& query,
                                    const HttpRequest& request);

 private:
  Result<> sign(HttpRequest& request);
  Result<HttpAnswer> send_once(const HttpRequest& request);

  const Host host_;
  const std::unique_ptr<Http> http_;
  AwsCredentialChain credentials_;
  const std::string name_;
  const std::string url_;
  const std::string region_;
  const std::string ca_file_;
};

}  // namespace truss::archive
