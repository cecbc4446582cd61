#include "http/http1_server_session.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "http/url.h"
#include "truss/common/spelling.h"
#include "truss/net/http_text.h"

namespace truss::net {
namespace {

/// A client that closes its sending side this soon after its request has not waited for a response,
/// so it cannot have given up on one.
constexpr Duration kPromptHalfClose = std::chrono::milliseconds(100);
/// Such a client may also have closed the whole connection, so it counts as gone after this time.
constexpr Duration kHalfCloseGrace = std::chrono::seconds(1);
constexpr std::size_t kKeptOutputBytes = 4 << 10;

bool has_given_up(const InputEnd& end) {
  return end.total || end.waited >= kPromptHalfClose || end.age >= kHalfCloseGrace;
}

/// A CR or LF in a value would start a field of somebody else's making.
void append_field(std::string& out, std::string_view name, std::string_view value) {
  out.append(name).append(": ");
  for (const char c : value) out += c == '\r' || c == '\n' ? ' ' : c;
  out += "\r\n";
}

}  // namespace

Http1ServerSession::Http1ServerSession(const ServiceTable& table, const ServerOptions& options,
                                       Clock& clock, std::shared_ptr<Mailbox> mailbox,
                                       RemoteEnd remote, SessionOwner& owner)
    : table_(table),
      options_(options),
      clock_(clock),
      mailbox_(std::move(mailbox)),
      remote_(std::move(remote)),
      owner_(owner),
      parser_(Http1Parser::Kind::kRequest, options.max_http_header_bytes, *this),
      last_heard_(clock.now()) {}

Result<void> Http1ServerSession::receive(ByteView bytes) {
  if (closing_ || stalled_) return {};
  last_heard_ = clock_.now();
  if (handed_over_) {
    if (current_ != nullptr && current_->body) current_->body(bytes, false);
  } else if (request_done_) {
    waiting_.append(bytes);
  } else {
    waiting_.append(parse_more(bytes));
  }
  hold_request();
  return {};
}

/// Refuses the request if there is no room for what has come of it.
void Http1ServerSession::hold_request() {
  std::size_t bytes = parser_.head_bytes() + request_.body.size() + waiting_.size();
  if (current_ != nullptr) bytes += current_->held_by_handler.load();
  if (!closing_ && account_.hold(request_share_, bytes, missing_body_bytes(request_))) return;
  refuse({Code::kUnavailable, "the server's memory budget for unfinished requests is exhausted"});
  // The connection lingers for a while, and nothing is counted for it any more.
  parser_.abandon();
  (void)std::exchange(request_, HttpRequest());
  std::string().swap(waiting_);
}

ByteView Http1ServerSession::parse_more(ByteView bytes) {
  // A deadline for the header from its first byte; for a body, from its latest.
  const bool reading_header = current_ == nullptr && request_.method.empty();
  if (!reading_header || !read_deadline_) {
    read_deadline_ = last_heard_ + options_.http_header_timeout;
  }
  while (!bytes.empty() && !request_done_ && !closing_) {
    const auto taken = parser_.parse(bytes);
    if (!taken) return refuse(taken.error()), ByteView();
    bytes.remove_prefix(*taken);
  }
  if (request_done_ || (dispatched_ && target_.streams_body())) {
    read_deadline_.reset();
  }
  return request_done_ ? bytes : ByteView();
}

/// Ends the connection with Go's answer to what is no request.
void Http1ServerSession::refuse(const Error& why) {
  if (closing_) return;
  int status = 400;
  if (why.code == Code::kResourceExhausted) status = 431;
  if (why.code == Code::kUnavailable) status = 429;
  if (why.code == Code::kUnimplemented) status = 501;
  if (why.code == Code::kFailedPrecondition) status = 505;
  std::string line = std::to_string(status) + " " + std::string(reason_of(status));
  std::string text = line;
  if (status == 501) {
    text = why.message;
  } else if (!why.message.starts_with("http:")) {
    text = line = line + ": " + why.message;
  }
  if (current_ == nullptr || !dispatched_) {
    out_ += "HTTP/1.1 " + line +
            "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" + text;
  }
  lost(why);
  closing_ = true;
}

void Http1ServerSession::on_head(Http1Head head) {
  request_ = HttpRequest();
  request_.method = std::move(head.method);
  request_.target = std::move(head.target);
  request_.headers = std::move(head.fields);
  request_.peer = remote_.address;
  request_.common_name = remote_.common_name;
  request_.certificate_name = remote_.certificate_name;
  request_.secure = remote_.secure;
  request_.opens_connection = !std::exchange(has_had_request_, true);
  split_target(request_);
  keep_alive_ = head.keep_alive && !shutting_down_;
  if (head.minor >= 1 && !has_field(request_.headers, "host")) {
    return refuse({Code::kInvalidArgument, "missing required Host header"});
  }
  target_ = find_target(table_, request_);
  current_ = std::make_shared<HttpState>(mailbox_, options_.stream_high_water, *this);
  current_->head_only = request_.method == "HEAD";
  current_->http10 = head.minor == 0;
  if (head.minor >= 1 && equals_ignoring_case(request_.header("expect"), "100-continue")) {
    out_ += "HTTP/1.1 100 Continue\r\n\r\n";
  }
  if (target_.streams_body()) dispatch();
}

void Http1ServerSession::on_body(ByteView piece) {
  if (closing_ || current_ == nullptr) return;
  if (target_.streams_body()) {
    if (current_->body) current_->body(piece, false);
    return;
  }
  const std::size_t room = target_.max_body_bytes() - request_.body.size();
  request_.body.append(piece.substr(0, room));
  if (piece.size() <= room || dispatched_) return;
  request_.oversized = true;
  dispatch();
}

void Http1ServerSession::on_message_end() {
  if (closing_) return;
  request_done_ = true;
  if (!dispatched_) return dispatch();
  if (current_ != nullptr && current_->body) current_->body({}, true);
}

void Http1ServerSession::dispatch() {
  dispatched_ = true;
  // The request may have waited in the kernel, with the end of the connection right behind it.
  if (const auto end = request_done_ ? owner_.input_end() : std::nullopt) {
    if (has_given_up(*end)) current_->closed.store(true);
  }
  request_.drained = drain_policy_ != nullptr && drain_policy_->covers(request_.path);
  net::dispatch(table_, target_, std::move(request_), HttpReply(current_), current_->extra_headers);
}

bool Http1ServerSession::owes_answer(const HttpState& state) const {
  return current_.get() == &state && !answer_done_;
}

void Http1ServerSession::start_line(HttpState& state, const CommandExtra& answer) {
  out_ += state.http10 ? "HTTP/1.0 " : "HTTP/1.1 ";
  out_ += std::to_string(answer.http_status) + " ";
  out_ += reason_of(answer.http_status);
  out_ += "\r\n";
  for (const auto& [name, value] : state.extra_headers) {
    if (!has_field(answer.fields, name)) append_field(out_, name, value);
  }
  for (const auto& [name, value] : answer.fields) append_field(out_, name, value);
  append_field(out_, "Date", http_date(clock_.wall()));
  // An answer before the whole request is in leaves the rest unread.
  if (!request_done_) keep_alive_ = false;
  if (keep_alive_ == state.http10) {  // each version says what it does not take for granted
    append_field(out_, "Connection", keep_alive_ ? "keep-alive" : "close");
  }
}

void Http1ServerSession::write_whole(HttpState& state, const CommandExtra& answer) {
  start_line(state, answer);
  if (!has_no_body(answer.http_status)) {
    append_field(out_, "Content-Length", std::to_string(answer.body.size()));
  }
  out_ += "\r\n";
  if (!state.head_only && !has_no_body(answer.http_status)) out_ += answer.body;
  complete_answer();
}

/// From here on the connection is the handler's: bytes as they are, both ways.
void Http1ServerSession::hand_over(HttpState& state, const CommandExtra& answer) {
  start_line(state, answer);
  out_ += "\r\n";
  handed_over_ = true;
  keep_alive_ = false;
  const std::string said = std::exchange(waiting_, {}).substr(std::exchange(waiting_from_, 0));
  if (!said.empty() && state.body) state.body(said, false);
}

void Http1ServerSession::write_head(HttpState& state, const CommandExtra& answer) {
  if (answer.http_status == 101) return hand_over(state, answer);
  if (state.http10) keep_alive_ = false;
  start_line(state, answer);
  if (!state.http10) append_field(out_, "Transfer-Encoding", "chunked");
  out_ += "\r\n";
}

void Http1ServerSession::write_chunk(HttpState& state, SharedBytes bytes) {
  const ByteView chunk = bytes.view();
  if (chunk.empty()) return;
  if (state.head_only) {
    state.queued.fetch_sub(chunk.size());
    return;
  }
  counted_ += chunk.size();
  if (state.http10 || handed_over_) {
    out_ += chunk;
    return;
  }
  std::array<char, 20> size{};
  const auto end = std::to_chars(size.data(), size.data() + size.size(), chunk.size(), 16).ptr;
  // Without this, the last two bytes would double the buffer.
  out_.reserve(out_.size() + chunk.size() + size.size());
  out_.append(size.data(), end).append("\r\n").append(chunk).append("\r\n");
}

void Http1ServerSession::write_end(HttpState& state, const Metadata& trailers) {
  if (!state.http10 && !state.head_only && !handed_over_) {
    out_ += "0\r\n";
    for (const auto& [name, value] : trailers) append_field(out_, name, value);
    out_ += "\r\n";
  }
  complete_answer();
}

void Http1ServerSession::abort() {
  current_->gone = nullptr;
  lost({Code::kCanceled, "the response was aborted"});
  closing_ = true;
}

void Http1ServerSession::complete_answer() {
  answer_done_ = true;
  current_->close(false);
  continue_after_answer();
}

/// Pipelined requests wait while the client has not read the earlier responses.
void Http1ServerSession::continue_after_answer() {
  if (!keep_alive_ || !request_done_ || shutting_down_) {
    lost({Code::kOk, {}});
    closing_ = true;
    return;
  }
  if (waiting_.empty() || out_.size() < kMaxUnreadBytes) next_request();
}

void Http1ServerSession::next_request() {
  current_.reset();
  counted_ = 0;
  request_ = HttpRequest();
  target_ = {};
  dispatched_ = request_done_ = answer_done_ = false;
  read_deadline_.reset();
  last_heard_ = clock_.now();
  if (!waiting_.empty()) {
    const ByteView rest = parse_more(ByteView(waiting_).substr(waiting_from_));
    waiting_from_ = rest.empty() ? 0 : waiting_.size() - rest.size();
    if (rest.empty()) std::string().swap(waiting_);
  }
  hold_request();
}

bool Http1ServerSession::receive_end() {
  // A client that has said all may still wait for a short answer, but nobody reads a stream on.
  if (current_ == nullptr || !request_done_ || current_->gone) return false;
  // A client that has given up looks the same, so the handler may skip work that has not begun.
  const MonoTime now = clock_.now();
  const Duration silence = now - last_heard_;
  const InputEnd end = owner_.input_end().value_or(InputEnd{.waited = silence, .age = silence});
  if (!has_given_up(end)) {
    read_deadline_ = now + (kHalfCloseGrace - end.age);
  } else if (!current_->answered.load()) {
    current_->closed.store(true);
  }
  keep_alive_ = false;
  return true;
}

void Http1ServerSession::pull(std::string& out, std::size_t limit_bytes) {
  if (out.size() >= limit_bytes || out_.empty()) return;
  // A swap saves a copy, but an idle connection would keep a buffer that it is not charged for.
  const bool keeps_buffer = table_.memory() == nullptr;
  if (keeps_buffer && out.empty() && out_.size() <= limit_bytes) {
    in_flight_ += out_.size();
    return out.swap(out_);
  }
  const std::size_t take = std::min(out_.size(), limit_bytes - out.size());
  out.append(out_, 0, take);
  out_.erase(0, take);
  in_flight_ += take;
  if (!keeps_buffer && out_.empty() && out_.capacity() > kKeptOutputBytes) std::string().swap(out_);
}

void Http1ServerSession::wrote(std::size_t bytes) {
  in_flight_ -= bytes;
  const bool all = out_.empty() && in_flight_ == 0;
  const std::size_t gone = all ? counted_ : std::min(counted_, bytes);
  counted_ -= gone;
  if (current_ != nullptr) current_->wrote(gone, options_.stream_low_water);
  if (current_ != nullptr && answer_done_) continue_after_answer();
}

/// When a client that owes us bytes has been silent for too long.
std::optional<MonoTime> Http1ServerSession::silence_deadline() const {
  const bool owes = !request_done_ && !closing_ && !stalled_ && !body_held();
  if (!owes || options_.http_read_timeout <= Duration::zero()) return std::nullopt;
  return last_heard_ + options_.http_read_timeout;
}

std::optional<MonoTime> Http1ServerSession::input_deadline() const {
  const std::optional<MonoTime> silence = silence_deadline();
  if (!silence || !read_deadline_) return silence ? silence : read_deadline_;
  return std::min(*silence, *read_deadline_);
}

std::optional<MonoTime> Http1ServerSession::next_time() const {
  const std::optional<MonoTime> input = input_deadline();
  return grace_ends_ ? std::min(*grace_ends_, input.value_or(*grace_ends_)) : input;
}

void Http1ServerSession::on_time(MonoTime now) {
  if (grace_ends_ && now >= *grace_ends_) {
    grace_ends_.reset();
    interrupt(*drain_policy_, true);
  }
  const std::optional<MonoTime> next = input_deadline();
  if (!next || now < *next) return;
  read_deadline_.reset();
  if (request_done_ && current_ != nullptr) {  // The grace of receive_end() is over.
    if (!current_->answered.load()) current_->closed.store(true);
    return;
  }
  if (let_answer_stall()) return;
  lost({Code::kDeadlineExceeded, "http: request timed out"});
  closing_ = true;
  out_.clear();
}

/// Whether the handler answers a client that fell silent in mid-body, or already does.
bool Http1ServerSession::let_answer_stall() {
  if (current_ == nullptr || stalled_) return false;
  if (dispatched_ && !current_->stall) return false;
  stalled_ = true;
  if (!dispatched_) {
    request_.stalled = true;
    dispatch();
  } else {
    current_->body = nullptr;
    const auto stall = std::move(current_->stall);
    stall();
  }
  return true;
}

void Http1ServerSession::begin_shutdown() {
  shutting_down_ = true;
  keep_alive_ = false;
  if (current_ == nullptr && !parser_.mid_message()) closing_ = true;
}

void Http1ServerSession::set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) {
  drain_policy_ = std::move(drain_policy);
  grace_ends_.reset();
  if (drain_policy_ == nullptr || current_ == nullptr) return;
  grace_ends_ = clock_.now() + drain_policy_->grace;
  interrupt(*drain_policy_, false);
}

