#include <utility>

#include "grpc/grpc_server_session.h"

/// Draining sends the client of a connection to another server; see DrainPolicy. If the server has
/// already sent its SETTINGS frame (`has_spoken_`), it sends a GOAWAY, and open calls have until
/// `grace_ends_`. A new connection gets no SETTINGS frame, so that gRPC clients do not use it. It
/// is closed (`given_up_`) unless a request arrives by `silent_until_`.
namespace truss::net {
namespace {

/// An HTTP/2 client sends its first request right after its preface, without waiting for a round
/// trip. A gRPC client that tries addresses in order loses this much time on a draining server.
constexpr Duration kFirstRequestWait = std::chrono::milliseconds(150);

}  // namespace

void GrpcServerSession::set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) {
  drain_policy_ = std::move(drain_policy);
  grace_ends_.reset();
  if (drain_policy_ == nullptr) return silent_until_.reset();
  if (!has_spoken_) {
    silent_until_ = clock_.now() + kFirstRequestWait;
    return;
  }
  begin_shutdown();
  grace_ends_ = clock_.now() + drain_policy_->grace;
  interrupt_calls(*drain_policy_, false);
}

void GrpcServerSession::check_drain(MonoTime now) {
  if (silent_until_ && now >= *silent_until_) given_up_ = true;
  if (!grace_ends_ || now < *grace_ends_) return;
  grace_ends_.reset();
  interrupt_calls(*drain_policy_, true);
}

/// Accepts no further calls, and ends the calls that `open_ended` covers without a grace period.
void GrpcServerSession::finish_shutdown(const DrainPolicy& open_ended) {
  http2_.goaway(Http2Code::kNoError, {});
  interrupt_calls(open_ended, true);
}

/// Ends the calls that the policy covers. During the grace period, it ends only streaming calls,
/// which would never finish. A call with `web` set is a plain HTTP request.
void GrpcServerSession::interrupt_calls(const DrainPolicy& drain_policy, bool grace_is_over) {
  const Error why{Code::kUnavailable, drain_policy.interruption};
  http2_.for_each_stream([&](Http2Stream& stream) {
    CallState& call = call_of(stream);
    if (call.web != nullptr) {
      if (call.web->target().is_interrupted_by(drain_policy, grace_is_over) &&
          !call.web->interrupt(why)) {
        http2_.reset(call, Http2Code::kCancel);
      }
      return;
    }
    if (call.method == nullptr || call.answered || !drain_policy.covers(call.path())) return;
    if (!grace_is_over && !call.method->stream) return;
    call.cancelled.store(true, std::memory_order_relaxed);
    fail_call(call, why);
  });
}

/// A client that has been told to go away retries a refused stream on another connection. A client
/// that did not wait for the server's SETTINGS would come straight back, so it gets the reason.
void GrpcServerSession::reject_drained_call(CallState& call) {
  if (grace_ends_) {
    call.answered = true;
    return http2_.reset(call, Http2Code::kRefusedStream);
  }
  refuse(call, {Code::kUnavailable, drain_policy_->refusal});
  begin_shutdown();
}

}  // namespace truss::net
