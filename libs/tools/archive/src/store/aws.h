#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "truss/archive/s3.h"

namespace truss::archive {

/// All but letters, digits, `-._~` and those of `plain` as `%XX`: the form that is signed.
std::string uri_encoded(ByteView text, ByteView plain = {});

/// The settings of the AWS tools: variables first, then the profile in ~/.aws/credentials and
/// ~/.aws/config.
class AwsSettings {
 public:
  /// `host` is borrowed. *Errors:* kInvalidArgument if AWS_PROFILE names none; those of a file that
  /// a variable names.
  static Result<AwsSettings> read(const Host& host);

  /// "" if the profile lacks it.
  std::string of_profile(const std::string& key) const;
  std::string region() const;
  std::string ca_file() const { return get("AWS_CA_BUNDLE", "ca_bundle"); }
  /// The URL that the user gave for `service` (S3, STS), without a last slash; "" for Amazon's.
  std::string endpoint(const std::string& service) const;
  /// `REGION.amazonaws.com`
  std::string amazon_domain() const;

 private:
  explicit AwsSettings(const Host& host) : host_(&host) {}
  std::string get(const std::string& variable, const std::string& key) const;
  Result<> read_section(const std::string& variable, const std::string& file,
                        const std::string& section);

  const Host* host_;
  std::map<std::string, std::string> profile_;
};

struct AwsCredentials {
  std::string access_key;
  std::string secret_key;
  std::string token;  ///< of temporary ones
};

/// Finds credentials in the order of the AWS tools: variables, web identity, profile, container,
/// instance. Looks again every few minutes, because temporary ones run out. *Thread:* any.
class AwsCredentialChain {
 public:
  /// Both are borrowed.
  AwsCredentialChain(const Host& host, Http& http) : host_(host), http_(http) {}
  /// *Errors:* kUnauthenticated.
  Result<AwsCredentials> get();

 private:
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
  MonoTime look_again_;
};

}  // namespace truss::archive
