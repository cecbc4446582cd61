#include "member_probes.h"

#include <utility>

#include "truss/client/error_kind.h"
#include "truss/proto/health.pb.h"

namespace truss::proxy {
namespace {

constexpr std::string_view kProbePath = "/grpc.health.v1.Health/Check";
constexpr int kHeartbeatsPerTimeout = 4;

/// Whether the response to a probe asks clients to use another member.
bool says_not_serving(const SharedBytes& answer) {
  grpc::health::v1::HealthCheckResponse response;
  return response.ParseFromString(std::string(answer.view())) &&
         response.status() == grpc::health::v1::HealthCheckResponse::NOT_SERVING;
}

/// Whether the member responded to a probe. An error from the member is a response too.
bool responded(const Result<SharedBytes>& response) {
  return response || (!client::is_transport_error(response.error()) &&
                      response.error().code != Code::kDeadlineExceeded);
}

}  // namespace

void release_later(net::IoThread& thread, std::shared_ptr<void> owner) {
  // The thread destroys tasks in batches, so the task itself must drop the reference.
  thread.post([owner = std::move(owner)]() mutable { owner.reset(); });
}

MemberSearch::MemberSearch(std::vector<Candidate> candidates, Timing timing, net::IoThread& thread,
                           Clock& clock, Logger& logger)
    : candidates_(std::move(candidates)),
      timing_(timing),
      thread_(thread),
      clock_(clock),
      logger_(logger) {}

/// Probes the candidates in order until one serves. The next probe begins when the previous one
/// fails or has had its head start. A candidate that responds NOT_SERVING is the last resort.
/// `found_` is null once the search has ended.
void MemberSearch::start(Found found) {
  found_ = std::move(found);
  probe_next();
}

void MemberSearch::cancel() {
  found_ = nullptr;
  thread_.cancel(timer_);
  release_later(thread_, shared_from_this());
}

void MemberSearch::probe_next() {
  thread_.cancel(timer_);
  if (!found_ || started_ == candidates_.size()) return;
  const std::size_t index = started_++;
  timer_ = thread_.post_at(clock_.now() + timing_.head_start, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->probe_next();
  });
  candidates_[index].link->unary(
      kProbePath, SharedBytes(),
      [weak = weak_from_this(), index](const Result<SharedBytes>& response) {
        const auto self = weak.lock();
        if (self != nullptr && self->found_) self->probed(self->candidates_[index], response);
      },
      {{}, timing_.timeout});
}

void MemberSearch::probed(const Candidate& candidate, const Result<SharedBytes>& response) {
  if (!responded(response)) {
    logger_.warn("the proxy cannot reach a member",
                 {{"endpoint", std::string_view(candidate.endpoint.address)},
                  {"error", std::string_view(response.error().message)}});
  } else if (response && says_not_serving(*response)) {
    not_serving_ = candidate;
  } else {
    return finish(candidate);
  }
  if (++finished_ < candidates_.size()) {
    probe_again(candidate);
    return probe_next();
  }
  if (not_serving_) return finish(*not_serving_);
  finish(Unexpected(response.error()));
}

/// Keeps probing a candidate that has failed, because it may restart while the search waits for
/// another one that does not respond.
void MemberSearch::probe_again(const Candidate& candidate) {
  constexpr Duration kPause = std::chrono::milliseconds(250);
  const auto on_response = [weak = weak_from_this(),
                            &candidate](const Result<SharedBytes>& response) {
    const auto self = weak.lock();
    if (self == nullptr || !self->found_) return;
    const bool serves = response ? !says_not_serving(*response) : responded(response);
    serves ? self->finish(candidate) : self->probe_again(candidate);
  };
  thread_.post_at(clock_.now() + kPause, [weak = weak_from_this(), &candidate, on_response] {
    const auto self = weak.lock();
    if (self == nullptr || !self->found_) return;
    candidate.link->unary(kProbePath, SharedBytes(), on_response, {{}, self->timing_.timeout});
  });
}

void MemberSearch::finish(Result<Candidate> result) {
  const Found found = found_;
  cancel();
  found(std::move(result));
}

Heartbeat::Heartbeat(Link link, Duration timeout, net::IoThread& thread, Clock& clock,
                     std::function<void()> on_silence)
    : link_(std::move(link)),
      timeout_(timeout),
      thread_(thread),
      clock_(clock),
      on_silence_(std::move(on_silence)) {}

/// Sends one probe, and schedules the next one when it ends. A probe that fails does not count as
/// silence: the calls on a broken connection fail too, and report the failure.
void Heartbeat::start() {
  schedule(timeout_, &Heartbeat::overdue);
  link_->unary(kProbePath, SharedBytes(), [weak = weak_from_this()](const Result<SharedBytes>&) {
    const auto self = weak.lock();
    if (self == nullptr || self->stopped_) return;
    self->silent_ = false;
    self->schedule(self->timeout_ / kHeartbeatsPerTimeout, &Heartbeat::start);
  });
}

void Heartbeat::stop() {
  stopped_ = true;
  thread_.cancel(timer_);
  release_later(thread_, shared_from_this());
}

void Heartbeat::overdue() {
  silent_ = true;
  schedule(timeout_, &Heartbeat::overdue);
  on_silence_();
}

void Heartbeat::schedule(Duration delay, void (Heartbeat::*step)()) {
  thread_.cancel(timer_);
  timer_ = thread_.post_at(clock_.now() + delay, [weak = weak_from_this(), step] {
    const auto self = weak.lock();
    if (self != nullptr && !self->stopped_) (self.get()->*step)();
  });
}

}  // namespace truss::proxy
