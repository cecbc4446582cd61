#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "truss/archive/s3.h"
#include "truss/archive/times.h"

namespace truss::archive {

/// Percent-encodes every byte except letters, digits, `-._~` and the characters in `plain`, as
/// Signature Version 4 requires.
std::string uri_encoded(ByteView text, ByteView plain = {});

/// The configuration of the AWS tools. Environment variables take precedence over the profile in
/// ~/.aws/credentials and ~/.aws/config.
class AwsSettings {
 public:
  /// `host` is borrowed. *Errors:* kInvalidArgument if AWS_PROFILE names a profile that does not
  /// exist; I/O errors.
  static Result<AwsSettings> read(const Host& host);

  /// Returns a setting of the profile, or "" if the profile lacks it.
  std::string of_profile(const std::string& key) const;
  /// Returns the variable if it is set, and otherwise the profile's setting `key`.
  std::string get(const std::string& variable, const std::string& key) const;
  std::string region() const;
  std::string ca_file() const { return get("AWS_CA_BUNDLE", "ca_bundle"); }
  /// Returns the custom URL of `service` (S3 or STS) without a trailing slash, or "" for AWS.
  std::string endpoint(const std::string& service) const;

 private:
  explicit AwsSettings(const Host& host) : host_(&host) {}
  Result<> read_section(const std::string& variable, const std::string& file,
                        const std::string& section);

  const Host* host_;
  std::map<std::string, std::string> profile_;
};

/// Returns the AWS domain of a region, such as `eu-central-1.amazonaws.com`.
std::string amazon_domain(const std::string& region);

struct AwsCredentials {
  std::string access_key{};
  std::string secret_key{};
  std::string token{};  ///< The session token of temporary credentials.
  std::optional<Time> expires{};

  friend bool operator==(const AwsCredentials&, const AwsCredentials&) = default;
};

/// Finds credentials in the same order as the AWS tools: variables, web identity, profile,
/// container role, instance role. Reloads them every few minutes and before they expire.
/// *Thread:* any.
class AwsCredentialChain {
 public:
  /// Both arguments are borrowed.
  AwsCredentialChain(const Host& host, Http& http) : host_(host), http_(http) {}
  /// *Errors:* kUnauthenticated.
  Result<AwsCredentials> get();
  /// Reloads the credentials after the server has rejected `rejected`. Returns whether they
  /// changed.
  bool renew(const AwsCredentials& rejected);
  /// Returns whether the credentials can change while this process runs.
  bool renewable() const { return host_.variable("AWS_ACCESS_KEY_ID").empty(); }

 private:
  Result<> reload();
  Result<AwsCredentials> find();
  Result<AwsCredentials> of_web_identity(const AwsSettings& settings);
  Result<AwsCredentials> of_container(const std::string& url);
  Result<AwsCredentials> of_instance();
  Result<std::string> fetch(const HttpRequest& request);
  Result<std::string> token_in(const std::string& variable);

  const Host& host_;
  Http& http_;
  std::mutex mutex_;
  std::optional<AwsCredentials> known_;
  MonoTime reload_at_;
};

}  // namespace truss::archive
