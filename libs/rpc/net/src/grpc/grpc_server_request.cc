#include <algorithm>
#include <array>

#include "grpc/grpc_server_session.h"
#include "http/url.h"
#include "truss/net/grpc_text.h"

/// The receiving side of GrpcServerSession. A request passes these steps:
/// 1. on_header() collects its header fields, which are called its head.
/// 2. route() validates the head and finds the gRPC method. A plain HTTP ("web") request goes to
///    open_web() instead.
/// 3. on_data() splits the body into messages for the handler. While a stream is paused, its bytes
///    wait in `held`.
/// 4. on_remote_end() passes on the client's half-close, after any held bytes.
///
/// The hold functions charge an unfinished request to the connection's memory budget. With
/// old_dialect(), malformed requests get the errors of grpc-go 1.26, which etcd 3.4 uses.
namespace truss::net {
namespace {

constexpr std::string_view kGrpc = "application/grpc";
constexpr std::size_t kFieldOverhead = 32;  // RFC 9113 §6.5.2
constexpr std::size_t kCallBytes = 1024;    // the fixed memory charge of a call
constexpr std::size_t kUsualHeadBytes = 8u << 10;
/// A backlog of stream messages is delivered in batches of this size, between other work.
constexpr std::size_t kMessagesPerResume = 64;

/// Delivery stops when the call has its status (`answered`), when the client does not read its
/// responses (`unread`), or when the handler has paused it.
bool takes_messages(const CallState& call) {
  return !call.answered && !call.unread && !call.paused.load();
}

/// Returns the memory charge of a call without its body. A dispatched call is no longer an
/// unfinished request, so it is charged only for the header bytes beyond kUsualHeadBytes.
std::size_t head_weight(const CallState& call) {
  const std::size_t bytes = call.head.list_bytes;
  return call.dispatched ? bytes - std::min(bytes, kUsualHeadBytes) : bytes + kCallBytes;
}

}  // namespace

bool GrpcServerSession::hold(Http2Stream& stream, std::size_t body_bytes,
                             std::size_t missing_bytes) {
  CallState& call = call_of(stream);
  if (call.charged_bytes == 0) call.moved_at = now_;
  return account_.hold(call.request_share, head_weight(call) + body_bytes, missing_bytes);
}

/// Returns false, and resets the stream, if the head exceeds the budget. Responding with a status
/// would keep the call in memory for longer.
bool GrpcServerSession::hold_head(CallState& call) {
  if (hold(call, 0, 0)) return true;
  call.head.complete = call.answered = true;
  call.headers.clear();
  http2_.reset(call, Http2Code::kEnhanceYourCalm);
  return false;
}

/// Fails the call if its buffered message bytes exceed the budget.
void GrpcServerSession::hold_messages(CallState& call) {
  if (!call.answered) {
    const std::size_t bytes = call.deframer.buffered_bytes() + call.held.size();
    if (hold(call, bytes, call.deframer.message_bytes() - call.deframer.buffered_bytes())) return;
    fail_call(
        call,
        {Code::kResourceExhausted,
         account_.exceeds_connection(call.request_share, head_weight(call) + bytes)
             ? "grpc: unfinished request messages of this connection exceed " +
                   std::to_string(options_.max_buffered_request_bytes) + " bytes"
             : "grpc: the server's memory budget for unfinished requests is exhausted; try again"});
  }
  drop_messages(call);
  (void)hold(call, 0, 0);
}

void GrpcServerSession::on_header(Http2Stream& stream, std::string_view name,
                                  std::string_view value) {
  CallState& call = call_of(stream);
  RequestHead& head = call.head;
  if (head.complete) return;
  head.list_bytes += name.size() + value.size() + kFieldOverhead;
  if (head.list_bytes > options_.max_header_list_bytes) {
    head.error = Error{Code::kInternal, "peer header list size exceeded limit"};
    return;
  }
  if (head.list_bytes > kUsualHeadBytes && !hold_head(call)) return;
  if (name == ":path" || name == ":authority") {
    call.headers.add(name, value);
  } else if (name == ":method") {
    head.is_post = value == "POST";
    if (!head.is_post) head.verb = value;
  } else if (name == "content-type") {
    std::string_view subtype;
    head.is_grpc = parse_grpc_content_type(value, subtype);
    if (value != kGrpc) head.content_type = value;
  } else if (!name.starts_with(':')) {
    take_metadata(call, name, value);
  }
}

void GrpcServerSession::take_metadata(CallState& call, std::string_view name,
                                      std::string_view value) {
  std::optional<Error>& error = call.head.error;
  // If this turns out to be a plain HTTP request, the JSON gateway needs its `grpc-` headers.
  const bool perhaps_web =
      !call.head.is_grpc && name.starts_with("grpc-") && !name.ends_with("-bin");
  if (perhaps_web) call.headers.add(name, value);
  if (name == "grpc-timeout") {
    auto timeout = parse_grpc_timeout(value);
    if (timeout) {
      call.deadline = now_ + std::min<Duration>(*timeout, MonoTime::max() - now_);
    } else if (!error) {
      error = std::move(timeout).error();
    }
  } else if (name == "grpc-encoding") {
    call.head.encoding = value;
  } else if (name.ends_with("-bin")) {
    auto bytes = decode_base64(value);
    if (bytes) {
      call.headers.add(name, *bytes);
    } else if (!error && !old_dialect()) {
      error = Error{Code::kInternal, "malformed binary metadata " + truss::quoted(value) +
                                         " in header " + truss::quoted(name) + ": " +
                                         bytes.error().message};
    }
  } else if (name == "connection") {
    // check_head() resets a stream that has this header, as newer versions of grpc-go do.
    call.head.reset = !old_dialect();
  } else if (name != "te" && !name.starts_with("grpc-")) {
    call.headers.add(name, value);
  }
}

void GrpcServerSession::on_headers_complete(Http2Stream& stream, bool /*trailers*/) {
  CallState& call = call_of(stream);
  if (std::exchange(call.head.complete, true) || !hold_head(call)) return;
  is_web(call) ? open_web(call) : route(call);
}

bool GrpcServerSession::is_web(const CallState& call) const {
  if (web_ == WebRequests::kOnly) return true;
  if (call.head.is_grpc || web_ == WebRequests::kNone) return false;
  if (web_ == WebRequests::kAll) return true;
  // The remaining mode accepts plain HTTP only for a path that has a route of its own.
  HttpRequest request;
  request.target = call.path();
  split_target(request);
  const HttpRoute* const route = table_.find_route(request.path);
  return route != nullptr && route->path != "/";
}

void GrpcServerSession::open_web(CallState& call) {
  call.answered = true;  // no gRPC status will be sent
  if (call.head.list_bytes > options_.max_header_list_bytes) {
    static constexpr std::array<HeaderField, 1> kTooLarge = {{{":status", "431", true}}};
    return http2_.respond(call, kTooLarge, true);
  }
  if (!call_memory_.grow_to(call_bytes())) {
    static constexpr std::array<HeaderField, 1> kTooMany = {{{":status", "429", true}}};
    return http2_.respond(call, kTooMany, true);
  }
  HttpRequest request;
  request.method = call.head.is_post ? "POST" : call.head.verb;
  request.peer = remote_->address;
  request.common_name = remote_->common_name;
  request.certificate_name = remote_->certificate_name;
  request.secure = remote_->secure;
  request.opens_connection = call.opens_connection;
  call.headers.for_each([&](std::string_view name, std::string_view value) {
    if (name == ":path") {
      request.target = value;
    } else {
      request.headers.emplace_back(name == ":authority" ? "host" : name, value);
    }
  });
  call.headers.clear();
  if (!call.head.content_type.empty()) {
    request.headers.emplace_back("content-type", call.head.content_type);
  }
  split_target(request);
  request.drained = is_drained(request.path);
  Http2ExchangeOwner& home = *this;
  call.web = std::make_unique<Http2Exchange>(
      Http2Exchange::Place{table_, options_, clock_, mailbox_}, home, call, std::move(request));
}

/// Returns false, after rejecting the request, if it is not a valid gRPC call.
bool GrpcServerSession::check_head(CallState& call) {
  const RequestHead& head = call.head;
  if (head.reset || (old_dialect() && (!head.is_grpc || head.error))) {
    call.answered = true;
    http2_.reset(call, Http2Code::kProtocolError);
  } else if (!head.is_grpc) {
    refuse(
        call,
        {Code::kInternal, "invalid gRPC request content-type " + truss::quoted(head.content_type)},
        "415");
  } else if (!head.is_post && !old_dialect()) {
    refuse(call,
           {Code::kInternal, "Received a HEADERS frame with :method " + truss::quoted(head.verb) +
                                 " which should be POST"},
           "405");
  } else if (head.error) {
    refuse(call, *head.error, "400");
  }
  return !call.answered;
}

void GrpcServerSession::route(CallState& call) {
  if (!check_head(call)) return;
  const std::string& encoding = call.head.encoding;
  call.method = table_.find_method(call.path());
  if (call.method == nullptr) {
    return refuse(call, unknown_method(call));
  }
  if (is_drained(call.path())) return reject_drained_call(call);
  if (encoding == "gzip" && !old_dialect()) {
    call.deframer.accept_gzip();
    call.packs = true;  // The responses are compressed too.
    call.out().say_compressed();
  } else if (!encoding.empty() && encoding != "identity") {
    return refuse(
        call, {Code::kUnimplemented,
               "grpc: Decompressor is not installed for grpc-encoding " + truss::quoted(encoding)});
  }
  if (call.deadline && *call.deadline <= now_) {
    call.cancelled.store(true, std::memory_order_relaxed);
    return refuse(call, deadline_error());
  }
  const bool is_stream = static_cast<bool>(call.method->stream);
  MemoryAccount::Charge& memory = is_stream ? stream_memory_ : call_memory_;
  if (!memory.grow_to(is_stream ? (open_streams_ + 1) * kOpenStreamBytes : call_bytes()))
    return fail_call(call, memory.rejection());
  if (call.deadline) deadlines_.emplace(DeadlineKey(*call.deadline, call.stream_id()), &call);
  if (is_stream) {
    call.handler = call.method->stream(CallContext(call.self), ServerStream(call.self));
    if (call.handler != nullptr) ++open_streams_;
  }
}

Error GrpcServerSession::unknown_method(const CallState& call) const {
  const bool malformed = call.path().find('/', 1) == std::string_view::npos;
  return {malformed && old_dialect() ? Code::kResourceExhausted : Code::kUnimplemented,
          table_.unknown_method_text(call.path())};
}

void GrpcServerSession::on_data(Http2Stream& stream, ByteView bytes) {
  CallState& call = call_of(stream);
  if (call.web != nullptr) {
    call.web->data(bytes);
  } else if (call.refusal) {
    // The call was rejected for its head, and the status waits for the end of the request.
    http2_.consume_connection(bytes.size());  // The stream gets no further window.
  } else if (call.handler != nullptr && !call.answered) {
    receive_stream(call, bytes);
  } else {
    // A unary request never waits for window: a proxy may be unable to send the rest of another
    // request before it has sent this one.
    http2_.consume(call, bytes.size());
    deliver(call, bytes);
    hold_messages(call);
  }
}

/// The stream's window is returned only for what is delivered, which bounds `held`.
void GrpcServerSession::receive_stream(CallState& call, ByteView bytes) {
  const std::size_t delivered = call.held.empty() ? deliver(call, bytes) : 0;
  http2_.consume_connection(bytes.size());
  if (delivered > 0) http2_.consume_stream(call, delivered);
  call.held.append(bytes.substr(delivered));
  hold_messages(call);
}

/// Returns how many of the bytes were taken.
std::size_t GrpcServerSession::deliver(CallState& call, ByteView bytes, std::size_t max_messages) {
  const std::size_t size = bytes.size();
  for (; !bytes.empty() && max_messages > 0 && takes_messages(call); --max_messages) {
    SharedBytes message;
    const Result<bool> complete = call.deframer.next(bytes, message);
    if (!complete) {
      fail_call(call, complete.error());
    } else if (*complete) {
      deliver_message(call, std::move(message));
    }
  }
  return size - bytes.size();
}

void GrpcServerSession::deliver_message(CallState& call, SharedBytes message) {
  const bool first = !std::exchange(call.dispatched, true);
  if (call.handler != nullptr) return call.handler->on_message(std::move(message));
  if (call.method->stream || !first) return;
  // kOpenCallBytes, the estimate for any call, covers the smallest requests.
  if (message.size() > kOpenCallBytes) {
    const std::size_t bytes = message.size();
    (void)hold(call, 0, 0);  // The request is no longer unfinished.
    if (!call_memory_.grow_to(call_bytes() + bytes))
      return fail_call(call, call_memory_.rejection());
    call.request_memory = bytes;
    request_memory_ += bytes;
  }
  call.method->unary(CallContext(call.self), std::move(message), UnaryReply(call.self));
}

void GrpcServerSession::on_remote_end(Http2Stream& stream) {
  CallState& call = call_of(stream);
  if (call.web != nullptr) return call.web->remote_end();
  if (call.refusal) return send_refusal(call);
  if (call.answered) return;
  if (call.paused.load() || !call.held.empty()) {
    call.half_close_held = true;
  } else {
    half_close(call);
  }
}

void GrpcServerSession::half_close(CallState& call) {
  const bool unary = static_cast<bool>(call.method->unary);
  if (call.deframer.mid_message() || (unary && !call.dispatched)) {
    return fail_call(call, cut_short(call));
  }
  if (call.handler != nullptr) call.handler->on_half_close();
}

Error GrpcServerSession::cut_short(const CallState& call) const {
  if (!old_dialect()) return {Code::kInternal, "unexpected EOF"};
  return {Code::kUnknown, call.deframer.mid_message() ? "unexpected EOF" : "EOF"};
}

Error GrpcServerSession::deadline_error() const {
  return {old_dialect() ? Code::kUnknown : Code::kDeadlineExceeded, "context deadline exceeded"};
}

void GrpcServerSession::resume_receiving(CallState& call) {
  call.resume_due = false;
  const std::size_t delivered =
      deliver(call, ByteView(call.held).substr(call.held_from), kMessagesPerResume);
  if (delivered > 0) http2_.consume_stream(call, delivered);
  call.held_from += delivered;
  // Drop the delivered bytes once they are more than half of the buffer.
  if (call.held_from > call.held.size() / 2) {
    call.held.substr(std::exchange(call.held_from, 0)).swap(call.held);
  }
  hold_messages(call);
  if (!call.held.empty()) return resume_later(call);
  if (call.answered || call.paused.load()) return;
  if (std::exchange(call.half_close_held, false)) half_close(call);
}

void GrpcServerSession::resume_later(CallState& call) {
  if (!takes_messages(call) || std::exchange(call.resume_due, true)) return;
  call.push(CommandKind::kResume, SharedBytes(), nullptr);
}

}  // namespace truss::net
