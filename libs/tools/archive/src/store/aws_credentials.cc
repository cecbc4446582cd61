#include <absl/strings/ascii.h>
#include <rapidjson/document.h>

#include <pugixml.hpp>

#include "store/aws.h"

namespace truss::archive {
namespace {

/// Amazon hands out the next credentials at least five minutes before the present ones run out.
constexpr auto kCredentialsLast = std::chrono::minutes(4);
constexpr auto kLocalPatience = std::chrono::seconds(2);

AwsCredentials credentials_in_json(const std::string& text) {
  rapidjson::Document document;
  document.Parse<rapidjson::kParseIterativeFlag>(text.c_str());
  const auto field = [&](const char* name) -> std::string {
    if (document.HasParseError() || !document.IsObject()) return "";
    return document.HasMember(name) && document[name].IsString() ? document[name].GetString() : "";
  };
  return {field("AccessKeyId"), field("SecretAccessKey"), field("Token")};
}

}  // namespace

Result<AwsCredentials> AwsCredentialChain::get() {
  const std::lock_guard lock(mutex_);
  if (known_ && host_.clock.now() < look_again_) return *known_;
  const auto found = find();
  if (found && !found->access_key.empty() && !found->secret_key.empty()) {
    known_ = *found;
    look_again_ = host_.clock.now() + kCredentialsLast;
  }
  if (known_) return *known_;  // the old ones may outlast a break of whoever renews them
  return fail(Code::kUnauthenticated,
              "no credentials for S3" + (found ? "" : " (" + found.error().message + ")") +
                  ": set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE");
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
      return fail(Code::kUnimplemented, "a profile's " + way + " isn't supported");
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
  if (url.empty()) url = "https://sts." + settings.amazon_domain();
  TRUSS_ASSIGN(
      const std::string text,
      fetch({.method = "POST", .url = url + "/", .body = form, .ca_file = settings.ca_file()}));
  pugi::xml_document document;
  document.load_buffer(text.data(), text.size());
  const auto given =
      document.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
  return AwsCredentials{given.child_value("AccessKeyId"), given.child_value("SecretAccessKey"),
                        given.child_value("SessionToken")};
}

Result<AwsCredentials> AwsCredentialChain::of_container(const std::string& url) {
  TRUSS_ASSIGN(std::string token, token_in("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
  if (token.empty()) token = host_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  HttpRequest request{.url = url, .patience = kLocalPatience, .direct = true};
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
                      .patience = kLocalPatience,
                      .direct = true};
  TRUSS_ASSIGN(const std::string token, fetch(request));
  request.method = "GET";
  request.headers = {"X-aws-ec2-metadata-token: " + token};
  request.url = service + "/latest/meta-data/iam/security-credentials/";
  TRUSS_ASSIGN(const std::string role, fetch(request));
  request.url += role.substr(0, role.find('\n'));
  return fetch(request).map(credentials_in_json);
}

Result<std::string> AwsCredentialChain::fetch(const HttpRequest& request) {
  TRUSS_ASSIGN(HttpAnswer answer, http_.send(request));
  if (answer.status == 200) return std::move(answer.body);
  return fail(Code::kUnauthenticated, request.url + " answers " + std::to_string(answer.status));
}

Result<std::string> AwsCredentialChain::token_in(const std::string& variable) {
  const std::string path = host_.variable(variable);
  if (path.empty()) return std::string();
  TRUSS_ASSIGN(std::string token, read_file(host_.files, path, 1 << 20));
  absl::StripAsciiWhitespace(&token);
  return token;
}

}  // namespace truss::archive
