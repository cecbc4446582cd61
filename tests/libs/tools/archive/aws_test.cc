// The settings of the AWS CLI select the same server and identity here, or are rejected.
#include <doctest/doctest.h>

#include "scripted_s3.h"

namespace truss::archive_test {
namespace {

struct AwsCase {
  std::string config;
  const char* expected;  ///< A part of the requests, or of the error.
  const char* variable = "";
  const char* value = "";
  const char* credentials = "";
};

/// Deletes an object. Returns the error, or else the URLs and the last request's headers.
std::string aws_outcome(Scripted& s3, const AwsCase& given) {
  s3.variables.erase("AWS_ENDPOINT_URL");
  s3.file("AWS_CONFIG_FILE", given.config);
  s3.file("AWS_SHARED_CREDENTIALS_FILE", given.credentials);
  s3.variables[given.variable] = given.value;
  const auto done = s3.open().and_then([](const auto& store) { return store->remove("k"); });
  std::string out = done ? s3.headers() : done.error().message;
  for (const HttpRequest& request : s3.requests) out += " >" + request.url;
  return out + s3.last_post;
}

TEST_CASE("AWS settings select the server") {
  const std::string top = "[default]\n", a = "endpoint_url = http://a\n",
                    b = " endpoint_url = http://b\n";
  const std::string services = top + a + "services = x\n[services x]\n";
  const AwsCase cases[] = {
      {services + "s3 =\n" + b, ">http://b/"},
      {services + "s3 =\n" + b, ">http://c/", "AWS_ENDPOINT_URL", "http://c"},
      {services + "sts =\n" + b, ">http://a/"},
      {services + "s3 =\n" + a, "indented"},
      {services, "missing or empty"},
      {top + a + "dynamodb =\n" + b, ">http://a/"},
      {top + "s3 =\n" + b, ">http://b/"},
      {top + a + "s3 =\n" + b, "remove one"},
      {top + "ignore_configured_endpoint_urls = True", ">https://bucket.s3.us-east-1.",
       "AWS_ENDPOINT_URL_S3", "http://c"},
      {top + "use_dualstack_endpoint = true", ".s3-fips.dualstack.us-east-1.amazonaws.com/",
       "AWS_USE_FIPS_ENDPOINT", "true"},
      {top + "s3 =\n use_accelerate_endpoint = true", ".s3-accelerate.amazonaws.com/"},
      {top + "use_fips_endpoint = true # required", "expected true or false"},
      {top + "region = eusc-de-east-1", ".s3.eusc-de-east-1.amazonaws.eu/"},
      {top + "region = host.invalid/", "unsupported AWS region"},
      {top + "endpoint_url = http://a # ours", "invalid S3 endpoint"},
      {top + a + "[profile  \"x y\"] ; note\n" + b, ">http://b/", "AWS_DEFAULT_PROFILE", "x y"},
      {"\ufeff[profile default]\r\nEndpoint_URL: http://a\r\n", ">http://a/"},
      {"# old\r[default]\rendpoint_url = http://a\r", "AWS_CONFIG_FILE: line 1 is not plain UTF-8"},
      {top + "endpoint_url\u00a0= http://a", "line 2 contains a no-break space"},
      {top + "\ufeff" + a, "line 2 contains a no-break space or a byte-order mark"},
      {top + "# ä\u00a0ö\n" + a, ">http://a/"},
      {"[DEFAULT]\n" + a + top, ">http://a/"},
      {a, "line 1"},
      {top + "[profile x\n" + a, "line 2"},
      {"", "correct the path", "AWS_CONFIG_FILE", "~/missing"},
      {top + a, ">http://a/", "AWS_CONFIG_FILE", "~/AWS_CONFIG_FILE"}};
  for (const AwsCase& given : cases) {
    Scripted s3;
    s3.use_fixed_keys();
    const std::string outcome = aws_outcome(s3, given);
    CHECK_MESSAGE(has(outcome, given.expected), given.config, outcome);
  }
}

TEST_CASE("AWS settings select the identity") {
  const char* const keys = "[default]\naws_access_key_id=id\naws_secret_access_key=s\n";
  const std::string top = "[default]\n", own = keys;
  const AwsCase cases[] = {
      {top + "role_arn = r", "role_arn is not", "AWS_WEB_IDENTITY_TOKEN_FILE", "token"},
      {top + "sso_role_name = r", "sso_role_name is not", "", "", keys},
      {top + "credential_process = p", "Credential=id/", "", "", keys},
      {own + "credential_process = p", "credential_process is not"},
      {own + "login_session = s", "login_session is not"},
      {own + "aws_security_token = t", "x-amz-security-token: t\n"},
      {own, "lacks aws_secret_access_key", "", "", "[default]\naws_access_key_id=other"},
      {"", "correct the path", "AWS_SHARED_CREDENTIALS_FILE", "~/missing"},
      {"", "AWS_CREDENTIAL_FILE is not", "AWS_CREDENTIAL_FILE", "keys"},
      {top + "web_identity_token_file = /dev/null", "token file is empty"},
      {top + "ec2_metadata_service_endpoint = http://m.invalid", ">http://m.invalid/latest/",
       "AWS_EC2_METADATA_DISABLED"}};
  for (const AwsCase& given : cases) {
    Scripted s3;
    const std::string outcome = aws_outcome(s3, given);
    CHECK_MESSAGE(has(outcome, given.expected), given.config, outcome);
  }
}

TEST_CASE_FIXTURE(Scripted, "an AWS profile configures a web identity") {
  file("token", "jwt\n");
  const AwsCase given{
      "[default]\nuse_fips_endpoint=true\nrole_arn=r\nrole_session_name=n\nweb_identity_token_"
      "file=" +
          variables["token"],
      ">https://sts-fips.us-east-1.amazonaws.com/"};
  CHECK(has(aws_outcome(*this, given), given.expected));
  CHECK(last_post.ends_with("RoleSessionName=n&RoleArn=r&WebIdentityToken=jwt"));
}

TEST_CASE("no AWS file in UTF-16 is misread or ignored") {
  std::string wide;
  for (const char c : std::string("[Credentials]\naws_access_key_id=id\n")) wide += {c, '\0'};
  for (const std::string variable : {"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE",
                                     "AWS_WEB_IDENTITY_TOKEN_FILE", "BOTO_CONFIG"}) {
    for (const std::string& bytes : {wide, "\xff\xfe" + wide}) {
      Scripted s3;
      s3.file(variable, bytes);
      const auto done = s3.open().and_then([](const auto& store) { return store->remove("k"); });
      REQUIRE_FALSE(done);
      CHECK_MESSAGE(has(done.error().message, variable + ": line 1 is not plain UTF-8"),
                    done.error().message);
      CHECK(s3.requests.empty());
    }
  }
}

TEST_CASE_FIXTURE(Scripted, "an emptied AWS credentials file does not change the identity") {
  const std::string keys = "[default]\naws_secret_access_key=s\naws_access_key_id=";
  file("AWS_CONFIG_FILE", keys + "other");
  const auto store = open().value();
  for (const auto& [text, id] : {std::pair(keys + "a", "=a/"), {"", "=a/"}, {keys + "b", "=b/"}}) {
    file("AWS_SHARED_CREDENTIALS_FILE", text);
    clock.elapsed += std::chrono::minutes(5);
    REQUIRE(store->remove("k"));
    CHECK(has(headers(), id));
  }
}

}  // namespace
}  // namespace truss::archive_test
