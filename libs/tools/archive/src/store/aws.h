#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "store/amazon_hosts.h"
#include "store/aws_file.h"
#include "truss/archive/s3.h"
#include "truss/archive/times.h"
#include "truss/common/executor.h"

namespace truss::archive {

/// Percent-encodes every byte except letters, digits, `-._~` and the characters in `plain`, as
/// Signature Version 4 requires.
std::string uri_encoded(ByteView text, ByteView plain = {});

/// The selected profile in one of the two files.
struct AwsProfile {
  std::string path;
  AwsSection settings;
  /// An error if a variable names the file, but the file does not exist. Scripts disable a file in
  /// this way, so the error is reported only in place of a default server or identity.
  Result<> found;
};

/// The configuration of the AWS CLI. Environment variables take precedence over the profile in
/// ~/.aws/credentials, which takes precedence over the profile in ~/.aws/config. All errors other
/// than I/O errors are kInvalidArgument.
class AwsSettings {
 public:
  /// `host` is borrowed. Fails if a file is malformed, or if the selected profile does not exist.
  static Result<AwsSettings> read(const Host& host);

  const AwsProfile& config() const { return config_; }
  const AwsProfile& credentials() const { return credentials_; }
  /// Returns a setting of the profile, or "" if the profile lacks it.
  std::string of_profile(const std::string& key) const;
  /// Returns the variable `AWS_KEY` if it is set, and otherwise the profile's setting `key`.
  std::string get(const std::string& key) const;
  /// Returns get(key) as a Boolean, which is false by default.
  Result<bool> enabled(const std::string& key) const;
  std::string region() const;
  Result<CaBundle> ca_bundle() const;
  /// Returns the custom URL of `service` (s3 or sts) without a trailing slash, or "" for AWS.
  Result<std::string> endpoint(const std::string& service) const;
  /// Returns the servers to use if `service` has no endpoint().
  Result<AmazonHosts> amazon_hosts(const std::string& service) const;

 private:
  explicit AwsSettings(const Host& host) : host_(&host) {}
  Result<std::string> profile_endpoint(const std::string& service) const;

  const Host* host_;
  AwsProfile config_;
  AwsProfile credentials_;
  std::optional<AwsSection> services_;  ///< The section that the profile's `services` names.
};

struct AwsCredentials {
  std::string access_key{};
  std::string secret_key{};
  std::string token{};  ///< The session token of temporary credentials.
  std::optional<Time> expires{};

  friend bool operator==(const AwsCredentials&, const AwsCredentials&) = default;
};

/// Finds credentials in the same order as the AWS tools: variables, web identity, profile,
/// container role, instance role. Reloads them every few minutes and before they expire. While
/// the credentials of a service are valid, their reload runs in the background.
/// *Thread:* any.
class AwsCredentialChain {
 public:
  /// `host` and `http` are borrowed. The optional `warn` receives failures of background reloads.
  AwsCredentialChain(const Host& host, Http& http, std::function<void(const std::string&)> warn)
      : host_(host), http_(http), warn_(std::move(warn)) {}
  /// Cancels a background reload, and waits for it.
  ~AwsCredentialChain();
  /// *Errors:* kDeadlineExceeded if a retry may succeed; otherwise kUnauthenticated.
  Result<AwsCredentials> get();
  /// Reloads the credentials after the server has rejected `rejected`. Returns whether they
  /// changed. *Errors:* those of get().
  Result<bool> renew(const AwsCredentials& rejected);
  /// Returns whether a credential service has reported a transient error, so it is worth waiting.
  bool service_has_responded() const { return service_has_responded_; }
  /// Returns whether the credentials can change while this process runs.
  bool renewable() const { return host_.variable("AWS_ACCESS_KEY_ID").empty(); }

 private:
  /// The sources other than variables, in order of precedence.
  enum class Source : std::uint8_t { kWebIdentity, kCredentialsFile, kConfigFile, kRole };

  Result<Source> select_source(const AwsSettings& settings) const;
  /// Returns the credentials unless the caller must wait for a reload. Starts a background reload
  /// if one is due.
  std::optional<AwsCredentials> current();
  std::optional<AwsCredentials> known();
  /// Requires `reload_mutex_`, as do all functions below.
  Result<AwsCredentials> reload();
  Result<AwsCredentials> find();
  Result<AwsCredentials> of_web_identity(const AwsSettings& settings);
  Result<AwsCredentials> of_container(const std::string& url);
  Result<AwsCredentials> of_instance(const AwsSettings& settings);
  Result<std::string> fetch(HttpRequest request);
  Result<std::string> token_in(const std::string& path);

  const Host& host_;
  Http& http_;
  const std::function<void(const std::string&)> warn_;
  std::atomic<bool> closing_{false};
  std::atomic<bool> service_has_responded_{false};

  std::mutex reload_mutex_;        ///< Held during a reload. It is locked before `mutex_`.
  Source source_ = Source::kRole;  ///< The source that was last selected.
  std::string sts_url_;  ///< Like the S3 server, it does not change once it has been used.

  std::mutex mutex_;  ///< Guards the members below, and is never held during I/O.
  std::optional<AwsCredentials> known_;
  bool from_service_ = false;  ///< Reloading `known_` takes a request, which can be slow.
  bool reloading_ = false;     ///< `reloader_` is at work.
  MonoTime reload_at_;
  Thread reloader_;
};

}  // namespace truss::archive
