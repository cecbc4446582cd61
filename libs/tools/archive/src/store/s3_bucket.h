#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "store/aws.h"
#include "store/s3_response.h"

namespace truss::archive {

/// Where a bucket is, and how its objects are encrypted by the server.
struct S3Config {
  std::string bucket{};
  std::string endpoint{};  ///< `http[s]://HOST[:PORT][/PATH]`, or "" for AWS.
  std::string region{};
  CaBundle ca{};
  AmazonHosts amazon{};
  bool virtual_host = false;  ///< The bucket goes in the host name, not in the path.
  std::vector<std::string> create_headers{};   ///< Sent with requests that create an object.
  std::vector<std::string> content_headers{};  ///< Sent with requests that transfer object data.

  /// *Errors:* kInvalidArgument; I/O errors.
  static Result<S3Config> read(const Host& host, std::string bucket);
  /// Returns the bucket's URL in `in_region`, without a trailing slash.
  std::string url(const std::string& in_region) const;
};

/// One S3 operation.
struct S3Call {
  std::string key{};
  std::string query{};    ///< Encoded and sorted by name, with `=` after every name.
  HttpRequest request{};  ///< S3Bucket adds the URL, the checksum and the signature.
  /// Checks a successful response. kDeadlineExceeded makes S3Bucket retry the request.
  std::function<Result<>(HttpResponse&)> check{};
  Duration min_retry_period{};  ///< Extends RetryPolicy::keep_trying_for.
  /// Called after an error for which S3Error::may_mean_absent(). True turns it into kNotFound.
  std::function<bool()> is_absent{};
};

/// An error with the HTTP status of the response that reported it, or 0 if none did.
struct S3Failure : Error {
  S3Failure(Error error, long http_status = 0) : Error(std::move(error)), status(http_status) {}
  long status;
};
using S3Result = std::expected<HttpResponse, S3Failure>;

/// Sends signed requests to one bucket. It retries transient errors, follows the bucket to its
/// region, renews rejected credentials, and signs with the server's time if the local clock is
/// wrong. *Thread:* any.
class S3Bucket {
 public:
  S3Bucket(Host host, std::unique_ptr<Http> http, S3Config config, RetryPolicy retries);

  const S3Config& config() const { return config_; }
  /// Returns whether the policy's `stop` asks to cancel long operations.
  bool stopping() const { return retries_.stop && retries_.stop(); }
  /// *Errors:* those of S3Error::to_error(); kDeadlineExceeded after the last attempt.
  S3Result send(const S3Call& call);

 private:
  /// The inputs of a signature that a response can correct.
  struct Signing {
    std::string region;
    Time::duration clock_offset{};
  };

  /// Sets `corrected` if the response revealed a mistake that the next attempt will not repeat.
  S3Result attempt(const S3Call& call, const HttpRequest& request, bool& corrected);
  /// Adopts the region or the time that an error reports, or renews the credentials. Returns
  /// whether anything has changed, so that an immediate retry is useful. *Errors:* the renewal's.
  Result<bool> correct(const S3Error& error, const Signing& used,
                       const AwsCredentials& credentials);
  /// Returns false if the policy's `stop` interrupted the pause.
  bool pause(Duration time) const;

  const Host host_;
  const std::unique_ptr<Http> http_;
  const S3Config config_;
  const RetryPolicy retries_;
  AwsCredentialChain credentials_;
  std::atomic<bool> has_responded_{false};
  std::mutex mutex_;  ///< Guards signing_.
  Signing signing_;
};

}  // namespace truss::archive
