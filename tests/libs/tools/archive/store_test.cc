#include <doctest/doctest.h>

#include <future>
#include <latch>
#include <thread>

#include "scripted_s3.h"
#include "small_archive.h"
#include "store/aws.h"
#include "store/signature.h"
#include "truss/archive/s3.h"
#include "truss/common/random.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::archive_test {
namespace {

TEST_CASE("after a power failure an object is either complete or absent") {
  testing::SimFileSystem disk;
  SeededRandom random(1);
  const std::string bytes(3000, 'x');
  disk.observe([&](const testing::SimOp&) {
    for (int i = 0; i < 20; ++i) {
      const auto after = disk.crashed(random);
      const auto store = directory_store(*after, "/new/archive");
      REQUIRE(store->read("t/1", 0, 9999).value_or(bytes) == bytes);
      REQUIRE(put_object(*store, "t/1", bytes));
    }
  });
  REQUIRE(put_object(*directory_store(disk, "/new/archive"), "t/1", bytes));
  const auto after = disk.crashed(random, testing::CrashStyle::kLoseAll);
  const auto store = directory_store(*after, "/new/archive");
  CHECK(fails(put_object(*store, "t/1", "other"), Code::kAlreadyExists));
  CHECK(store->read("t/1", 0, 9999) == bytes);
}

TEST_CASE_FIXTURE(Scripted, "credentials come from where the AWS tools find them") {
  const std::string json = R"({"AccessKeyId":"id","SecretAccessKey":"secret","Token":"token"})";
  CHECK(fails(put(), Code::kUnauthenticated, "AWS_ACCESS_KEY_ID"));
  CHECK(requests.empty());
  SUBCASE("variables") {
    variables["AWS_ACCESS_KEY_ID"] = "id";
    variables["AWS_SECRET_ACCESS_KEY"] = "secret";
    variables["AWS_SESSION_TOKEN"] = "token";
  }
  SUBCASE("a profile") {
    variables["AWS_PROFILE"] = "backup";
    CHECK(fails(open(), Code::kInvalidArgument, "no such profile"));
    file("AWS_CONFIG_FILE", "[profile backup]\naws_session_token=stale\n");
    file("AWS_SHARED_CREDENTIALS_FILE",
         "\xef\xbb\xbf[backup]\r\naws_session_token=token\r\naws_access_key_id = "
         "id\r\naws_secret_access_key=secret\r\n[default]\r\naws_access_key_id=other");
  }
  SUBCASE("a web identity") {
    file("AWS_WEB_IDENTITY_TOKEN_FILE", "jwt\n");
    responses = {{200,
                  "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</"
                  "AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token</"
                  "SessionToken></Credentials></AssumeRoleWithWebIdentityResult></R>"}};
  }
  SUBCASE("a container's role") {
    variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://agent.invalid/";
    responses = {{200, json}};
  }
  SUBCASE("a machine's role") {
    variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "http://machine.invalid";
    variables["AWS_EC2_METADATA_DISABLED"] = "";
    responses = {{200, "session"}, {200, "role"}, {200, json}};
  }
  SUBCASE("a machine's role, from a service without tokens") {
    variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "http://machine.invalid";
    variables["AWS_EC2_METADATA_DISABLED"] = "";
    variables["AWS_EC2_METADATA_V1_DISABLED"] = "true";
    responses = {{405}, {405}, {200, "role"}, {200, json}};
    CHECK(fails(put(), Code::kUnauthenticated, "405"));
    variables["AWS_EC2_METADATA_V1_DISABLED"] = "";
  }
  REQUIRE(put());
  const HttpRequest& sent = requests.back();
  CHECK(sent.url == "http://store.invalid/bucket/etcd/t/1");
  CHECK(has(headers(), "x-amz-security-token: token\n"));
  HttpRequest again = sent;
  again.headers.resize(again.headers.size() - 4);  // The signature added the last four headers.
  CHECK((signed_headers(again, {"id", "secret", "token"}, "us-east-1", time_now(clock)) ==
         sent.headers));
}

HttpResponse s3_error(long status, const std::string& code,
                      std::map<std::string, std::string> headers = {}) {
  return {status, "<Error><Code>" + code + "</Code></Error>", std::move(headers)};
}

TEST_CASE_FIXTURE(Scripted, "rejected credentials are reloaded") {
  variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://agent.invalid/";
  const HttpResponse old{200, R"({"AccessKeyId":"old","SecretAccessKey":"s"})"};
  const HttpResponse renewed{200, R"({"AccessKeyId":"new","SecretAccessKey":"s"})"};
  SUBCASE("immediately") { responses = {old, s3_error(403, "InvalidAccessKeyId"), renewed}; }
  SUBCASE("by an agent that is late") {
    responses = {old, s3_error(400, "ExpiredToken"), old, s3_error(400, "ExpiredToken"), renewed};
  }
  REQUIRE(put());
  CHECK(has(headers(), "Credential=new/"));
}

TEST_CASE_FIXTURE(Scripted, "expired credentials are not used") {
  variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://agent.invalid/";
  const std::string expiry = time_text(time_now(clock) + std::chrono::seconds(20));
  responses = {
      {200, R"({"AccessKeyId":"old","SecretAccessKey":"s","Expiration":")" + expiry + "\"}"}};
  const auto store = open().value();
  REQUIRE(store->remove("t/1"));
  clock.elapsed += std::chrono::seconds(25);
  responses = {{200, R"({"AccessKeyId":"new","SecretAccessKey":"s"})"}};
  REQUIRE(store->remove("t/1"));
  CHECK(has(headers(), "Credential=new/"));
}

