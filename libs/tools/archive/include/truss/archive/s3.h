#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/archive/host.h"
#include "truss/archive/store.h"

namespace truss::archive {

struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
};

/// The CA certificates to trust. If both fields are empty, the system's certificates are trusted.
struct CaBundle {
  std::string file{};
  std::string pem{};  ///< The contents of `file` if it is a pipe, which can be read only once.
};

struct HttpRequest {
  std::string method = "GET";
  std::string url{};
  std::vector<std::string> headers{};  ///< Each has the form `Name: value`.
  ByteView body{};
  std::uint64_t max_response_bytes = 4 << 20;
  /// The range that `headers` request. If the server ignores it and sends the whole object, the
  /// transport may discard the other bytes; see HttpResponse::body_offset.
  std::optional<ByteRange> range{};
  std::chrono::seconds idle_timeout{20};  ///< The longest time without a byte in either direction.
  bool direct = false;                    ///< Bypass any proxy that the environment configures.
  CaBundle ca{};
  std::function<bool()> canceled{};  ///< Polled about once a second. True ends the request.
};

struct HttpResponse {
  long status = 0;
  std::string body{};
  std::map<std::string, std::string> headers{};  ///< Names are in lower case.
  std::uint64_t body_offset = 0;  ///< The number of leading bytes that were discarded.

  /// Returns the value of a header, or "" if the response lacks it.
  std::string header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? "" : found->second;
  }
};

/// An HTTP transport. *Thread:* any.
class Http {
 public:
  virtual ~Http() = default;
  /// Sends a request once. *Errors:* kDeadlineExceeded if no complete response arrives;
  /// kPermissionDenied for an untrusted certificate; kInvalidArgument for a malformed URL.
  virtual Result<HttpResponse> send(const HttpRequest& request) = 0;
};

/// Loads libcurl and returns a transport that uses it. *Errors:* kNotFound if it is not installed.
Result<std::unique_ptr<Http>> curl_http();

/// How an S3 request is retried after throttling, a server error or a broken connection. Every
/// request gets five attempts. The functions are optional and may be called from any thread.
struct RetryPolicy {
  /// Further attempts are made for this long, provided that the server has responded at least once.
  Duration keep_trying_for{};
  std::function<bool()> stop{};                    ///< Returning true cancels retries and listings.
  std::function<void(const std::string&)> warn{};  ///< Reports a failure that is being retried.
  std::function<std::uint64_t()> random{};         ///< The source of jitter.
};

/// Returns the store at `s3://BUCKET/PREFIX`. The endpoint, region, addressing style and
/// credentials come from the same variables and files as in the AWS tools. The SNAPCTL_S3_*
/// variables select server-side encryption. *Errors:* kInvalidArgument.
Result<std::unique_ptr<Store>> s3_store(const Host& host, std::unique_ptr<Http> http,
                                        const std::string& address, RetryPolicy retries = {});

}  // namespace truss::archive