void Http1ServerSession::interrupt(const DrainPolicy& drain_policy, bool grace_is_over) {
  if (current_ == nullptr || !target_.is_interrupted_by(drain_policy, grace_is_over)) return;
  const Error why{Code::kUnavailable, drain_policy.interruption};
  keep_alive_ = false;
  if (current_->interrupt(why)) return;
  lost(why);
  closing_ = true;
}

std::vector<Backlog> Http1ServerSession::backlogs(MonoTime now) {
  const bool is_stream = target_.streams_body() || handed_over_;
  const bool awaits_input = handed_over_
                                ? current_ != nullptr && current_->held_by_handler > kCallStepBytes
                                : !request_done_;
  const bool is_unfinished =
      awaits_input && !body_held() &&
      is_droppable_request(request_share_, is_stream ? parser_.head_bytes() : 0);
  if (out_.empty() && in_flight_ == 0 && !is_unfinished) return {};
  const bool is_resumable =
      target_.streams_body() && table_.memory()->is_resumable(target_.route->path);
  return {{.address = remote_.address,
           .bytes = out_.size() + request_share_,
           .idle = is_unfinished ? now - last_heard_ : Duration(),
           .is_resumable = is_resumable,
           .is_upload = out_.empty() && in_flight_ == 0}};
}

void Http1ServerSession::lost(const Error& /*why*/) {
  account_.release(request_share_);
  if (current_ == nullptr) return;
  counted_ = 0;
  std::exchange(current_, nullptr)->close(true);
}

}  // namespace truss::net