TEST_CASE_FIXTURE(Scripted,
                  "a slow credential service delays no request, and its failure is reported") {
  struct Service final : Http {
    Result<HttpResponse> send(const HttpRequest&) override {
      if (++calls == 1) return HttpResponse{200, R"({"AccessKeyId":"old","SecretAccessKey":"s"})"};
      may_respond.wait();
      return response;
    }
    int calls = 0;
    std::latch may_respond{1};
    HttpResponse response{200, R"({"AccessKeyId":"new","SecretAccessKey":"s"})"};
  } service;
  variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://agent.invalid/";
  const Host host{
      files, clock, {}, [this](const std::string& name) { return variables[name]; }, ""};
  std::promise<std::string> warning;
  AwsCredentialChain chain(host, service,
                           [&](const std::string& what) { warning.set_value(what); });
  const AwsCredentials old = chain.get().value();
  clock.elapsed += std::chrono::minutes(5);
  for (int i = 0; i < 2; ++i) CHECK((chain.get() == old));
  SUBCASE("it responds") {
    service.may_respond.count_down();
    while (chain.get() == old) std::this_thread::yield();
    CHECK(chain.get()->access_key == "new");
  }
  SUBCASE("it fails") {
    service.response = {503, "the agent is restarting"};
    service.may_respond.count_down();
    CHECK(has(warning.get_future().get(), "status 503 the agent is restarting"));
    CHECK((chain.get() == old));
  }
  CHECK(service.calls == 2);
}

HttpResponse sts_error(long status, const std::string& code) {
  return {status, "<ErrorResponse><Error><Code>" + code +
                      "</Code><Message>why</Message></Error></ErrorResponse>"};
}

TEST_CASE_FIXTURE(Scripted,
                  "errors of credential services are retried within a bound, and quoted") {
  file("AWS_WEB_IDENTITY_TOKEN_FILE", "jwt");
  retries.keep_trying_for = std::chrono::minutes(1);
  SUBCASE("transient") {
    responses.assign(7, sts_error(400, "IDPCommunicationError"));
    responses.push_back({200,
                         "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</"
                         "AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></"
                         "AssumeRoleWithWebIdentityResult></R>"});
    CHECK(put());
  }
  SUBCASE("lasting") {
    responses.assign(100, {503, "busy"});
    CHECK(fails(put(), Code::kDeadlineExceeded, "status 503 busy"));
    CHECK_FALSE(responses.empty());
  }
  SUBCASE("permanent") {
    responses = {sts_error(403, "AccessDenied")};
    const auto denied = put();
    REQUIRE(fails(denied, Code::kUnauthenticated, "AccessDenied: why"));
    CHECK_FALSE(has(denied.error().message, "AWS_ACCESS_KEY_ID"));
    CHECK(requests.size() == 1);
  }
}

