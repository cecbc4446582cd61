#include "store/s3_bucket.h"

#include <pugixml.hpp>

#include "format/crypto.h"
#include "truss/tool/json_writer.h"

namespace truss::archive {
namespace {

constexpr int kS3Tries = 5;
constexpr auto kFirstS3Pause = std::chrono::milliseconds(100);

std::string bucket_url(const AwsSettings& settings, const std::string& bucket) {
  if (const std::string own = settings.endpoint("S3"); !own.empty()) return own + "/" + bucket;
  // Amazon's certificate doesn't cover a host name with more dots.
  if (bucket.find('.') != std::string::npos)
    return "https://s3." + settings.amazon_domain() + "/" + bucket;
  return "https://" + bucket + ".s3." + settings.amazon_domain();
}

Code code_of_refusal(long status, const std::string& word) {
  if (word == "NoSuchBucket") return Code::kInvalidArgument;
  if (status == 401 || status == 403) return Code::kPermissionDenied;
  if (status == 404) return Code::kNotFound;
  if (status == 412) return Code::kAlreadyExists;
  if (status == 416) return Code::kOutOfRange;
  if (status == 501) return Code::kUnimplemented;
  const bool passes = status == 200 || status == 408 || status == 409 || status == 429 ||
                      status >= 500 || word == "RequestTimeout" || word == "IncompleteBody";
  return passes ? Code::kDeadlineExceeded : Code::kInvalidArgument;
}

}  // namespace

S3Bucket::S3Bucket(Host host, std::unique_ptr<Http> http, const AwsSettings& settings,
                   std::string name)
    : host_(std::move(host)),
      http_(std::move(http)),
      credentials_(host_, *http_),
      name_(std::move(name)),
      url_(bucket_url(settings, name_)),
      region_(settings.region()),
      ca_file_(settings.ca_file()) {}

Result<HttpAnswer> S3Bucket::send(const std::string& key, const std::string& query,
                                  HttpRequest request) {
  request.url = url_ + "/" + uri_encoded(key, "/") + (query.empty() ? "" : "?" + query);
  request.ca_file = ca_file_;
  TRUSS_TRY(sign(request));
  Duration pause = kFirstS3Pause;
  for (int tries = 1;; ++tries, pause *= 2) {
    auto answer = send_once(request);
    if (answer) return answer;
    if (tries == kS3Tries || answer.error().code != Code::kDeadlineExceeded) {
      return fail(request.method + " s3://" + name_ + "/" + key, answer.error());
    }
    host_.wait(pause);
  }
}

Result<HttpAnswer> S3Bucket::send_if_absent(const std::string& key, const std::string& query,
                                            const HttpRequest& request) {
  HttpRequest guarded = request;
  guarded.headers.emplace_back("If-None-Match: *");
  auto answer = send(key, query, std::move(guarded));
  if (answer || answer.error().code != Code::kUnimplemented) return answer;
  // A server without conditional writes: looking first is the most that can be done.
  auto there = send(key, "", {.headers = {"Range: bytes=0-0"}});
  if (there) return fail(Code::kAlreadyExists, "s3://" + name_ + "/" + key + " is there already");
  if (there.error().code != Code::kNotFound) return there;
  return send(key, query, request);
}

Result<> S3Bucket::sign(HttpRequest& request) {
  TRUSS_ASSIGN(const AwsCredentials credentials, credentials_.get());
  request.region = region_;
  request.access_key = credentials.access_key;
  request.secret_key = credentials.secret_key;
  request.headers.emplace_back("Content-Type: application/octet-stream");
  request.headers.push_back("x-amz-content-sha256: " + to_hex(sha256({request.body})));
  if (!credentials.token.empty())
    request.headers.push_back("x-amz-security-token: " + credentials.token);
  return {};
}

Result<HttpAnswer> S3Bucket::send_once(const HttpRequest& request) {
  TRUSS_ASSIGN(HttpAnswer answer, http_->send(request));
  const bool fine = answer.status / 100 == 2;
  if (fine && request.method != "POST") return answer;
  pugi::xml_document document;
  document.load_buffer(answer.body.data(), answer.body.size());
  const pugi::xml_node error = document.child("Error");
  if (fine && error.empty()) return answer;  // the joining of parts may fail after its status 200
  const std::string word = error.child_value("Code");
  const std::string said = word.empty() ? "" : " " + word + ": " + error.child_value("Message");
  return fail(code_of_refusal(answer.status, word),
              "status " + std::to_string(answer.status) + tool::printable(said.substr(0, 300)) +
                  (answer.status == 301 ? " (set AWS_REGION to the bucket's)" : ""));
}

}  // namespace truss::archive
