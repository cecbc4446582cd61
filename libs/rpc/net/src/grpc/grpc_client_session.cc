#include "grpc/grpc_client_session.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <cerrno>

#include "grpc/ping_policy.h"
#include "truss/common/base64.h"
#include "truss/common/parse_number.h"
#include "truss/net/grpc_text.h"
#include "truss/net/http_text.h"

namespace truss::net {
namespace {

ClientCall& client_call_of(Http2Stream& stream) { return static_cast<ClientCall&>(stream); }

/// gRPC's table for answers without grpc-status.
Code code_of_http(int status) {
  switch (status) {
    case 400:
      return Code::kInternal;
    case 401:
      return Code::kUnauthenticated;
    case 403:
      return Code::kPermissionDenied;
    case 404:
      return Code::kUnimplemented;
    case 429:
    case 502:
    case 503:
    case 504:
      return Code::kUnavailable;
    default:
      return Code::kUnknown;
  }
}

std::string unexpected_status_text(int status) {
  return "unexpected HTTP status code received from server: " + std::to_string(status) + " (" +
         std::string(reason_of(status)) + ")";
}

/// The code and the text follow grpc-go's operateHeaders.
Error not_grpc_error(const ClientCall& call) {
  std::string text = unexpected_status_text(call.http_status);
  if (!call.foreign_content_type.empty()) {
    text +=
        "; transport: received unexpected content-type " + truss::quoted(call.foreign_content_type);
  }
  return {code_of_http(call.http_status), std::move(text)};
}

Code code_of_reset(Http2Code code) {
  switch (code) {
    case Http2Code::kRefusedStream:
      return Code::kUnavailable;
    case Http2Code::kCancel:
      return Code::kCanceled;
    case Http2Code::kEnhanceYourCalm:
      return Code::kResourceExhausted;
    default:
      return Code::kInternal;
  }
}

}  // namespace

GrpcClientSession::GrpcClientSession(ChannelOptions& options, Clock& clock, std::string authority,
                                     SessionOwner& owner)
    : options_(options),
      clock_(clock),
      authority_(std::move(authority)),
      owner_(owner),
      http2_({.server = false,
              .stream_window_bytes = options.stream_window_bytes,
              .connection_window_bytes = options.connection_window_bytes},
             *this),
      handshake_deadline_(clock.now() + std::max(options.connect_timeout, options.setup_timeout)) {}

void GrpcClientSession::start(const std::shared_ptr<ClientCall>& call, bool half_close) {
  absl::InlinedVector<HeaderField, 12> fields = {
      {":method", "POST"},
      {":scheme", options_.tls != nullptr ? "https" : "http"},
      {":path", call->path},
      {":authority", authority_},
      {"te", "trailers"},
      {"content-type", "application/grpc"},
      {"user-agent", options_.user_agent}};
  std::string timeout;
  if (call->options.timeout) {
    timeout = format_grpc_timeout(*call->options.timeout);
    fields.push_back({"grpc-timeout", timeout});
  }
  Metadata& metadata = call->options.metadata;
  for (auto& [name, value] : metadata) {
    if (name.ends_with("-bin")) value = base64_encode_unpadded(value);
    fields.push_back({name, value});
  }
  ++calls_;
  call->self = call;
  call->session = this;
  if (http2_.stream_count() == 0) note_alive();
  if (!http2_.request(*call, fields))
    return end(*call, {Code::kUnavailable, "cannot open another HTTP/2 stream on this connection"});
  if (call->options.timeout) {
    call->deadline = clock_.now() + *call->options.timeout;
    deadlines_.emplace(std::pair(*call->deadline, call->stream_id()), call.get());
  }
  if (call->options.ends_on_goaway) {
    ending_on_goaway_.push_back(call.get());
    if (const auto observer = std::dynamic_pointer_cast<ConnectionObserver>(call->handler))
      observer_ = observer;
  }
  if (half_close) http2_.end_body(*call, false);
  owner_.session_changed();
}

void GrpcClientSession::send(ClientCall& call, SharedBytes message) {
  call.out().push(std::move(message));
  http2_.resume(call);
  owner_.session_changed();
}

void GrpcClientSession::half_close(ClientCall& call) {
  http2_.end_body(call, false);
  owner_.session_changed();
}

void GrpcClientSession::cancel(ClientCall& call, Error why) {
  if (call.cancelled) return;
  call.cancelled = true;
  call.status = std::move(why);
  http2_.reset(call, Http2Code::kCancel);
  owner_.session_changed();
}

/// A paused call keeps its own window shut, not the connection's.
void GrpcClientSession::pause_receiving(ClientCall& call, bool paused) {
  call.paused = paused;
  if (paused || call.window_due == 0) return;
  http2_.consume_stream(call, std::exchange(call.window_due, 0));
  owner_.session_changed();
}

Result<void> GrpcClientSession::receive(ByteView bytes) {
  note_alive();
  report_activity();
  if (handshake_deadline_ && bytes.starts_with("HTTP/1.") && bytes.size() >= 12) {
    http1_status_ = parse_number<int>(bytes.substr(9, 3)).value_or(0);
    not_http2_ = true;
    return fail(Code::kUnavailable, "the server responded with HTTP/1");
  }
  auto taken = http2_.receive(bytes);
  not_http2_ = !taken;
  return taken;
}

void GrpcClientSession::on_header(Http2Stream& stream, std::string_view name,
                                  std::string_view value) {
  ClientCall& call = client_call_of(stream);
  if (call.cancelled) return;
  if (name == "grpc-status") {
    const int code = parse_number<int>(value).value_or(static_cast<int>(Code::kUnknown));
    call.status = Error{static_cast<Code>(code), {}};
  } else if (name == "grpc-message") {
    call.status_message = decode_grpc_message(value);
  } else if (name == ":status") {
    call.http_status = parse_number<int>(value).value_or(0);
  } else if (name != "content-type") {
    call.trailers.emplace_back(name, value);
  } else if (std::string_view subtype; !parse_grpc_content_type(value, subtype)) {
    call.foreign_content_type = value.substr(0, 100);
  }
}

void GrpcClientSession::on_headers_complete(Http2Stream& stream, bool /*trailers*/) {
  ClientCall& call = client_call_of(stream);
  if (call.status && !call.cancelled) call.status->message = call.status_message;
  if (call.cancelled || (call.http_status == 200 && call.foreign_content_type.empty())) return;
  // This is a load balancer's error page, for example. Its body holds no gRPC messages.
  cancel(call, call.status && call.status->code != Code::kOk ? *call.status : not_grpc_error(call));
}

void GrpcClientSession::on_data(Http2Stream& stream, ByteView bytes) {
  ClientCall& call = client_call_of(stream);
  if (call.paused) {
    call.window_due += bytes.size();
    http2_.consume_connection(bytes.size());
  } else {
    http2_.consume(call, bytes.size());
  }
  while (!bytes.empty() && !call.cancelled) {
    SharedBytes message;
    const Result<bool> complete = call.deframer.next(bytes, message);
    if (!complete) return cancel(call, complete.error());
    if (*complete) deliver(call, std::move(message));
  }
  const std::size_t size = GrpcDeframer::kPrefixBytes + call.deframer.message_bytes();
  if (call.done && size > options_.stream_window_bytes &&
      !std::exchange(call.window_is_wide, true)) {
    http2_.widen_window(call, size);
  }
}

void GrpcClientSession::deliver(ClientCall& call, SharedBytes message) {
  if (call.handler != nullptr) return call.handler->on_message(std::move(message));
  call.response = std::move(message);
  call.got_response = true;
}

void GrpcClientSession::on_remote_end(Http2Stream& stream) {
  ClientCall& call = client_call_of(stream);
  if (!call.status) {
    call.status = Error{Code::kInternal, "server closed the stream without sending trailers"};
  }
  // The verdict is in: what we would still send, nobody reads.
  if (!call.local_ended()) http2_.reset(call, Http2Code::kCancel);
  end(call, *call.status);
}

void GrpcClientSession::on_sent(Http2Stream& stream, std::size_t bytes) {
  ClientCall& call = client_call_of(stream);
  call.sent_data = true;
  const std::size_t left = call.queued.fetch_sub(bytes) - bytes;
  if (left >= options_.stream_low_water || !call.above_high.load()) return;
  if (call.above_high.exchange(false) && call.handler != nullptr) call.handler->on_writable();
}

void GrpcClientSession::on_closed(Http2Stream& stream, Http2Code code) {
  ClientCall& call = client_call_of(stream);
  const std::shared_ptr<ClientCall> keep = std::move(call.self);
  if (call.over.load()) return;
  if (!call.status) {
    call.status = Error{code_of_reset(code), "stream terminated by RST_STREAM with error code " +
                                                 std::to_string(static_cast<unsigned>(code))};
    if (code == Http2Code::kRefusedStream && is_unprocessed(call))
      call.status->sys_errno = ECONNREFUSED;
  }
  end(call, *call.status);
}

/// HAProxy also sends REFUSED_STREAM when it aborts a request that it has forwarded, even after the
/// shutdown notice of a reload. never_sent() therefore needs other evidence than the refusal.
bool GrpcClientSession::is_unprocessed(const ClientCall& refused) const {
  const auto number = static_cast<std::uint32_t>(refused.stream_id() / 2 + 1);
  const bool exceeded_limit = number > stream_limit() && number <= calls_before_settings_;
  return !refused.sent_data || exceeded_limit || refused.stream_id() > last_stream_id_ ||
         truss_drains_;
}

void GrpcClientSession::on_ping(bool ack, std::uint64_t opaque) {
  if (!ack && opaque == kShutdownOpaque) truss_drains_ = true;
}

void GrpcClientSession::on_settings() {
  if (handshake_deadline_) calls_before_settings_ = std::min(calls_, kAssumedStreamLimit);
  handshake_deadline_.reset();
}

void GrpcClientSession::on_goaway(std::int32_t last_stream_id, Http2Code code, ByteView debug) {
  constexpr Duration kLongestDoubledKeepalive = std::chrono::hours(24);
  draining_ = true;
  last_stream_id_ = last_stream_id;
  // gRFC A8 asks for this, so that the next connection is not closed for the same reason.
  if (code == Http2Code::kEnhanceYourCalm && debug == "too_many_pings" &&
      options_.keepalive < kLongestDoubledKeepalive) {
    options_.keepalive *= 2;
  }
  while (!ending_on_goaway_.empty()) {
    ClientCall& call = *ending_on_goaway_.back();
    cancel(call, {Code::kUnavailable, "the server is closing the connection"});
    end(call, *call.status);
  }
}

void GrpcClientSession::end(ClientCall& call, Error status) {
  if (call.over.exchange(true)) return;
  const std::shared_ptr<ClientCall> keep = call.shared_from_this();
  call.session = nullptr;
  if (call.options.ends_on_goaway) std::erase(ending_on_goaway_, &call);
  if (call.deadline) deadlines_.erase(std::pair(*call.deadline, call.stream_id()));
  if (const auto handler = std::move(call.handler)) {
    return handler->on_done(status, call.trailers);
  }
  auto done = std::move(call.done);
  if (status.code != Code::kOk) return done(Unexpected(std::move(status)));
  if (!call.got_response) return done(fail(Code::kInternal, "server sent no response message"));
  done(std::move(call.response));
}

std::optional<MonoTime> GrpcClientSession::next_time() const {
  std::optional<MonoTime> next = handshake_deadline_;
  if (keeps_alive()) {
    const MonoTime due = keepalive_due();
    next = next ? std::min(*next, due) : due;
  }
  if (deadlines_.empty()) return next;
  const MonoTime first = deadlines_.begin()->first.first;
  return next ? std::min(*next, first) : first;
}

void GrpcClientSession::on_time(MonoTime now) {
  if (handshake_deadline_ && now >= *handshake_deadline_) gave_up_ = true;
  if (keeps_alive()) check_alive(now);
  while (!deadlines_.empty() && deadlines_.begin()->first.first <= now) {
    ClientCall& call = *deadlines_.begin()->second;
    deadlines_.erase(deadlines_.begin());
    cancel(call, {Code::kDeadlineExceeded, "context deadline exceeded"});
    end(call, *call.status);
  }
}

void GrpcClientSession::note_alive() {
  if (options_.keepalive == Duration::zero()) return;
  alive_at_ = clock_.now();
  pinged_at_.reset();
}

/// Returns when to send a ping, or when to give up waiting for its response.
MonoTime GrpcClientSession::keepalive_due() const {
  if (!pinged_at_) return alive_at_ + options_.keepalive;
  const bool has_timeout = options_.keepalive_timeout > Duration::zero();
  return *pinged_at_ + (has_timeout ? options_.keepalive_timeout : options_.keepalive);
}

void GrpcClientSession::check_alive(MonoTime now) {
  if (now < keepalive_due()) return;
  gave_up_ = pinged_at_.has_value();
  if (gave_up_) return;
  pinged_at_ = now;
  http2_.ping(0);
}

std::string GrpcClientSession::reason_of(const Error& why) const {
  if (why.message.starts_with("dial ")) return why.message;  // names the address itself
  if (gave_up_) return authority_ + ": timed out waiting for a response";
  if (http1_status_ != 0) {
    return authority_ + ": " + unexpected_status_text(http1_status_) +
           "; the response was HTTP/1, but gRPC needs HTTP/2" +
           (options_.tls != nullptr ? "" : "; if the server requires TLS, use https://");
  }
  const bool reset = why.sys_errno == ECONNRESET || why.sys_errno == EPIPE;
  const bool left = why.sys_errno == 0 && why.code == Code::kCanceled;
  if (handshake_deadline_ && (not_http2_ || reset || left)) {
    return authority_ + ": the server closed the connection without sending any HTTP/2 data" +
           (options_.tls != nullptr ? "" : "; if it requires TLS, use https://");
  }
  return why.sys_errno == 0 ? "transport is closing" : authority_ + ": " + why.message;
}

void GrpcClientSession::lost(const Error& why) {
  const Error status{Code::kUnavailable, reason_of(why), why.sys_errno};
  http2_.abandon_streams([&](Http2Stream& stream) {
    ClientCall& call = client_call_of(stream);
    const std::shared_ptr<ClientCall> keep = std::move(call.self);
    Error outcome = call.cancelled ? *call.status : status;
    // An ICMP error can end an established connection with ECONNREFUSED too.
    if (call.sent_data && never_sent(outcome)) outcome.sys_errno = ECONNRESET;
    end(call, std::move(outcome));
  });
}

}  // namespace truss::net
