#include <absl/strings/ascii.h>

#include <pugixml.hpp>

#include "store/aws.h"
#include "truss/json/json.h"

namespace truss::archive {
namespace {

/// AWS issues new credentials at least five minutes before the current ones expire.
constexpr Duration kReloadInterval = std::chrono::minutes(4);
constexpr Duration kShortestReloadInterval = std::chrono::seconds(1);
/// The timeout for the metadata services of the container and of the instance.
constexpr auto kLocalTimeout = std::chrono::seconds(2);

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

}  // namespace

Result<AwsCredentials> AwsCredentialChain::get() {
  const std::lock_guard lock(mutex_);
  if (known_ && host_.clock.now() < reload_at_) return *known_;
  const auto reloaded = reload();
  // If the reload failed, the previous credentials may still be valid.
  if (known_) return *known_;
  return Unexpected(reloaded.error());
}

bool AwsCredentialChain::renew(const AwsCredentials& rejected) {
  const std::lock_guard lock(mutex_);
  if (known_ == rejected) (void)reload();
  return known_ != rejected;
}

Result<> AwsCredentialChain::reload() {
  const auto found = find();
  if (!found || found->access_key.empty() || found->secret_key.empty()) {
    // Retry after ten seconds.
    reload_at_ = host_.clock.now() + kReloadInterval / 24;
    return fail(Code::kUnauthenticated,
                "no credentials for S3" + (found ? "" : " (" + found.error().message + ")") +
                    ": set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE");
  }
  known_ = *found;
  // Reload after the regular interval, or after half of the remaining lifetime if that is sooner.
  auto interval = std::chrono::floor<Time::duration>(kReloadInterval);
  if (found->expires)
    interval =
        std::clamp((*found->expires - time_now(host_.clock)) / 2, Time::duration(0), interval);
  reload_at_ = host_.clock.now() + std::max<Duration>(interval, kShortestReloadInterval);
  return {};
}

Result<AwsCredentials> AwsCredentialChain::find() {
  const auto& variable = host_.variable;
  if (const std::string key = variable("AWS_ACCESS_KEY_ID"); !key.empty()) {
    return AwsCredentials{key, variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN")};
  }
  TRUSS_ASSIGN(const AwsSettings settings, AwsSettings::read(host_));
  if (!variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) return of_web_identity(settings);
  for (const std::string way : {"role_arn", "credential_process", "sso_account_id"}) {
    if (!settings.of_profile(way).empty())
      return fail(Code::kUnimplemented, "the AWS profile setting " + way + " is not supported");
  }
  if (const std::string key = settings.of_profile("aws_access_key_id"); !key.empty()) {
    return AwsCredentials{key, settings.of_profile("aws_secret_access_key"),
                          settings.of_profile("aws_session_token")};
  }
  if (const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); !path.empty()) {
    return of_container("http://169.254.170.2" + path);
  }
  if (const std::string url = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"); !url.empty())
    return of_container(url);
  if (absl::AsciiStrToLower(variable("AWS_EC2_METADATA_DISABLED")) == "true")
    return AwsCredentials{};
  return of_instance();
}

Result<AwsCredentials> AwsCredentialChain::of_web_identity(const AwsSettings& settings) {
  TRUSS_ASSIGN(const std::string token, token_in("AWS_WEB_IDENTITY_TOKEN_FILE"));
  const std::string form =
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=snapctl&RoleArn=" +
      uri_encoded(host_.variable("AWS_ROLE_ARN")) + "&WebIdentityToken=" + uri_encoded(token);
  std::string url = settings.endpoint("STS");
  if (url.empty()) url = "https://sts." + amazon_domain(settings.region());
  TRUSS_ASSIGN(
      const std::string text,
      fetch({.method = "POST", .url = url + "/", .body = form, .ca_file = settings.ca_file()}));
  pugi::xml_document document;
  document.load_buffer(text.data(), text.size());
  const auto given =
      document.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
  return AwsCredentials{given.child_value("AccessKeyId"), given.child_value("SecretAccessKey"),
                        given.child_value("SessionToken"),
                        expiration_in(given.child_value("Expiration"))};
}

Result<AwsCredentials> AwsCredentialChain::of_container(const std::string& url) {
  TRUSS_ASSIGN(std::string token, token_in("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
  if (token.empty()) token = host_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  HttpRequest request{.url = url, .idle_timeout = kLocalTimeout, .direct = true};
  if (!token.empty()) request.headers = {"Authorization: " + token};
  return fetch(request).map(credentials_in_json);
}

Result<AwsCredentials> AwsCredentialChain::of_instance() {
  std::string service = host_.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
  if (service.empty()) service = "http://169.254.169.254";
  if (service.ends_with('/')) service.pop_back();
  HttpRequest request{.method = "PUT",
                      .url = service + "/latest/api/token",
                      .headers = {"X-aws-ec2-metadata-token-ttl-seconds: 60"},
                      .idle_timeout = kLocalTimeout,
                      .direct = true};
  // As in the AWS tools, IMDSv1 is the fallback. Some services lack tokens, and a hop limit of 1
  // keeps the token from reaching a container.
  const auto token = fetch(request);
  if (!token && absl::AsciiStrToLower(host_.variable("AWS_EC2_METADATA_V1_DISABLED")) == "true")
    return Unexpected(token.error());
  request.method = "GET";
  request.headers.clear();
  if (token) request.headers = {"X-aws-ec2-metadata-token: " + *token};
  request.url = service + "/latest/meta-data/iam/security-credentials/";
  const auto role = fetch(request);
  if (!role) return Unexpected(token ? role.error() : token.error());
  request.url += role->substr(0, role->find('\n'));
  return fetch(request).map(credentials_in_json);
}

Result<std::string> AwsCredentialChain::fetch(const HttpRequest& request) {
  TRUSS_ASSIGN(HttpResponse response, http_.send(request));
  if (response.status == 200) return std::move(response.body);
  return fail(Code::kUnauthenticated,
              request.url + " responded with status " + std::to_string(response.status));
}

Result<std::string> AwsCredentialChain::token_in(const std::string& variable) {
  const std::string path = host_.variable(variable);
  if (path.empty()) return std::string();
  TRUSS_ASSIGN(std::string token, read_file(host_.files, path, 1 << 20));
  absl::StripAsciiWhitespace(&token);
  return token;
}

}  // namespace truss::archive
