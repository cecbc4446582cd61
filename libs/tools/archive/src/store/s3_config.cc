#include <absl/strings/ascii.h>

#include <algorithm>

#include "format/crypto.h"
#include "store/s3_bucket.h"
#include "truss/common/base64.h"
#include "truss/common/text_file.h"
#include "truss/common/url.h"

namespace truss::archive {
namespace {

const char* const kSseHeader = "x-amz-server-side-encryption";

Result<> read_customer_key(const Host& host, const std::string& path, S3Config& config) {
  constexpr std::size_t kAes256KeyBytes = 32;
  TRUSS_ASSIGN(std::string key, read_file(host.files, path, 4096));
  if (key.size() != kAes256KeyBytes) key = base64_decode(plain_text(key).value_or("")).value_or("");
  if (key.size() != kAes256KeyBytes) {
    return fail(Code::kInvalidArgument,
                "SNAPCTL_S3_SSE_C_KEY_FILE: " + path +
                    " must contain a 32-byte key, either raw or as base64 in UTF-8");
  }
  const std::string prefix = std::string(kSseHeader) + "-customer-";
  config.content_headers = {prefix + "algorithm: AES256", prefix + "key: " + base64_encode(key),
                            prefix + "key-MD5: " + base64_encode(md5(key))};
  config.create_headers = config.content_headers;
  return {};
}

Result<> read_encryption(const Host& host, S3Config& config) {
  const std::string kms_key = host.variable("SNAPCTL_S3_SSE_KMS_KEY_ID");
  const std::string key_file = host.variable("SNAPCTL_S3_SSE_C_KEY_FILE");
  std::string method = host.variable("SNAPCTL_S3_SSE");
  if (method.empty() && !kms_key.empty()) method = "aws:kms";
  if (method.empty())
    return key_file.empty() ? Result<>() : read_customer_key(host, key_file, config);
  const auto invalid = [](const std::string& why) {
    return fail(Code::kInvalidArgument, "server-side encryption: " + why);
  };
  if (!key_file.empty())
    return invalid("SNAPCTL_S3_SSE_C_KEY_FILE cannot be combined with another encryption method");
  if (method != "AES256" && method != "aws:kms" && method != "aws:kms:dsse")
    return invalid("unknown method \"" + method + "\"; use AES256, aws:kms or aws:kms:dsse");
  config.create_headers = {kSseHeader + (": " + method)};
  if (kms_key.empty()) return {};
  if (method == "AES256") return invalid("a KMS key requires the method aws:kms or aws:kms:dsse");
  if (!std::all_of(kms_key.begin(), kms_key.end(), absl::ascii_isgraph))
    return invalid("the KMS key ID contains whitespace or control characters");
  config.create_headers.push_back(kSseHeader + ("-aws-kms-key-id: " + kms_key));
  return {};
}

Result<bool> uses_virtual_host(const Host& host, const AwsSettings& settings,
                               const S3Config& config) {
  std::string style = host.variable("SNAPCTL_S3_ADDRESSING_STYLE");
  for (const char* key : {"s3.addressing_style", "addressing_style"})
    if (style.empty()) style = settings.of_profile(key);
  if (!style.empty() && style != "auto" && style != "path" && style != "virtual") {
    return fail(Code::kInvalidArgument,
                "invalid S3 addressing style \"" + style + "\"; expected auto, path or virtual");
  }
  // The wildcard certificate of AWS does not cover a bucket name that contains dots.
  const bool automatic = config.endpoint.empty() && config.bucket.find('.') == std::string::npos;
  if (config.amazon.accelerate && !automatic)
    return fail(Code::kInvalidArgument,
                "use_accelerate_endpoint requires a bucket name without dots");
  return config.amazon.accelerate || style == "virtual" || (style != "path" && automatic);
}

}  // namespace

Result<S3Config> S3Config::read(const Host& host, std::string bucket) {
  TRUSS_ASSIGN(const AwsSettings settings, AwsSettings::read(host));
  S3Config config{.bucket = std::move(bucket), .region = settings.region()};
  TRUSS_ASSIGN(config.endpoint, settings.endpoint("s3"));
  if (config.endpoint.empty()) {
    TRUSS_ASSIGN(config.amazon, settings.amazon_hosts("s3"));
  }
  TRUSS_ASSIGN(config.ca, settings.ca_bundle());
  TRUSS_ASSIGN(config.virtual_host, uses_virtual_host(host, settings, config));
  TRUSS_TRY(read_encryption(host, config));
  return config;
}

std::string S3Config::url(const std::string& in_region) const {
  const std::string server = endpoint.empty() ? "https://" + amazon.s3(in_region) : endpoint;
  if (!virtual_host) return server + "/" + bucket;
  const UrlParts parts = split_url(server);
  return std::string(parts.scheme) + "://" + bucket + "." + std::string(parts.rest);
}

}  // namespace truss::archive
