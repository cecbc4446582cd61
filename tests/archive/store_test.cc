#include <doctest/doctest.h>

#include <deque>
#include <vector>

#include "small_archive.h"
#include "truss/archive/s3.h"
#include "truss/common/random.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::archive_test {
namespace {

TEST_CASE("after a power failure an object is there whole or not at all") {
  testing::SimFileSystem disk;
  SeededRandom random(1);
  const std::string bytes(3000, 'x');
  disk.observe([&](const testing::SimOp&) {
    for (int i = 0; i < 20; ++i) {
      const auto after = disk.crashed(random);
      const auto store = folder_store(*after, "/new/archive");
      REQUIRE(store->read("t/1", 0, 9999).value_or(bytes) == bytes);
      REQUIRE(put_object(*store, "t/1", bytes));
    }
  });
  REQUIRE(put_object(*folder_store(disk, "/new/archive"), "t/1", bytes));
  const auto after = disk.crashed(random, testing::CrashStyle::kLoseAll);
  const auto store = folder_store(*after, "/new/archive");
  CHECK(fails(put_object(*store, "t/1", "other"), Code::kAlreadyExists));
  CHECK(store->read("t/1", 0, 9999) == bytes);
}

/// S3 without a socket: requests are noted, and answered from a script.
struct Scripted {
  struct Transport final : Http {
    explicit Transport(Scripted& owner) : script(owner) {}
    Result<HttpAnswer> send(const HttpRequest& request) override {
      script.requests.push_back(request);
      if (script.answers.empty()) return HttpAnswer{200};
      HttpAnswer answer = script.answers.front();
      script.answers.pop_front();
      return answer;
    }
    Scripted& script;
  };

  Result<std::unique_ptr<Store>> open(const std::string& address = "s3://bucket/etcd") {
    const Host host{files, clock, [](Duration) {},
                    [this](const std::string& name) { return variables[name]; }, ""};
    return s3_store(host, std::make_unique<Transport>(*this), address);
  }
  Result<> put() { return put_object(*open().value(), "t/1", "bytes"); }
  void file(const std::string& variable, const std::string& text) {
    overwrite(variables[variable] = folder / variable, text);
  }

  test_support::TempDir folder;
  PosixFileSystem files;
  SystemClock clock;
  std::map<std::string, std::string> variables = {{"HOME", folder.path()},
                                                  {"AWS_ENDPOINT_URL", "http://store.invalid/"},
                                                  {"AWS_EC2_METADATA_DISABLED", "true"}};
  std::deque<HttpAnswer> answers;
  std::vector<HttpRequest> requests;
};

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
    file("AWS_CONFIG_FILE", "[profile backup]\naws_session_token=token\n");
    file("AWS_SHARED_CREDENTIALS_FILE",
         "\xef\xbb\xbf[backup]\r\naws_access_key_id = "
         "id\r\naws_secret_access_key=secret\r\n[default]\r\naws_access_key_id=other");
  }
  SUBCASE("a web identity") {
    file("AWS_WEB_IDENTITY_TOKEN_FILE", "jwt\n");
    answers = {{200,
                "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</"
                "AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token</"
                "SessionToken></Credentials></AssumeRoleWithWebIdentityResult></R>"}};
  }
  SUBCASE("a container's role") {
    variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://agent.invalid/";
    answers = {{200, json}};
  }
  SUBCASE("a machine's role") {
    variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "http://machine.invalid";
    variables["AWS_EC2_METADATA_DISABLED"] = "";
    answers = {{200, "session"}, {200, "role"}, {200, json}};
  }
  REQUIRE(put());
  const HttpRequest& sent = requests.back();
  CHECK(sent.url == "http://store.invalid/bucket/etcd/t/1");
  CHECK(sent.access_key + " " + sent.secret_key == "id secret");
  CHECK(sent.headers.back() == "x-amz-security-token: token");
}

TEST_CASE_FIXTURE(Scripted, "odd answers of a bucket") {
  variables["AWS_ACCESS_KEY_ID"] = variables["AWS_SECRET_ACCESS_KEY"] = "x";
  SUBCASE("no conditional writes") {
    answers = {{501}, {404}, {200}, {501}, {206, "o"}, {206, "other"}};
    CHECK(put());
    CHECK(fails(put(), Code::kAlreadyExists));
  }
  SUBCASE("always busy") {
    answers.assign(9, {503});
    CHECK(fails(put(), Code::kDeadlineExceeded, "503"));
    CHECK(requests.size() == 5);
  }
  SUBCASE("an error behind status 200") {
    answers = {{200, "<R><UploadId>1</UploadId></R>"}, {200}, {200}};
    answers.resize(8, {200, "<Error><Code>InternalError</Code></Error>"});
    CHECK(fails(put_object(*open().value(), "t/1", std::string(9 << 20, 'x')),
                Code::kDeadlineExceeded));
    CHECK(requests.back().method == "DELETE");
  }
  SUBCASE("a listing that isn't whole is no empty archive") {
    for (const char* body :
         {"<html/>", "<ListBucketResult><Contents>",
          "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"}) {
      answers = {{200, body}};
      CHECK(fails(read_catalog(*open().value()), Code::kInternal, "no listing"));
    }
  }
  for (const char* bad : {"s3://", "gs://bucket", "s3://host:9000/bucket"})
    CHECK(fails(open(bad), Code::kInvalidArgument));
}

}  // namespace
}  // namespace truss::archive_test
