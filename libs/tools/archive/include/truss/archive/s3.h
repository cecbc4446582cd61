#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/archive/host.h"
#include "truss/archive/store.h"

namespace truss::archive {

struct HttpRequest {
  std::string method = "GET";
  std::string url{};
  std::vector<std::string> headers{};  ///< `Name: value`
  ByteView body{};
  std::uint64_t max_answer_bytes = 4 << 20;
  std::chrono::seconds patience{20};  ///< with a server that neither takes nor sends a byte
  bool direct = false;                ///< past any proxy that the environment names
  std::string ca_file{};              ///< empty: the system's authorities
  /// With a region the request is signed for S3 by these keys (Signature Version 4).
  std::string region{};
  std::string access_key{};
  std::string secret_key{};
};

struct HttpAnswer {
  long status = 0;
  std::string body{};
  std::string etag{};
};

/// *Thread:* any.
class Http {
 public:
  virtual ~Http() = default;
  /// One try. *Errors:* kDeadlineExceeded without a whole answer; kPermissionDenied for a
  /// certificate that isn't trusted; kInvalidArgument for a bad URL.
  virtual Result<HttpAnswer> send(const HttpRequest& request) = 0;
};

/// By libcurl, which is loaded now. *Errors:* kNotFound if it isn't installed.
Result<std::unique_ptr<Http>> curl_http();

/// The store at `s3://BUCKET/PREFIX`. End point, region and credentials are those that the AWS
/// tools would take from the host's variables and files. A request is tried five times. *Errors:*
/// kInvalidArgument.
Result<std::unique_ptr<Store>> s3_store(const Host& host, std::unique_ptr<Http> http,
                                        const std::string& address);

}  // namespace truss::archive
