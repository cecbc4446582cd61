#include <absl/strings/ascii.h>

#include <pugixml.hpp>

#include "store/aws.h"
#include "store/s3_response.h"
#include "truss/common/text_file.h"
#include "truss/json/json.h"

namespace truss::archive {
namespace {

/// AWS issues new credentials at least five minutes before the current ones expire.
constexpr Duration kReloadInterval = std::chrono::minutes(4);
constexpr Duration kShortestReloadInterval = std::chrono::seconds(1);
constexpr Duration kReloadRetryInterval = std::chrono::seconds(10);
/// The timeout for the metadata services of the container and of the instance.
constexpr auto kLocalTimeout = std::chrono::seconds(2);

constexpr const char* kCredentialAdvice =
    "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";

std::optional<Time> expiration_in(const std::string& text) {
  const auto time = parse_time(text, {}, "UTC");
  return time ? std::optional(*time) : std::nullopt;
}

AwsCredentials credentials_in_json(const std::string& text) {
  const Json document = Json::parse(text);
  const auto field = [&](const char* name) { return document[name].text().value_or(""); };
  return {field("AccessKeyId"), field("SecretAccessKey"), field("Token"),
          expiration_in(field("Expiration"))};
}

/// The keys and the token always come from the same file.
Result<AwsCredentials> credentials_in_profile(const AwsProfile& profile) {
  const auto field = [&](const char* key) { return setting_in(profile.settings, key); };
  AwsCredentials out{field("aws_access_key_id"), field("aws_secret_access_key"),
                     field("aws_session_token")};
  if (out.token.empty()) out.token = field("aws_security_token");
  if (out.secret_key.empty())
    return fail(Code::kInvalidArgument, profile.path + ": the profile lacks aws_secret_access_key");
  if ((out.access_key + out.secret_key + out.token).find('\n') != std::string::npos)
    return fail(Code::kInvalidArgument, profile.path + ": a key or token is split over two lines");
  return out;
}

Result<> reject_profile_settings(const AwsSettings& settings,
                                 std::initializer_list<std::string> keys) {
  for (const std::string& key : keys) {
    if (!settings.of_profile(key).empty())
      return fail(Code::kUnimplemented, "the AWS profile setting " + key + " is not supported");
  }
  return {};
}

/// The AWS CLI prefers keys in the files of its predecessors to the role of the machine.
Result<> reject_legacy_key_files(const Host& host) {
  if (!host.variable("AWS_CREDENTIAL_FILE").empty())
    return fail(Code::kUnimplemented, "AWS_CREDENTIAL_FILE is not supported");
  std::vector<std::string> paths = {host.variable("BOTO_CONFIG")};
  if (paths[0].empty()) paths = {"/etc/boto.cfg", host.variable("HOME") + "/.boto"};
  for (const std::string& path : paths) {
    const auto bytes = read_file(host.files, path, 1 << 20);
    if (!bytes) continue;
    const auto text = plain_text(*bytes);
    if (!text) return fail(path, text.error());
    const auto file = AwsFile::parse(*text);
    if (file && file->section("Credentials").value_or(AwsSection()).contains("aws_access_key_id"))
      return fail(Code::kUnimplemented, "access keys in " + path + " are not supported");
  }
  return {};
}

Result<std::string> sts_url_of(const AwsSettings& settings) {
  TRUSS_ASSIGN(std::string url, settings.endpoint("sts"));
  if (!url.empty()) return url;
  TRUSS_ASSIGN(const AmazonHosts amazon, settings.amazon_hosts("sts"));
  return "https://" + amazon.sts(settings.region());
}

Result<std::string> metadata_url_of(const AwsSettings& settings) {
  std::string url = settings.get("ec2_metadata_service_endpoint");
  if (url.ends_with('/')) url.pop_back();
  if (!url.empty()) return url;
  const std::string mode =
      absl::AsciiStrToLower(settings.get("ec2_metadata_service_endpoint_mode"));
  TRUSS_ASSIGN(const bool ipv6_by_default, settings.enabled("imds_use_ipv6"));
  if (mode == "ipv6" || (mode.empty() && ipv6_by_default)) return "http://[fd00:ec2::254]";
  if (mode == "ipv4" || mode.empty()) return "http://169.254.169.254";
  return fail(Code::kInvalidArgument, "ec2_metadata_service_endpoint_mode must be IPv4 or IPv6");
}

/// Explains why no credentials were found. Only a missing source is cured by setting keys.
Unexpected no_credentials(const Result<AwsCredentials>& found) {
  if (found)
    return fail(Code::kUnauthenticated, std::string("no credentials for S3: ") + kCredentialAdvice);
  const Code code = found.error().code;
  if (code == Code::kDeadlineExceeded || code == Code::kUnauthenticated)
    return fail(code, "failed to get credentials for S3: " + found.error().message);
  return fail(Code::kUnauthenticated,
              "no credentials for S3 (" + found.error().message + "): " + kCredentialAdvice);
}

}  // namespace

AwsCredentialChain::~AwsCredentialChain() {
  closing_ = true;
  reloader_.join();
}

Result<AwsCredentials> AwsCredentialChain::get() {
  if (auto credentials = current()) return *std::move(credentials);
  const std::lock_guard lock(reload_mutex_);
  if (auto credentials = current()) return *std::move(credentials);  // Another thread was first.
  auto reloaded = reload();
  // If the reload failed, the server may still accept the previous credentials.
  if (auto credentials = known()) return *std::move(credentials);
  return reloaded;
}

std::optional<AwsCredentials> AwsCredentialChain::known() {
  const std::lock_guard lock(mutex_);
  return known_;
}

std::optional<AwsCredentials> AwsCredentialChain::current() {
  const std::lock_guard lock(mutex_);
  if (!known_ || host_.clock.now() < reload_at_) return known_;
  if (!from_service_ || (known_->expires && *known_->expires <= time_now(host_.clock)))
    return std::nullopt;
  if (std::exchange(reloading_, true)) return known_;
  reloader_.join();
  reloader_ = Thread("credentials", [this] {
    const std::lock_guard reload_lock(reload_mutex_);
    if (const auto reloaded = reload(); !reloaded && warn_ && !closing_)
      warn_(reloaded.error().message + "; using the previous credentials, and retrying");
    const std::lock_guard state_lock(mutex_);
    reloading_ = false;
  });
  return known_;
}

Result<bool> AwsCredentialChain::renew(const AwsCredentials& rejected) {
  const std::lock_guard lock(reload_mutex_);
  if (known() != rejected) return true;
  TRUSS_ASSIGN(const AwsCredentials renewed, reload());
  return renewed != rejected;
}

Result<AwsCredentials> AwsCredentialChain::reload() {
  auto found = find();
  const std::lock_guard lock(mutex_);
  if (!found || found->access_key.empty() || found->secret_key.empty()) {
    reload_at_ = host_.clock.now() + kReloadRetryInterval;
    return no_credentials(found);
  }
  known_ = *found;
  from_service_ = renewable() && (source_ == Source::kWebIdentity || source_ == Source::kRole);
  // Reload after the regular interval, or after half of the remaining lifetime if that is sooner.
  auto interval = std::chrono::floor<Time::duration>(kReloadInterval);
  if (found->expires)
    interval =
        std::clamp((*found->expires - time_now(host_.clock)) / 2, Time::duration(0), interval);
  reload_at_ = host_.clock.now() + std::max<Duration>(interval, kShortestReloadInterval);
  return found;
}

/// Fails if the AWS CLI would use a source that is not supported, because any other source would
/// be another identity.
Result<AwsCredentialChain::Source> AwsCredentialChain::select_source(
    const AwsSettings& settings) const {
  const auto has_keys = [](const AwsProfile& profile) {
    return !setting_in(profile.settings, "aws_access_key_id").empty();
  };
  if (settings.of_profile("web_identity_token_file").empty())
    TRUSS_TRY(reject_profile_settings(settings, {"role_arn"}));
  if (!settings.get("web_identity_token_file").empty()) return Source::kWebIdentity;
  TRUSS_TRY(reject_profile_settings(settings, {"sso_account_id", "sso_role_name"}));
  if (has_keys(settings.credentials())) return Source::kCredentialsFile;
  TRUSS_TRY(reject_profile_settings(settings, {"login_session", "credential_process"}));
  if (has_keys(settings.config())) return Source::kConfigFile;
  TRUSS_TRY(settings.credentials().found);
  TRUSS_TRY(settings.config().found);
  TRUSS_TRY(reject_legacy_key_files(host_));
  return Source::kRole;
}

Result<AwsCredentials> AwsCredentialChain::find() {
  const auto& variable = host_.variable;
  if (const std::string key = variable("AWS_ACCESS_KEY_ID"); !key.empty()) {
    const std::string token = variable("AWS_SESSION_TOKEN");
    return AwsCredentials{key, variable("AWS_SECRET_ACCESS_KEY"),
                          token.empty() ? variable("AWS_SECURITY_TOKEN") : token};
  }
  TRUSS_ASSIGN(const AwsSettings settings, AwsSettings::read(host_));
  TRUSS_ASSIGN(const Source source, select_source(settings));
  // A file that is being rewritten is empty for a moment, which must not change the identity.
  if (known_ && source > source_) return fail(Code::kNotFound, "the profile has lost its keys");
  source_ = source;
  if (source == Source::kWebIdentity) return of_web_identity(settings);
  if (source == Source::kCredentialsFile) return credentials_in_profile(settings.credentials());
  if (source == Source::kConfigFile) return credentials_in_profile(settings.config());
  if (const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); !path.empty()) {
    return of_container("http://169.254.170.2" + path);
  }
  if (const std::string url = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"); !url.empty())
    return of_container(url);
  if (absl::AsciiStrToLower(variable("AWS_EC2_METADATA_DISABLED")) == "true")
    return AwsCredentials{};
  // Most machines have no instance role. Their metadata service is silent or absent.
  auto found = of_instance(settings);
  if (!found && !known() && !service_has_responded_) found.error().code = Code::kNotFound;
  return found;
}

Result<AwsCredentials> AwsCredentialChain::of_web_identity(const AwsSettings& settings) {
  TRUSS_ASSIGN(const std::string token, token_in(settings.get("web_identity_token_file")));
  const std::string session = settings.get("role_session_name");
  const std::string form = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=" +
                           (session.empty() ? "snapctl" : uri_encoded(session)) +
                           "&RoleArn=" + uri_encoded(settings.get("role_arn")) +
                           "&WebIdentityToken=" + uri_encoded(token);
  if (sts_url_.empty()) {
    TRUSS_ASSIGN(sts_url_, sts_url_of(settings));
  }
  HttpRequest request{.method = "POST", .url = sts_url_ + "/", .body = form};
  TRUSS_ASSIGN(request.ca, settings.ca_bundle());
  TRUSS_ASSIGN(const std::string text, fetch(request));
  pugi::xml_document document;
  document.load_buffer(text.data(), text.size());
  const auto given =
      document.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
  return AwsCredentials{given.child_value("AccessKeyId"), given.child_value("SecretAccessKey"),
                        given.child_value("SessionToken"),
                        expiration_in(given.child_value("Expiration"))};
}

Result<AwsCredentials> AwsCredentialChain::of_container(const std::string& url) {
  TRUSS_ASSIGN(std::string token,
               token_in(host_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")));
  if (token.empty()) token = host_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  HttpRequest request{.url = url, .idle_timeout = kLocalTimeout, .direct = true};
  if (!token.empty()) request.headers = {"Authorization: " + token};
  return fetch(request).transform(credentials_in_json);
}

Result<AwsCredentials> AwsCredentialChain::of_instance(const AwsSettings& settings) {
  TRUSS_ASSIGN(const std::string service, metadata_url_of(settings));
  HttpRequest request{.method = "PUT",
                      .url = service + "/latest/api/token",
                      .headers = {"X-aws-ec2-metadata-token-ttl-seconds: 60"},
                      .idle_timeout = kLocalTimeout,
                      .direct = true};
  // As in the AWS tools, IMDSv1 is the fallback. Some services lack tokens, and a hop limit of 1
  // keeps the token from reaching a container.
  const auto token = fetch(request);
  if (!token && settings.enabled("ec2_metadata_v1_disabled").value_or(true))
    return Unexpected(token.error());
  request.method = "GET";
  request.headers.clear();
  if (token) request.headers = {"X-aws-ec2-metadata-token: " + *token};
  request.url = service + "/latest/meta-data/iam/security-credentials/";
  const auto role = fetch(request);
  if (!role) return Unexpected(token ? role.error() : token.error());
  request.url += role->substr(0, role->find('\n'));
  return fetch(request).transform(credentials_in_json);
}

Result<std::string> AwsCredentialChain::fetch(HttpRequest request) {
  request.canceled = [this] { return closing_.load(); };
  auto response = http_.send(request);
  if (!response) return fail(request.url, response.error());
  if (response->status == 200) return std::move(response->body);
  const Error error = credential_error_in(*response);
  if (error.code == Code::kDeadlineExceeded) service_has_responded_ = true;
  return fail(request.url, error);
}

Result<std::string> AwsCredentialChain::token_in(const std::string& path) {
  if (path.empty()) return std::string();
  TRUSS_ASSIGN(std::string token, read_text_file(host_.files, path, 1 << 20));
  absl::StripAsciiWhitespace(&token);
  if (token.empty()) return fail(Code::kInvalidArgument, path + ": the token file is empty");
  return token;
}

}  // namespace truss::archive
