#include "grpc/grpc_server_session.h"

#include <algorithm>

/// Life of a connection: calls begin and end, time passes. What comes in is read in
/// grpc_server_request.cc, what goes out is written in grpc_server_reply.cc.
namespace truss::net {
namespace {

constexpr std::uint64_t kKeepaliveOpaque = 0;

}  // namespace

GrpcServerSession::GrpcServerSession(const ServiceTable& table, const ServerOptions& options,
                                     Clock& clock, std::shared_ptr<Mailbox> mailbox,
                                     RemoteEnd remote, SessionOwner& owner, WebRequests web)
    : table_(table),
      options_(options),
      clock_(clock),
      mailbox_(std::move(mailbox)),
      remote_(std::make_shared<const RemoteEnd>(std::move(remote))),
      owner_(owner),
      http2_({.server = true,
              .max_concurrent_streams = options.max_concurrent_streams,
              .stream_window_bytes = options.stream_window_bytes,
              .connection_window_bytes = options.connection_window_bytes,
              .max_header_list_bytes = static_cast<std::uint32_t>(options.max_header_list_bytes)},
             *this),
      web_(web),
      ping_policy_(options),
      now_(clock.now()),
      handshake_deadline_(now_ + options.handshake_timeout) {}

Result<void> GrpcServerSession::receive(ByteView bytes) {
  now_ = clock_.now();
  ping_sent_.reset();
  TRUSS_TRY(http2_.receive(bytes));
  if (!account_.hold(header_share_, http2_.buffered_header_bytes())) {
    http2_.goaway(Http2Code::kEnhanceYourCalm, "no_memory_for_header");
  }
  return {};
}

void GrpcServerSession::pull(std::string& out, std::size_t limit_bytes) {
  if (silent_until_ || given_up_) return;
  has_spoken_ = true;
  http2_.pull(out, limit_bytes);
}

Http2Stream* GrpcServerSession::on_request() {
  if (given_up_) return nullptr;
  silent_until_.reset();
  has_spoken_ = true;
  auto call = std::make_shared<CallState>(
      mailbox_, remote_, *this, options_.max_receive_message_bytes, options_.stream_high_water);
  call->self = call;
  call->opens_connection = !std::exchange(has_had_request_, true);
  return call.get();
}

void GrpcServerSession::apply(CallState& call, Command& command) {
  if (call.answered) return;
  switch (command.kind) {
    case CommandKind::kFinish:
      answer(call, command);
      break;
    case CommandKind::kSend:
      send(call, command.extra == nullptr ? MessageSeries(std::move(command.bytes))
                                          : *std::move(command.extra->messages));
      break;
    case CommandKind::kResume:
      resume_receiving(call);
      break;
    default:
      break;
  }
  owner_.session_changed();
}

void GrpcServerSession::on_closed(Http2Stream& stream, Http2Code code) {
  CallState& call = call_of(stream);
  if (!call.headers_sent && !call.local_ended() && !reset_policy_.accept_reset(now_)) {
    http2_.goaway(Http2Code::kNoError, "too_many_resets");  // The running calls may finish.
  }
  const std::optional<Error> why = std::move(call.end_reason);
  const bool lost_answer = code != Http2Code::kNoError && why && why->code == Code::kOk;
  forget(call, why && !lost_answer ? *why : Error{Code::kCanceled, "context canceled"});
}

void GrpcServerSession::forget(CallState& call, const Error& why) {
  const std::shared_ptr<CallState> keep = std::move(call.self);
  call.web.reset();
  call.session = nullptr;
  call.cancelled.store(true, std::memory_order_relaxed);
  drop_messages(call);
  account_.release(call.request_share);
  drop_deadline(call);
  call.out().clear();
  weigh(call);
  if (call.handler != nullptr) stream_memory_.shrink_to(--open_streams_ * kOpenStreamBytes);
  request_memory_ -= std::exchange(call.request_memory, 0);
  call_memory_.shrink_to(call_bytes());
  if (auto cancel = std::exchange(call.on_cancel, nullptr); cancel && !call.finished) cancel();
  if (const auto handler = std::move(call.handler)) handler->on_done(why);
}

void GrpcServerSession::drop_deadline(const CallState& call) {
  if (call.refusal) {
    deadlines_.erase(DeadlineKey(call.refusal->waits_until, call.stream_id()));
  } else if (call.deadline) {
    deadlines_.erase(DeadlineKey(*call.deadline, call.stream_id()));
  }
}

void GrpcServerSession::on_ping(bool ack, std::uint64_t opaque) {
  if (ack) {
    if (draining_ && opaque == kShutdownOpaque) http2_.goaway(Http2Code::kNoError, {});
    return;
  }
  if (options_.any_pings_by_https && remote_->secure && web_ != WebRequests::kNone) return;
  if (!ping_policy_.accept_ping(now_, http2_.stream_count() > 0)) {
    http2_.goaway(Http2Code::kEnhanceYourCalm, "too_many_pings");
  }
}

std::optional<MonoTime> GrpcServerSession::next_time() const {
  std::optional<MonoTime> next = handshake_deadline_;
  const auto consider = [&](MonoTime when) { next = next ? std::min(*next, when) : when; };
  if (!deadlines_.empty()) consider(deadlines_.begin()->first.first);
  if (silent_until_ && !given_up_) consider(*silent_until_);
  if (grace_ends_) consider(*grace_ends_);
  if (ping_sent_) {
    consider(*ping_sent_ + options_.keepalive_timeout);
  } else if (options_.keepalive_interval > Duration::zero()) {
    consider(now_ + options_.keepalive_interval);
  }
  return next;
}

void GrpcServerSession::on_time(MonoTime now) {
  if (handshake_deadline_ && now >= *handshake_deadline_) {
    handshake_deadline_.reset();
    http2_.goaway(Http2Code::kProtocolError, "handshake timeout");
  }
  expire_deadlines(now);
  check_keepalive(now);
  check_drain(now);
}

void GrpcServerSession::expire_deadlines(MonoTime now) {
  while (!deadlines_.empty() && deadlines_.begin()->first.first <= now) {
    CallState& call = *deadlines_.begin()->second;
    deadlines_.erase(deadlines_.begin());
    expire(call);
  }
}

void GrpcServerSession::expire(CallState& call) {
  if (call.refusal) return send_refusal(call);
  call.cancelled.store(true, std::memory_order_relaxed);
  const Error why = deadline_error();
  // A status would wait for flow control behind the bytes before it.
  if (!call.out().empty()) http2_.reset(call, Http2Code::kCancel);
  fail_call(call, why);
  call.end_reason = why;
}

void GrpcServerSession::check_keepalive(MonoTime now) {
  if (ping_sent_) {
    if (now >= *ping_sent_ + options_.keepalive_timeout) {
      http2_.goaway(Http2Code::kInternalError, "keepalive timeout");
    }
  } else if (options_.keepalive_interval > Duration::zero() &&
             now >= now_ + options_.keepalive_interval) {
    ping_sent_ = now;
    http2_.ping(kKeepaliveOpaque);
  }
}

void GrpcServerSession::begin_shutdown() {
  if (std::exchange(draining_, true)) return;
  http2_.announce_shutdown();
  http2_.ping(kShutdownOpaque);
}

void GrpcServerSession::lost(const Error& why) {
  account_.release(header_share_);
  http2_.abandon_streams([&](Http2Stream& stream) { forget(call_of(stream), why); });
}

}  // namespace truss::net