TEST_CASE_FIXTURE(Scripted,
                  "a listing decides whether a denied or a bare 404 response means absence") {
  use_fixed_keys();
  const HttpResponse denied = s3_error(403, "AccessDenied"), bare{404, "<html>no route</html>"};
  const HttpResponse listed{
      200, "<ListBucketResult><Contents><Key>etcd/t/1</Key></Contents></ListBucketResult>"};
  const HttpResponse unlisted{
      200, "<ListBucketResult><Contents><Key>etcd/t/1.part</Key></Contents></ListBucketResult>"};
  for (const HttpResponse& response : {denied, bare}) {
    responses = {response, unlisted};
    CHECK(fails(get(0, 1), Code::kNotFound));
  }
  for (const HttpResponse& listing : {listed, denied}) {
    responses = {denied, listing};
    CHECK(fails(get(0, 1), Code::kPermissionDenied, "AccessDenied"));
  }
  responses = {bare, listed, {206, "a"}};
  CHECK(get(0, 1) == "a");
  // A server that sends nothing else is a wrong endpoint, so --retry-for does not apply.
  retries.keep_trying_for = std::chrono::minutes(10);
  responses.assign(9, bare);
  CHECK(fails(read_catalog(*open().value()), Code::kDeadlineExceeded, "404"));
  CHECK(responses.size() == 4);
}

