// feed() buffers the request body, and step() passes each complete JSON value to the handler. end()
// half-closes the call, so responses still flow. done() and gone() end the whole call. `ended_`
// means that no more input is read, and `first_` that no request has been passed on yet.

#include "gateway/gateway_stream.h"

#include <utility>

namespace truss::api {

GatewayStream::GatewayStream(const Method& method, std::shared_ptr<JsonLines> port,
                             std::shared_ptr<net::StreamHandler> handler, Rules rules)
    : method_(method), port_(std::move(port)), handler_(std::move(handler)), rules_(rules) {}

/// Notifies the handler that the call is over, whichever side ended it.
GatewayStream::~GatewayStream() {
  if (timers_ != nullptr) timers_->cancel(timer_);
  done({port_->ended_with(), {}});
}

void GatewayStream::end_at(MonoTime deadline, Executor& timers) {
  if (deadline == MonoTime::max()) return;
  timers_ = &timers;
  timer_ = timers.post_at(deadline, [weak = std::weak_ptr(port_)] {
    if (const auto port = weak.lock()) {
      port->finish({Code::kDeadlineExceeded, "context deadline exceeded"});
    }
  });
}

void GatewayStream::feed(ByteView chunk, bool last) {
  if (ended_) return;
  buffer_ += chunk;
  ByteView rest = buffer_;
  while (!ended_ && step(rest, last)) {
  }
  if (rest.size() < buffer_.size())
    std::string(rest).swap(buffer_);  // frees the memory of a large value
  if (!ended_ && buffer_.size() > rules_.max_value_bytes) {
    bad({Code::kResourceExhausted, "request too large"});
  }
  if (!last || ended_) return;
  // If the method takes exactly one request, an empty body is an empty request.
  if (first_ && !method_.client_streaming) handler_->on_message(SharedBytes());
  end();
}

void GatewayStream::writable() {
  if (handler_ != nullptr) handler_->on_writable();
}

/// Consumes one JSON value from `rest`. Returns false if there is no complete, valid value.
bool GatewayStream::step(ByteView& rest, bool last) {
  if (!last && !scanner_.settled(rest)) return false;
  JsonStep next = read_json(rest, last, rules_.max_txn_ops);
  if (next.state == JsonStep::State::kBad) return bad({Code::kUnknown, next.error}), false;
  if (next.state == JsonStep::State::kNeedMore) {
    if (last && !next.blank) bad({Code::kUnknown, "unexpected EOF"});
    return false;
  }
  auto request = encode_request(method_, next.value, dialect_of(rules_.level));
  rest.remove_prefix(next.consumed);
  scanner_ = {};
  if (!request) return bad({Code::kUnknown, request.error().message}), false;
  first_ = false;
  handler_->on_message(*std::move(request));
  if (!method_.client_streaming) end();
  return true;
}

/// Handles an invalid value as grpc-gateway does. A stream of requests is normally just
/// half-closed. The whole call is rejected if the method takes one request, or if the first value
/// is invalid in the dialect of grpc-gateway v1.
void GatewayStream::bad(Error error) {
  const bool v2 = dialect_of(rules_.level) == JsonDialect::kV2;
  if (method_.client_streaming && (v2 || !first_)) return end();
  ended_ = true;
  if (!method_.client_streaming) error.code = Code::kInvalidArgument;
  port_->refuse(error);
  gone();
}

void GatewayStream::end() {
  ended_ = true;
  handler_->on_half_close();
}

void GatewayStream::done(const Error& why) {
  ended_ = true;
  if (const auto handler = std::exchange(handler_, nullptr)) handler->on_done(why);
}

}  // namespace truss::api
