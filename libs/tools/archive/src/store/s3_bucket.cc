#include "store/s3_bucket.h"

#include <algorithm>

#include "format/crypto.h"
#include "store/signature.h"
#include "truss/common/base64.h"

namespace truss::archive {
namespace {

constexpr int kMinS3Attempts = 5;
/// The limit of immediate retries after correct(). They do not count as attempts.
constexpr int kMaxS3Corrections = 4;
constexpr Duration kFirstS3Pause = std::chrono::milliseconds(100);
constexpr Duration kLongestS3Pause = std::chrono::seconds(10);

HttpRequest with_checksums(HttpRequest request) {
  request.headers.emplace_back("Content-Type: application/octet-stream");
  request.headers.push_back("x-amz-content-sha256: " + to_hex(sha256({request.body})));
  // Object Lock requires a checksum. Content-MD5 is the one that every server understands.
  if (request.method == "PUT")
    request.headers.push_back("Content-MD5: " + base64_encode(md5(request.body)));
  return request;
}

}  // namespace

S3Bucket::S3Bucket(Host host, std::unique_ptr<Http> http, S3Config config, RetryPolicy retries)
    : host_(std::move(host)),
      http_(std::move(http)),
      config_(std::move(config)),
      retries_(std::move(retries)),
      credentials_(host_, *http_, retries_.warn),
      signing_{config_.region} {}

S3Result S3Bucket::send(const S3Call& call) {
  const HttpRequest request = with_checksums(call.request);
  const Duration period = std::max(retries_.keep_trying_for, call.min_retry_period);
  const MonoTime start = host_.clock.now();
  Duration backoff = kFirstS3Pause;
  for (int attempts = 0, corrections = 0;;) {
    bool corrected = false;
    auto response = attempt(call, request, corrected);
    if (response) return response;
    if (corrected && ++corrections <= kMaxS3Corrections) continue;
    S3Result failure = response;
    failure.error().message.insert(
        0, request.method + " s3://" + config_.bucket + "/" + call.key + ": ");
    // kDeadlineExceeded marks every error that is worth a retry.
    if (response.error().code != Code::kDeadlineExceeded) return failure;
    if (++attempts >= kMinS3Attempts) {
      // A server that has never responded is more likely misconfigured than overloaded.
      const bool responded = has_responded_ || credentials_.service_has_responded();
      if (!responded || host_.clock.now() - start >= period) return failure;
      if (attempts == kMinS3Attempts && retries_.warn) {
        retries_.warn("S3 bucket " + config_.bucket + ": " + response.error().message +
                      "; retrying for up to " +
                      age_text(std::chrono::ceil<Time::duration>(period)));
      }
    }
    const auto jitter = static_cast<int>(retries_.random ? retries_.random() % 50 : 0);
    if (!pause(backoff - backoff / 100 * jitter) && attempts >= kMinS3Attempts) return failure;
    backoff = std::min(2 * backoff, kLongestS3Pause);
  }
}

S3Result S3Bucket::attempt(const S3Call& call, const HttpRequest& request, bool& corrected) {
  TRUSS_ASSIGN(const AwsCredentials credentials, credentials_.get());
  const Signing signing = [&] {
    const std::lock_guard lock(mutex_);
    return signing_;
  }();
  HttpRequest sent = request;
  sent.url = config_.url(signing.region) + "/" + uri_encoded(call.key, "/") +
             (call.query.empty() ? "" : "?" + call.query);
  sent.ca = config_.ca;
  sent.headers = signed_headers(sent, credentials, signing.region,
                                time_now(host_.clock) + signing.clock_offset);
  TRUSS_ASSIGN(HttpResponse response, http_->send(sent));
  const std::optional<S3Error> error = s3_error_in(response);
  // A wrong endpoint responds with a bare 404 too.
  if (!error || !error->is_bare_not_found()) has_responded_ = true;
  if (!error) {
    if (call.check) TRUSS_TRY(call.check(response));
    return response;
  }
  Error failure = error->to_error();
  if (error->may_mean_absent() && call.is_absent && call.is_absent()) {
    failure.code = Code::kNotFound;
    return S3Result(std::unexpect, std::move(failure), error->status);
  }
  const Result<bool> correction = correct(*error, signing, credentials);
  corrected = correction.value_or(false);
  if (!correction) failure.message += "; " + correction.error().message;
  if (!correction && correction.error().code == Code::kDeadlineExceeded)
    failure.code = Code::kDeadlineExceeded;
  // The agent that renews the credentials may only be late.
  if (error->code == "ExpiredToken" && credentials_.renewable())
    failure.code = Code::kDeadlineExceeded;
  return S3Result(std::unexpect, std::move(failure), error->status);
}

/// Adopts the region or time in an error, or renews the credentials. Returns whether any changed.
Result<bool> S3Bucket::correct(const S3Error& error, const Signing& used,
                               const AwsCredentials& credentials) {
  // A redirect changes only the region. Credentials never go to a host that a response names.
  if (!error.region.empty() && error.region != used.region && error.status < 404) {
    const std::lock_guard lock(mutex_);
    signing_.region = error.region;
    return true;
  }
  if (error.code == "RequestTimeTooSkewed" && error.server_time) {
    const std::lock_guard lock(mutex_);
    signing_.clock_offset = *error.server_time - time_now(host_.clock);
    return true;
  }
  if (error.to_error().code != Code::kPermissionDenied) return false;
  return credentials_.renew(credentials);
}

bool S3Bucket::pause(Duration time) const {
  if (!retries_.stop) {
    host_.wait(time);
    return true;
  }
  for (; time > Duration(0); time -= kFirstS3Pause) {
    host_.wait(std::min(time, kFirstS3Pause));
    if (retries_.stop()) return false;
  }
  return true;
}

}  // namespace truss::archive
