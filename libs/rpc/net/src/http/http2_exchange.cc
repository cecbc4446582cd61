#include "http/http2_exchange.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "http/request_account.h"
#include "truss/common/spelling.h"
#include "truss/net/http_text.h"

/// One plain HTTP request on an HTTP/2 stream. `home_` is the session that owns the stream, and
/// `state_` is shared with the handler's HttpReply. `dispatched_` means that the request has gone
/// to its handler, and `answered_` that the response is complete or the stream was reset.
/// The request is dispatched when its body is complete or exceeds the route's limit, or immediately
/// if the route streams its body. The handler's response arrives through the write_ functions. A
/// stream that exceeds a memory budget is reset with ENHANCE_YOUR_CALM.
namespace truss::net {
namespace {

/// Converts header names to lower case, as HTTP/2 requires, and replaces CR and LF in values, which
/// would make the response malformed.
Metadata for_http2(const Metadata& fields) {
  Metadata out;
  for (const auto& [name, value] : fields) {
    std::string clean = value;
    std::replace_if(
        clean.begin(), clean.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
    out.emplace_back(ascii_lower(name), std::move(clean));
  }
  return out;
}

std::vector<HeaderField> views_of(const Metadata& fields) {
  std::vector<HeaderField> out;
  for (const auto& [name, value] : fields) out.push_back({name, value});
  return out;
}

}  // namespace

Http2Exchange::Http2Exchange(Place place, Http2ExchangeOwner& home, Http2Stream& stream,
                             HttpRequest request)
    : place_(std::move(place)),
      home_(home),
      stream_(stream),
      request_(std::move(request)),
      target_(find_target(place_.table, request_)),
      state_(std::make_shared<HttpState>(place_.mailbox, place_.options.stream_high_water, *this)) {
  state_->head_only = request_.method == "HEAD";
  stream_.out().send_raw();
  if (target_.streams_body()) dispatch();
}

/// If the response is incomplete, close() tells the handler that the client has left.
Http2Exchange::~Http2Exchange() { state_->close(!answered_); }

void Http2Exchange::dispatch() {
  dispatched_ = true;
  net::dispatch(place_.table, target_, std::move(request_), HttpReply(state_),
                state_->extra_headers);
}

void Http2Exchange::data(ByteView bytes) {
  home_.http2().consume_connection(bytes.size());
  // While the handler has paused the body, the stream's flow-control credit is withheld.
  if (state_->body_paused.load() && !answered_) {
    withheld_ += bytes.size();
  } else {
    home_.http2().consume_stream(stream_, bytes.size());
  }
  take_body(bytes);
  hold_body();
}

/// Charges the buffered request body to the memory budget, and resets the stream if it does not
/// fit.
void Http2Exchange::hold_body() {
  const std::size_t own = dispatched_ ? 0 : request_.body.size();
  const std::size_t missing = dispatched_ ? 0 : missing_body_bytes(request_);
  if (answered_ || home_.hold(stream_, own + state_->held_by_handler.load(), missing)) return;
  dispatched_ = true;  // prevents the request from reaching a handler
  std::string().swap(request_.body);
  reset(Http2Code::kEnhanceYourCalm);
}

void Http2Exchange::take_body(ByteView bytes) {
  if (target_.streams_body()) {
    if (state_->body) state_->body(bytes, false);
    return;
  }
  if (dispatched_) return;
  const std::size_t room = target_.max_body_bytes() - request_.body.size();
  request_.body.append(bytes.substr(0, room));
  if (bytes.size() <= room) return;
  request_.oversized = true;
  dispatch();
}

void Http2Exchange::remote_end() {
  if (!dispatched_) {
    dispatch();
  } else if (state_->body) {
    state_->body({}, true);
  }
  hold_body();
}

void Http2Exchange::resume_body() {
  home_.http2().consume_stream(stream_, std::exchange(withheld_, 0));
}

void Http2Exchange::write_whole(HttpState& state, const CommandExtra& answer) {
  const bool headers_only =
      state.head_only || has_no_body(answer.http_status) || answer.body.empty();
  const bool has_length = !has_no_body(answer.http_status);
  send_head(answer, has_length ? std::optional(answer.body.size()) : std::nullopt, headers_only);
  if (!headers_only) push(SharedBytes::copy(answer.body));
  if (!answered_) write_end(state, {});
}

void Http2Exchange::write_head(HttpState& state, const CommandExtra& answer) {
  send_head(answer, std::nullopt, state.head_only);
}

void Http2Exchange::send_head(const CommandExtra& answer, std::optional<std::size_t> length,
                              bool end) {
  Metadata fields = {{":status", std::to_string(answer.http_status)}};
  for (const auto& field : state_->extra_headers) {
    if (!has_field(answer.fields, field.first)) fields.push_back(field);
  }
  fields.insert(fields.end(), answer.fields.begin(), answer.fields.end());
  if (length) fields.emplace_back("content-length", std::to_string(*length));
  fields.emplace_back("date", http_date(place_.clock.wall()));
  const Metadata clean = for_http2(fields);
  home_.http2().respond(stream_, views_of(clean), end);
}

/// Queues response bytes within the session's memory budget, and updates that budget (weigh()).
void Http2Exchange::push(SharedBytes bytes) {
  if (!home_.reply_room(stream_, bytes.size())) return reset(Http2Code::kEnhanceYourCalm);
  stream_.out().push(std::move(bytes));
  home_.weigh(stream_);
  home_.http2().resume(stream_);
}

void Http2Exchange::write_chunk(HttpState& state, SharedBytes chunk) {
  if (chunk.empty()) return;
  if (state.head_only) return state.wrote(chunk.size(), 0);
  counted_ += chunk.size();
  push(std::move(chunk));
}

void Http2Exchange::write_end(HttpState& /*state*/, const Metadata& trailers) {
  answered_ = true;
  trailers_ = for_http2(trailers);
  home_.http2().end_body(stream_, !trailers_.empty());
  state_->close(false);
}

void Http2Exchange::reset(Http2Code code) {
  answered_ = true;
  stream_.out().clear();
  home_.weigh(stream_);
  home_.http2().reset(stream_, code);
  state_->close(code == Http2Code::kEnhanceYourCalm);
}

/// Only bytes from write_chunk() (`counted_`) count toward the handler's backpressure.
void Http2Exchange::sent(std::size_t bytes) {
  const std::size_t sent_bytes = std::min(counted_, bytes);
  counted_ -= sent_bytes;
  state_->wrote(sent_bytes, place_.options.stream_low_water);
}

void Http2Exchange::trailers_due() { home_.http2().submit_trailers(stream_, views_of(trailers_)); }

}  // namespace truss::net