TEST_CASE_FIXTURE(Scripted, "a request is corrected from the server's response") {
  use_fixed_keys();
  SUBCASE("a redirect to another region") {
    variables["AWS_ENDPOINT_URL"] = "";
    responses = {s3_error(301, "PermanentRedirect", {{"x-amz-bucket-region", "eu-west-1"}})};
    REQUIRE(put());
    CHECK(requests.back().url == "https://bucket.s3.eu-west-1.amazonaws.com/etcd/t/1");
  }
  SUBCASE("a signature for the wrong region") {
    responses = {
        {400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>"}};
    REQUIRE(put());
    CHECK(has(headers(), "/garage/s3/aws4_request"));
  }
  SUBCASE("a region that is not a plain name is ignored") {
    responses = {s3_error(301, "PermanentRedirect", {{"x-amz-bucket-region", "other.invalid/"}})};
    CHECK(fails(put(), Code::kInvalidArgument, "AWS_REGION"));
  }
  SUBCASE("a wrong local clock") {
    responses = {
        s3_error(403, "RequestTimeTooSkewed", {{"date", "Tue, 17 Mar 2026 12:00:00 GMT"}})};
    REQUIRE(put());
    CHECK(has(headers(), "X-Amz-Date: 20260317T120000Z"));
  }
}

TEST_CASE_FIXTURE(Scripted,
                  "uploads carry a checksum, the encryption settings and the addressing style") {
  use_fixed_keys();
  variables["SNAPCTL_S3_SSE_KMS_KEY_ID"] = "alias/backup";
  file("AWS_CONFIG_FILE", "[default]\ns3 =\n  addressing_style = virtual\n");
  REQUIRE(put());
  CHECK(requests.back().url == "http://bucket.store.invalid/etcd/t/1");
  CHECK(has(headers(), "Content-MD5: SzpiGLs+OnMD6KFxpg/Pkg==\n"));
  CHECK(has(headers(), "x-amz-server-side-encryption: aws:kms\n"));
  CHECK(has(headers(), "x-amz-server-side-encryption-aws-kms-key-id: alias/backup\n"));
  CHECK_FALSE(get(0, 1));
  CHECK_FALSE(has(headers(), "encryption"));  // S3 rejects these headers in a read.
  variables["SNAPCTL_S3_SSE"] = "AES256";
  CHECK(fails(open(), Code::kInvalidArgument, "KMS key requires"));
  variables["SNAPCTL_S3_SSE"] = variables["SNAPCTL_S3_SSE_KMS_KEY_ID"] = "";
  file("SNAPCTL_S3_SSE_C_KEY_FILE", std::string(32, 'k'));
  CHECK_FALSE(get(0, 1));
  CHECK(has(headers(), "x-amz-server-side-encryption-customer-key-MD5: "));
}

TEST_CASE_FIXTURE(Scripted, "a range is found in every form of response") {
  use_fixed_keys();
  const HttpResponse exact{206, "cde", {{"content-range", "bytes 2-4/6"}}};
  SUBCASE("status 206") { responses = {exact}; }
  SUBCASE("status 200 with Content-Range") { responses = {{200, "cde", exact.headers}}; }
  SUBCASE("the whole object") { responses = {{200, "abcdef"}}; }
  SUBCASE("in two parts") {
    responses = {{206, "c", {{"content-range", "bytes 2-2/6"}}},
                 {206, "de", {{"content-range", "bytes 3-4/6"}}}};
  }
  SUBCASE("after an empty response, an error with status 200, and the wrong range") {
    responses = {{200},
                 s3_error(200, "InternalError"),
                 {206, "def", {{"content-range", "bytes 3-5/6"}}},
                 exact};
  }
  CHECK(get(2, 3) == "cde");
}

TEST_CASE_FIXTURE(Scripted, "a reader outlasts minutes of throttling") {
  use_fixed_keys();
  retries.keep_trying_for = std::chrono::minutes(10);
  responses.assign(40, s3_error(503, "SlowDown"));
  responses.push_back({206, "a"});
  CHECK(get(0, 1) == "a");
  responses.assign(100, s3_error(503, "SlowDown"));
  CHECK(fails(get(0, 1), Code::kDeadlineExceeded, "SlowDown"));
}

TEST_CASE_FIXTURE(Scripted, "the test of conditional writes tells servers apart") {
  use_fixed_keys();
  const auto store = open().value();
  SUBCASE("honored") {
    responses = {{412}};
    CHECK(store->test_exclusive_create("t/1", "bytes") == true);
  }
  SUBCASE("ignored") { CHECK(store->test_exclusive_create("t/1", "bytes") == false); }
  SUBCASE("rejected") {
    for (const long status : {501, 400}) {
      const auto fresh = open().value();
      responses = {{status}, {200, "", {{"etag", "1"}}}, {status}};
      CHECK(put_object(*fresh, "t/1", "bytes"));
      CHECK(fresh->test_exclusive_create("t/1", "bytes") == false);
    }
    missing = false;
    responses = {{206, "o"}, {206, "other"}};
    CHECK(fails(put(), Code::kAlreadyExists));
  }
}

TEST_CASE_FIXTURE(Scripted, "the parts of a large object are large enough for 10,000 to suffice") {
  use_fixed_keys();
  constexpr std::uint64_t kObjectBytes = std::uint64_t{60} << 30;
  const auto store = open().value();
  const auto upload = store->create("t/1").value();
  upload->expect_size(kObjectBytes);
  responses = {{200, "<R><UploadId>1</UploadId></R>"}};
  REQUIRE(upload->append(std::string(9 << 20, 'x')));
  REQUIRE(requests.size() == 2);
  CHECK(requests.back().body.size() * 10'000 >= kObjectBytes + kObjectBytes / 4);
}

TEST_CASE("a mistyped URL is not a directory") {
  testing::SimFileSystem disk;
  FakeClock clock;
  const Host host{disk, clock, {}, {}, "/"};
  for (const char* bad :
       {"s3:/b/etcd", "s3:b", "S3://b", "s3//b", " s3://b", "gs://b", "host:/backup", "~/backup"})
    CHECK(fails(open_store(host, bad), Code::kInvalidArgument, "s3://BUCKET/PREFIX"));
  for (const char* good : {"backup", "./s3:b", "/mnt/a:b", "s3/etcd"})
    CHECK(open_store(host, good));
}

TEST_CASE_FIXTURE(Scripted, "bad responses are never taken for success") {
  use_fixed_keys();
  const HttpResponse part{200, "", {{"etag", "1"}}};
  SUBCASE("a server that is always busy") {
    responses.assign(9, {503});
    CHECK(fails(put(), Code::kDeadlineExceeded, "503"));
    CHECK(responses.size() == 4);
  }
  SUBCASE("a full store") {
    responses = {s3_error(403, "QuotaExceeded")};
    CHECK(fails(put(), Code::kResourceExhausted));
  }
  SUBCASE("an upload that is acknowledged but not stored") {
    responses = {{200}};
    CHECK(fails(put(), Code::kDeadlineExceeded, "did not store"));
  }
  SUBCASE("a multipart upload that ends with an error or with nothing, under status 200") {
    for (const HttpResponse& last : {s3_error(200, "InternalError"), HttpResponse{200, "  "}}) {
      responses = {{200, "<R><UploadId>1</UploadId></R>"}, part, part};
      responses.resize(8, last);
      CHECK(fails(put_object(*open().value(), "t/1", std::string(9 << 20, 'x')),
                  Code::kDeadlineExceeded));
      CHECK(requests.back().method == "DELETE");
    }
  }
  SUBCASE("an incomplete listing is not an empty archive") {
    for (const char* body :
         {"", "<html/>", "<ListBucketResult><Contents>",
          "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"}) {
      responses.assign(5, {200, body});
      const auto catalog = read_catalog(*open().value());
      CHECK((!catalog && has(catalog.error().message, "listing")));
    }
  }
  for (const char* bad : {"s3://", "gs://bucket", "s3://host:9000/bucket"})
    CHECK(fails(open(bad), Code::kInvalidArgument));
}

}  // namespace
}  // namespace truss::archive_test
