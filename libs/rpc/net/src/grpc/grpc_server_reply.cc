#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <array>
#include <span>

#include "grpc/grpc_server_session.h"
#include "grpc/status_fields.h"
#include "truss/net/gzip.h"

/// What goes out on a call: headers, messages, status.
namespace truss::net {
namespace {

constexpr std::size_t kReplyOverhead = 1024;  // a call that waits to be taken weighs it
constexpr std::size_t kEntryOverhead = 128;   // the memory of each further queued message
/// A stream whose queued responses weigh this much gets no requests until half have been sent.
constexpr std::size_t kMaxUnreadBytes = 1u << 20;
/// See ServerOptions::max_queued_reply_bytes for these two.
constexpr std::size_t kLeadingReplyBytes = 64u << 10;
constexpr std::size_t kLargeReplyFactor = 8;
constexpr Duration kRequestEndWait = std::chrono::milliseconds(100);

HeaderField response_type(const CallState& call) {
  if (call.head.content_type.empty()) return {"content-type", "application/grpc", true};
  return {"content-type", call.head.content_type};
}

using FieldList = absl::InlinedVector<HeaderField, 12>;

}  // namespace

void GrpcServerSession::answer(CallState& call, Command& command) {
  const bool succeeds = command.extra == nullptr || command.extra->status.code == Code::kOk;
  if (call.method->unary && succeeds) {
    if (!reply_room(call, command.bytes.size())) return fail_call(call, no_reply_room());
    // A smaller response is part of its call's estimate. The handler must limit larger ones.
    // The call may have been a write, so only a client that does not read loses its response.
    const std::size_t size = command.bytes.size();
    if (size > kOpenCallBytes && size <= kLeadingReplyBytes &&
        unary_reply_bytes_ >= kMaxUnreadBytes && !call_memory_.grow_to(call_bytes() + size)) {
      Error error = call_memory_.rejection();
      error.message += "; the request was processed, but too many responses are unread";
      return fail_call(call, std::move(error));
    }
    if (command.bytes.size() > options_.max_send_message_bytes) {
      return fail_call(call, too_large(command.bytes.size()));
    }
    call.out().push(call.packs ? SharedBytes::copy(gzip(command.bytes.view()))
                               : std::move(command.bytes));
    call.queued.fetch_add(call.out().size_bytes());
    weigh(call);
  }
  finish(call, std::move(command.extra));
}

void GrpcServerSession::send(CallState& call, MessageSeries messages) {
  const std::size_t size = messages.size_bytes() / messages.count();
  if (size > options_.max_send_message_bytes) return fail_call(call, too_large(size));
  if (reply_room(call, messages.size_bytes())) {
    send_headers(call);
    call.packs ? push_packed(call, messages) : call.out().push(std::move(messages));
    weigh(call);
    if (call.charged_bytes >= kMaxUnreadBytes) call.unread = true;
    return http2_.resume(call);
  }
  // A status would wait behind what is queued, and that is what must go.
  call.answered = true;
  call.end_reason = no_reply_room();
  call.out().clear();
  weigh(call);
  http2_.reset(call, Http2Code::kEnhanceYourCalm);
}

/// Each by itself. What waits for the client counts as it is sent, so what was announced is put
/// right.
void GrpcServerSession::push_packed(CallState& call, const MessageSeries& messages) {
  const std::size_t before = call.out().size_bytes();
  messages.for_each([&](const SharedBytes& message) {
    call.out().push(SharedBytes::copy(gzip(message.view())));
  });
  call.queued.fetch_add(call.out().size_bytes() - before);
  call.queued.fetch_sub(GrpcOutBody::framed_bytes(messages));
}

/// Brings the connection's account up to date with what waits on `call`.
void GrpcServerSession::weigh(CallState& call) {
  const GrpcOutBody& out = call.out();
  const std::size_t now =
      out.empty() ? 0 : out.size_bytes() + kReplyOverhead + (out.entries() - 1) * kEntryOverhead;
  queued_reply_bytes_ += now - call.charged_bytes;
  const std::size_t change =
      std::min(now, kLeadingReplyBytes) - std::min(call.charged_bytes, kLeadingReplyBytes);
  leading_reply_bytes_ += change;
  if (call.method == nullptr || !call.method->stream) unary_reply_bytes_ += change;
  if (const auto& memory = table_.memory(); memory != nullptr && now != call.charged_bytes) {
    if (now < call.charged_bytes || call.charged_bytes == 0) call.moved_at = clock_.now();
    if (now < call.charged_bytes) sent_at_ = call.moved_at;
    if (now > call.charged_bytes) memory->note(now - call.charged_bytes);
  }
  call.charged_bytes = now;
}

std::vector<Backlog> GrpcServerSession::backlogs(MonoTime now) {
  std::vector<Backlog> found;
  http2_.for_each_stream([&](Http2Stream& stream) {
    CallState& call = call_of(stream);
    const bool is_stream = call.web != nullptr ? call.web->target().streams_body()
                                               : call.method != nullptr && call.method->stream;
    const bool is_unfinished =
        !call.remote_ended() && call.held.empty() &&
        is_droppable_request(call.request_share, is_stream ? call.head.list_bytes : 0);
    if (call.charged_bytes == 0 && !is_unfinished) return;
    const HttpRoute* const route = call.web != nullptr ? call.web->target().route : nullptr;
    const bool is_resumable =
        table_.memory()->is_resumable(route != nullptr ? route->path : call.path());
    const auto drop = [weak = call.weak_from_this(), is_resumable] {
      const auto state = weak.lock();
      if (state && state->session != nullptr) state->session->drop_backlog(*state, is_resumable);
    };
    // A stream has not stalled while it waits for its turn on a connection that is being read.
    const bool awaits_turn = call.charged_bytes > 0 && http2_.has_send_window(call);
    found.push_back({.address = remote_->address,
                     .bytes = call.charged_bytes + call.request_share,
                     .idle = now - std::max(call.moved_at, awaits_turn ? sent_at_ : MonoTime()),
                     .is_resumable = is_resumable,
                     .is_upload = call.charged_bytes == 0,
                     .buffer = call.out().last_buffer(),
                     .drop = drop});
  });
  return found;
}

/// A status would wait behind the backlog, so the stream is reset. etcd's clients resume a watch
/// after INTERNAL_ERROR, and report ENHANCE_YOUR_CALM as RESOURCE_EXHAUSTED.
void GrpcServerSession::drop_backlog(CallState& call, bool is_resumable) {
  call.answered = true;
  call.end_reason =
      Error{Code::kResourceExhausted, "the client has stalled, and other clients need its memory"};
  call.web.reset();
  call.out().clear();
  weigh(call);
  hold_messages(call);
  http2_.reset(call, is_resumable ? Http2Code::kInternalError : Http2Code::kEnhanceYourCalm);
  owner_.session_changed();
}

bool GrpcServerSession::reply_room(Http2Stream& stream, std::size_t bytes) const {
  const std::size_t limit = options_.max_queued_reply_bytes;
  const bool is_small = stream.out().size_bytes() + bytes <= kLeadingReplyBytes;
  return leading_reply_bytes_ <= limit &&
         (is_small || queued_reply_bytes_ / kLargeReplyFactor <= limit);
}

Error GrpcServerSession::no_reply_room() const {
  return {Code::kResourceExhausted,
          "grpc: the client is not reading its responses, and the queued responses on this "
          "connection exceed " +
              std::to_string(options_.max_queued_reply_bytes) + " bytes"};
}

Error GrpcServerSession::too_large(std::size_t message_bytes) const {
  return {Code::kResourceExhausted, "grpc: trying to send message larger than max (" +
                                        std::to_string(message_bytes) + " vs. " +
                                        std::to_string(options_.max_send_message_bytes) + ")"};
}

void GrpcServerSession::send_headers(CallState& call) {
  if (std::exchange(call.headers_sent, true)) return;
  const std::array<HeaderField, 3> fields = {
      {{":status", "200", true}, response_type(call), {"grpc-encoding", "gzip", true}}};
  http2_.respond(call, std::span(fields).first(call.packs ? 3 : 2), false);
  ping_policy_.note_sent();
}

void GrpcServerSession::finish(CallState& call, std::unique_ptr<CommandExtra> status) {
  const bool failed = status != nullptr && status->status.code != Code::kOk;
  if (!call.headers_sent && (failed || call.out().empty())) {
    static const CommandExtra kOk;
    const CommandExtra& end = status != nullptr ? *status : kOk;
    return answer_at_once(call, end.status, end.fields, "200");
  }
  send_headers(call);
  call.answered = true;
  call.end_status = std::move(status);
  call.end_reason.emplace(Error{Code::kOk, {}});
  http2_.end_body(call, true);
}

void GrpcServerSession::fail_call(CallState& call, Error error) {
  if (call.answered) return;
  auto extra = std::make_unique<CommandExtra>();
  extra->status = error;
  finish(call, std::move(extra));
  call.end_reason = std::move(error);
}

void GrpcServerSession::refuse(CallState& call, Error status, std::string_view http_status) {
  if (call.remote_ended()) return answer_at_once(call, status, {}, http_status);
  call.answered = true;
  call.refusal.emplace(Refusal{std::move(status), http_status, now_ + kRequestEndWait});
  deadlines_.emplace(DeadlineKey(call.refusal->waits_until, call.stream_id()), &call);
}

void GrpcServerSession::send_refusal(CallState& call) {
  drop_deadline(call);
  const Refusal refusal = *std::exchange(call.refusal, std::nullopt);
  answer_at_once(call, refusal.status, {}, refusal.http_status);
}

void GrpcServerSession::answer_at_once(CallState& call, const Error& status, const Metadata& fields,
                                       std::string_view http_status) {
  call.answered = call.headers_sent = true;
  call.end_reason.emplace(Error{Code::kOk, {}});
  const StatusFields end(status, fields);
  FieldList list = {{":status", http_status}, response_type(call)};
  end.append_to(list);
  http2_.respond(call, list, true);
  ping_policy_.note_sent();
}

void GrpcServerSession::on_trailers_due(Http2Stream& stream) {
  CallState& call = call_of(stream);
  if (call.web != nullptr) return call.web->trailers_due();
  if (call.end_status == nullptr) {
    static constexpr std::array<HeaderField, 2> kOk = {
        {{"grpc-status", "0", true}, {"grpc-message", "", true}}};
    return http2_.submit_trailers(call, kOk);
  }
  const StatusFields end(call.end_status->status, call.end_status->fields);
  FieldList list;
  end.append_to(list);
  http2_.submit_trailers(call, list);
}

void GrpcServerSession::on_sent(Http2Stream& stream, std::size_t bytes) {
  CallState& call = call_of(stream);
  ping_policy_.note_sent();
  if (call.web != nullptr) {
    call.headers_sent = true;
    weigh(call);
    return call.web->sent(bytes);
  }
  const std::size_t left = call.queued.fetch_sub(bytes) - bytes;
  weigh(call);
  if (call.unread && call.charged_bytes < kMaxUnreadBytes / 2) {
    call.unread = false;
    if (!call.held.empty()) resume_later(call);
  }
  if (left >= options_.stream_low_water || !call.above_high.load()) return;
  if (call.above_high.exchange(false) && call.handler != nullptr) call.handler->on_writable();
}

}  // namespace truss::net
