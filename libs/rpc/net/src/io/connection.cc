#include "io/connection.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <span>

#include "truss/net/io_thread.h"

/// Moves bytes between a socket and its Session, which implements the protocol. Every event calls
/// session_changed(), which schedules flush(), and flush() decides what to do next. The stages are:
/// 1. Opening: open_stream() runs the TLS handshake, in steps on another thread (`handshaking_`) if
/// `hooks_.run_handshake` is set. `hooks_.admit` then authorizes the peer (`asking_`).
/// 2. Open: a server choose()s the session from the first bytes. `backlog_` holds input that the
/// session has not taken yet, and `pending_` holds output that the socket has not taken yet.
/// 3. Lingering: the session has finished or has rejected its input (`failed_`), and the connection
/// waits for the peer to close.
/// In one turn (iteration) of the event loop, a connection reads and writes only a bounded amount,
/// called its share. If it has more to do, it sets `input_waits_` or `output_waits_`, and
/// yield_turn() queues it in `hooks_.busy`. `own_deadline_` limits the handshake, the wait for the
/// first bytes, and the close.
namespace truss::net {
namespace {

constexpr std::size_t kWriteBytes = 256u << 10;
/// A connection's share is one read and one write of kWriteBytes. While other connections wait for
/// a turn, it writes only this much, unless it has just waited for a turn itself.
constexpr std::size_t kContendedWriteBytes = 16u << 10;
constexpr std::size_t kSlowLinkPullBytes = 64u << 10;
/// One read may hold thousands of requests. The session gets it in slices, for about this long.
constexpr Duration kInputTime = std::chrono::microseconds(500);
constexpr std::size_t kInputSliceBytes = 8u << 10;
/// Input that waits for memory is retried this often. One slice passes after each longest delay.
constexpr Duration kInputRetryInterval = std::chrono::milliseconds(10);
constexpr Duration kMaxInputDelay = std::chrono::milliseconds(500);
/// What is read stays in memory while the input waits, so reads shrink to this as the memory fills.
constexpr std::size_t kMinReadBytes = 16u << 10;
/// A socket that has taken nothing for this long is blocked, rather than just full.
constexpr Duration kBlockedAfter = std::chrono::seconds(1);
constexpr int kTimeoutsPerHandshake = 3;  // limits a whole handshake, in handshake timeouts
/// How long a closing connection waits for the peer to close its side.
constexpr auto kLinger = std::chrono::milliseconds(500);
/// How long the peer may take to read the remaining output of a session that has ended.
constexpr auto kLastWords = std::chrono::seconds(5);
constexpr auto kLingerWhileStopping = std::chrono::milliseconds(10);

bool has_unacknowledged_output(Socket& socket) {
  int bytes = 0;
  return ::ioctl(socket.native_handle(), SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

bool is_writable(Socket& socket) {
  pollfd state{socket.native_handle(), POLLOUT, 0};
  return ::poll(&state, 1, 0) > 0 && state.revents == POLLOUT;
}

}  // namespace

Connection::Connection(IoThread::Impl& thread, SocketPtr socket, std::unique_ptr<ByteStream> stream)
    : thread_(thread), socket_(std::move(socket)), stream_(std::move(stream)) {}

Connection::Connection(IoThread::Impl& thread) : thread_(thread) {}

void Connection::attach(SocketPtr socket, std::unique_ptr<ByteStream> stream) {
  socket_ = std::move(socket);
  stream_ = std::move(stream);
  wait_readable();
  session_changed();
}

void Connection::start(std::unique_ptr<Session> session) {
  session_ = std::move(session);
  started_ = thread_.clock().now();
  own_deadline_ = started_ + hooks_.handshake_timeout.value_or(hooks_.first_byte_timeout);
  handshake_due_ = session_ != nullptr;  // A client sends the first message.
  wait_readable();
  session_changed();
}

/// Advances the handshake and the authorization. Returns whether the connection is open.
bool Connection::open_stream() {
  if (open_) return true;
  if (asking_ || stream_ == nullptr) {
    update_timer();
    return false;
  }
  if (!hooks_.run_handshake) return after_open(stream_->open());
  if (session_ != nullptr && session_->finished()) {
    close({Code::kCanceled, "connection closed"});
    return false;
  }
  update_timer();
  if (!handshaking_ && std::exchange(handshake_due_, false)) start_handshake_step();
  return false;
}

/// Waiting for a handshake step does not count as silence of the peer. A handshake that timed out
/// for lack of CPU would only be started again, at the same cost.
void Connection::renew_handshake_deadline() {
  if (!hooks_.handshake_timeout) return;
  const Duration timeout = *hooks_.handshake_timeout;
  const MonoTime limit = started_ + kTimeoutsPerHandshake * timeout;
  own_deadline_ = handshaking_ ? limit : std::min(limit, thread_.clock().now() + timeout);
}

void Connection::start_handshake_step() {
  handshaking_ = true;
  renew_handshake_deadline();
  hooks_.run_handshake([self = shared_from_this(), thread = thread_.shared_from_this()]() mutable {
    const IoOutcome how = self->handshake_abandoned_ ? IoOutcome{} : self->stream_->open();
    thread->post([connection = std::move(self), how] { connection->end_handshake_step(how); });
  });
}

void Connection::end_handshake_step(const IoOutcome& how) {
  handshaking_ = false;
  if (closed_) return;
  renew_handshake_deadline();
  if (how.kind == IoOutcome::Kind::kDone) hooks_.run_handshake = nullptr;
  if (after_open(how) || handshake_due_) session_changed();
}

/// Handles the result of ByteStream::open(). Returns whether the connection is now open.
bool Connection::after_open(const IoOutcome& how) {
  if (how.kind == IoOutcome::Kind::kDone) return opened();
  if (how.kind != IoOutcome::Kind::kWouldBlock) {
    turn_away(stream_->rejection(), broken(how));
  } else if (session_ != nullptr && session_->finished()) {
    close({Code::kCanceled, "connection closed"});
  } else {
    update_timer();
    how.needs_room ? wait_writable() : wait_readable();
  }
  return false;
}

bool Connection::opened() {
  if (hooks_.admit) {
    request_admission();
    return false;
  }
  open_ = true;
  own_deadline_.reset();
  if (session_ == nullptr) own_deadline_ = thread_.clock().now() + hooks_.first_byte_timeout;
  return true;
}

void Connection::request_admission() {
  asking_ = true;
  hooks_.admit(*stream_, [weak = weak_from_this(),
                          thread = thread_.shared_from_this()](const std::string& trouble) {
    thread->post([weak, trouble] {
      if (const auto self = weak.lock()) self->admitted(trouble);
    });
  });
}

void Connection::admitted(const std::string& trouble) {
  if (closed_) return;
  asking_ = false;
  hooks_.admit = nullptr;
  if (!trouble.empty()) {
    Rejection rejection = stream_->rejection();
    rejection.error = trouble;
    return turn_away(rejection, {Code::kCanceled, trouble});
  }
  session_changed();
}

void Connection::turn_away(const Rejection& rejection, const Error& why) {
  if (hooks_.refused) hooks_.refused(rejection);
  close(why);
}

Error Connection::broken(const IoOutcome& how) const {
  std::string why = stream_->trouble();
  if (why.empty()) why = std::string("connection: ") + std::strerror(how.sys_errno);
  return {Code::kCanceled, std::move(why), how.sys_errno};
}

void Connection::wait_readable() {
  if (reading_ || input_waits_ || closed_ || peer_ended_ || stream_ == nullptr) return;
  if (!backlog_.empty()) {
    input_waits_ = true;
    return yield_turn();
  }
  reading_ = true;
  if (stream_->has_more()) {
    return thread_.post([self = shared_from_this()] { self->socket_readable(); });
  }
  // Waiting before reading lets all connections share the loop's buffer.
  socket_->async_wait(Socket::wait_read, [weak = weak_from_this()](std::error_code) {
    if (const auto self = weak.lock()) self->socket_readable();
  });
}

void Connection::wait_writable() {
  if (writing_ || closed_) return;
  writing_ = true;
  socket_->async_wait(Socket::wait_write, [weak = weak_from_this()](std::error_code) {
    if (const auto self = weak.lock()) self->socket_writable();
  });
}

void Connection::socket_readable() {
  reading_ = false;
  handshake_due_ = true;
  if (!closed_) on_readable();
}

void Connection::socket_writable() {
  writing_ = false;
  handshake_due_ = true;
  session_changed();
}

bool Connection::is_input_delayed() const {
  return hooks_.memory != nullptr && hooks_.memory->delays_input(hooks_.memory_connection);
}

/// Returns whether the input must wait. It is then retried.
bool Connection::wait_for_memory() {
  const bool is_delayed = is_input_delayed();
  if (!is_delayed) input_delayed_since_.reset();
  if (!is_delayed || (input_due_ && thread_.clock().now() >= *input_due_)) {
    input_due_.reset();
    return false;
  }
  input_delayed_at_ = thread_.clock().now();
  if (!input_delayed_since_) input_delayed_since_ = input_delayed_at_;
  if (!input_due_) input_due_ = input_delayed_at_ + kMaxInputDelay;
  if (std::exchange(reading_, true)) return true;
  thread_.post_at(input_delayed_at_ + kInputRetryInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->socket_readable();
  });
  return true;
}

void Connection::on_readable() {
  if (open_ && !failed_ && (lingering_ || (wants_input() && !wait_for_memory()))) {
    backlog_.empty() ? read_socket() : take_backlog();
  }
  session_changed();
}

void Connection::read_socket() {
  std::span<char> buffer = thread_.read_buffer();
  if (hooks_.memory != nullptr)
    buffer = buffer.first(std::clamp(hooks_.memory->allowance(), kMinReadBytes, buffer.size()));
  const IoOutcome got = stream_->read(buffer);
  written_since_read_ = 0;
  // TLS stops reading before the buffer is full, but not while half of a large one is free.
  const bool input_exhausted =
      !got.needs_room && got.bytes < buffer.size() / 2 && !stream_->has_more();
  if (got.kind == IoOutcome::Kind::kWouldBlock) return;
  if (got.kind == IoOutcome::Kind::kEnd) return take_end();
  if (got.kind == IoOutcome::Kind::kBroken) return close(broken(got));
  if (lingering_) return;
  backlog_ = take_share(ByteView(buffer.data(), got.bytes));
  if (input_exhausted || hooks_.busy == nullptr) return;
  input_waits_ = true;
  yield_turn();
}

/// Passes input to the session until the connection's time is up. Returns the rest.
ByteView Connection::take_share(ByteView bytes) {
  if (hooks_.busy == nullptr || bytes.size() <= kInputSliceBytes) return take(bytes), ByteView();
  const MonoTime start = thread_.clock().now();
  for (std::size_t slice = kInputSliceBytes; !bytes.empty();) {
    take(bytes.substr(0, slice));
    if (closed_ || failed_) return {};
    bytes.remove_prefix(std::min(slice, bytes.size()));
    const Duration elapsed = thread_.clock().now() - start;
    if (elapsed >= kInputTime || is_input_delayed()) break;
    // Cheap input gets larger slices.
    if (elapsed < kInputTime / 8) slice = std::min(4 * slice, bytes.size());
  }
  return bytes;
}

void Connection::take_backlog() {
  const ByteView rest =
      lingering_ ? ByteView() : take_share(ByteView(backlog_).substr(backlog_from_));
  backlog_from_ = rest.empty() ? 0 : backlog_.size() - rest.size();
  if (rest.empty()) std::string().swap(backlog_);
}

void Connection::yield_turn() {
  if (closed_ || std::exchange(waits_for_turn_, true)) return;
  hooks_.busy->add([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->resume_turn();
  });
}

void Connection::resume_turn() {
  waits_for_turn_ = false;
  if (closed_) return;
  has_waited_ = std::exchange(output_waits_, false);
  if (std::exchange(input_waits_, false) && may_read()) on_readable();
  session_changed();
}

void Connection::take(ByteView bytes) {
  if (session_ == nullptr) {
    start_.append(bytes);
    return choose();
  }
  if (!session_->receive(bytes)) failed_ = true;
}

void Connection::choose() {
  ConnectionHooks::Choice choice = hooks_.choose(start_, *stream_, *this);
  if (!choice.decided) return;
  own_deadline_.reset();
  session_ = std::move(choice.session);
  if (session_ == nullptr) return close({Code::kCanceled, "unknown protocol"});
  if (drain_policy_ != nullptr) session_->set_drain_policy(drain_policy_);
  std::string start;
  start.swap(start_);
  take(start);
}

void Connection::take_end() {
  peer_ended_ = true;
  if (session_ == nullptr || lingering_ || !session_->receive_end()) {
    return close({Code::kCanceled, "context canceled"});
  }
  session_changed();
}

/// Asks the kernel whether and when the peer closed its sending side.
std::optional<InputEnd> Connection::input_end() {
  if (socket_ == nullptr) return std::nullopt;
  pollfd state{socket_->native_handle(), POLLRDHUP, 0};
  if (::poll(&state, 1, 0) <= 0) return std::nullopt;
  if ((state.revents & POLLHUP) != 0) return InputEnd{.total = true};
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (::getsockopt(state.fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return std::nullopt;
  // A FIN counts as an acknowledgment, but not as data. The difference between the two ages is
  // therefore the time from the peer's last bytes to its close.
  const Duration age = std::chrono::milliseconds(info.tcpi_last_data_recv);
  return InputEnd{.waited = age - std::chrono::milliseconds(info.tcpi_last_ack_recv), .age = age};
}

void Connection::session_changed() {
  if (closed_ || dirty_) return;
  dirty_ = true;
  thread_.flush_later(shared_from_this());
}

/// Sets `taken` to the number of bytes written. Returns false if the connection failed and is
/// closed.
bool Connection::write_some(ByteView bytes, std::size_t& taken) {
  const IoOutcome put = stream_->write(bytes);
  if (put.kind == IoOutcome::Kind::kBroken) {
    write_broke(broken(put));
    return false;
  }
  taken = put.bytes;
  if (taken == 0) return true;
  write_deadline_.reset();
  if (hooks_.memory != nullptr) moved_at_ = thread_.clock().now();
  written_since_read_ += taken;
  session_->wrote(taken);
  return true;
}

void Connection::await_capacity() {
  wait_writable();
  const Duration patience = session_->write_timeout();
  if (write_deadline_ || patience <= Duration::zero()) return;
  write_deadline_ = thread_.clock().now() + patience;
}

/// Writes what the stream has buffered. Returns false if bytes remain or the connection failed.
bool Connection::write_held() {
  const std::size_t held = stream_->held_bytes();
  if (held == 0) return true;
  const IoOutcome put = stream_->write({});
  if (put.kind == IoOutcome::Kind::kBroken) {
    write_broke(broken(put));
    return false;
  }
  const std::size_t left = stream_->held_bytes();
  if (left < held) write_deadline_.reset();
  if (left > 0) await_capacity();
  return left == 0;
}

/// Writes the output that is left from earlier writes. Returns whether all of it is sent.
bool Connection::write_pending() {
  if (!write_held()) return false;
  if (pending_.empty()) return true;
  std::size_t taken = 0;
  if (!write_some(ByteView(pending_).substr(pending_from_), taken)) return false;
  pending_from_ += taken;
  if (pending_from_ < pending_.size()) {
    await_capacity();
    return false;
  }
  pending_.clear();
  pending_from_ = 0;
  // Keep the larger allocation as the loop's shared buffer, and free the other one.
  if (thread_.write_buffer().capacity() < pending_.capacity()) {
    thread_.write_buffer().swap(pending_);
  }
  std::string().swap(pending_);
  return true;
}

/// Reads the remaining input, and then closes. A server that responds early and closes makes
/// further writes fail, but its response may already have arrived.
void Connection::write_broke(const Error& why) {
  const std::span<char> buffer = thread_.read_buffer();
  while (!closed_ && !failed_ && session_->hears_while_blocked()) {
    const IoOutcome got = stream_->read(buffer);
    if (got.kind == IoOutcome::Kind::kEnd) (void)session_->receive_end();
    if (got.kind != IoOutcome::Kind::kDone) break;
    take(ByteView(buffer.data(), got.bytes));
  }
  close(why);
}

void Connection::flush() {
  dirty_ = false;
  if (closed_ || !open_stream()) return;
  if (session_ == nullptr || lingering_) {
    update_timer();
    return wait_readable();
  }
  if (!output_waits_) write_output();
  if (closed_) return;
  const bool over = failed_ || session_->finished();
  if (over && !session_->lingers()) return close({Code::kCanceled, "connection closed"});
  if (over && pending_.empty() && !writing_ && !output_waits_) return finish_politely();
  // A peer that does not read the remaining output must not keep the socket open.
  if (over && !own_deadline_ && (failed_ || !session_->ends_with_response())) {
    own_deadline_ = thread_.clock().now() + kLastWords;
  }
  update_timer();
  if (!failed_ && may_read() && session_->wants_input()) wait_readable();
}

/// Whether more input may be read. While output is blocked, further requests would queue further
/// responses. Reading then continues only after each kWriteBytes of progress, or if the session
/// bounds its responses itself.
bool Connection::may_read() const {
  const bool all_sent = pending_.empty() && stream_->held_bytes() == 0;
  return all_sent || written_since_read_ >= kWriteBytes || session_->reads_while_blocked();
}

/// Writes until the session has nothing more, the socket is full, or the share is used up.
void Connection::write_output() {
  const bool is_contended = hooks_.busy != nullptr && !hooks_.busy->empty();
  const bool has_waited = std::exchange(has_waited_, false);
  const std::size_t share = is_contended && !has_waited ? kContendedWriteBytes : kWriteBytes;
  // Nothing can overtake output once it is pulled, so a slow link pulls smaller chunks.
  std::size_t pull_bytes = pending_.empty() ? share : std::min(share, kSlowLinkPullBytes);
  if (hooks_.memory != nullptr) pull_bytes = std::min(pull_bytes, hooks_.memory->allowance());
  for (std::size_t written = 0; write_pending();) {
    if (written >= share) {
      if (hooks_.busy == nullptr) return await_capacity();
      output_waits_ = true;
      return yield_turn();
    }
    std::string& out = thread_.write_buffer();
    out.clear();
    session_->pull(out, pull_bytes);
    if (out.empty()) return write_deadline_.reset();  // no output is blocked
    written += out.size();
    std::size_t taken = 0;
    if (!write_some(out, taken)) return;
    if (taken < out.size()) keep_pending(out, taken);
  }
}

/// Keeps the output that the socket has not taken. Taking over the loop's large buffer saves a
/// copy, but a client that has stalled would hold all of it.
void Connection::keep_pending(std::string& out, std::size_t taken) {
  if (hooks_.memory != nullptr) {
    moved_at_ = thread_.clock().now();
    hooks_.memory->note(out.capacity());
    if (hooks_.memory->is_short()) return void(pending_.assign(out, taken));
  }
  pending_.swap(out);
  pending_from_ = taken;
}

/// While the socket takes nothing, no stream can be reset, so the connection is one backlog.
std::vector<Backlog> Connection::backlogs() {
  if (session_ == nullptr || lingering_) return {};
  const MonoTime now = thread_.clock().now();
  std::vector<Backlog> found = session_->backlogs(now);
  const bool has_pending = !pending_.empty() || stream_->held_bytes() > 0;
  // If the client has made room, it is this loop that is late.
  if (has_pending && now - moved_at_ >= kBlockedAfter && is_writable(*socket_)) moved_at_ = now;
  const Duration blocked = has_pending ? now - moved_at_ : Duration();
  // A stream has not stalled while it waits for a slow socket or for the connection's turn, or
  // while its input is not read.
  const bool waits = has_pending || output_waits_ || has_waited_;
  const Duration most_idle = std::min(waits ? blocked : Duration::max(), now - input_delayed_at_);
  // Unfinished requests that wait for each other's memory would wait forever. Clients that have yet
  // to show that they finish a request therefore give way, as if they had stalled.
  const bool gives_way = input_delayed_since_ && session_->awaits_first_request();
  for (Backlog& backlog : found)
    backlog.idle = gives_way ? now - *input_delayed_since_ : std::min(backlog.idle, most_idle);
  if (found.empty() || (found.front().drop && blocked < kBlockedAfter)) return found;
  Backlog whole = std::move(found.front());
  for (const Backlog& other : std::span(found).subspan(1)) {
    whole.bytes += other.bytes;
    whole.is_resumable = whole.is_resumable && other.is_resumable;
  }
  whole.bytes += pending_.size();
  whole.idle = has_pending ? blocked : whole.idle;
  whole.is_connection = true;
  whole.buffer = nullptr;
  whole.drop = [weak = weak_from_this()] {
    if (const auto self = weak.lock())
      self->close(
          {Code::kResourceExhausted, "the client has stalled, and other clients need its memory"});
  };
  return {std::move(whole)};
}

/// Shuts down the sending side, and waits briefly for the peer to close. Closing with unread input
/// would send an RST, which discards the output that the peer has not read yet.
void Connection::finish_politely() {
  if (lingering_) return;
  lingering_ = true;
  // If the last output may be a response and no write timeout applies, on_timer() keeps lingering
  // until the peer has acknowledged all of it.
  delivers_ =
      !failed_ && session_->ends_with_response() && session_->write_timeout() == Duration::zero();
  session_->lost({Code::kUnavailable, "connection closing"});
  stream_->end_writing();
  if (peer_ended_) return close({Code::kUnavailable, "connection closing"});
  linger();
  wait_readable();
}

void Connection::linger() {
  own_deadline_ = thread_.clock().now() + (stopping_ ? kLingerWhileStopping : kLinger);
  update_timer();
}

void Connection::finish_shutdown(const DrainPolicy& open_ended) {
  stopping_ = true;
  if (lingering_) return linger();
  begin_shutdown();
  if (!closed_) session_->finish_shutdown(open_ended);
}

void Connection::begin_shutdown() {
  if (session_ == nullptr) return close({Code::kUnavailable, "server stopping"});
  session_->begin_shutdown();
  session_changed();
}

void Connection::set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) {
  if (drain_policy == drain_policy_) return;
  drain_policy_ = std::move(drain_policy);
  if (session_ == nullptr || lingering_) return;
  session_->set_drain_policy(drain_policy_);
  session_changed();
}

void Connection::close(const Error& why) {
  if (closed_) return;
  closed_ = true;
  if (session_ != nullptr) session_->lost(why);
  // The session or this object may be on the call stack, so a later task destroys them.
  const auto self = weak_from_this().lock();
  thread_.post([self, doomed = std::move(session_)] {});
  thread_.cancel(timer_);
  if (socket_ != nullptr) {
    // A handshake step may still use the descriptor. In that case, the destructor closes it.
    handshake_abandoned_ = true;
    std::error_code ignored;
    handshaking_ ? socket_->shutdown(Socket::shutdown_both, ignored) : socket_->close(ignored);
  }
  if (const auto closed = std::move(hooks_.closed)) closed();
}

void Connection::update_timer() {
  std::optional<MonoTime> next = own_deadline_;
  if (session_ != nullptr && !lingering_) {
    const std::optional<MonoTime> session_time = session_->next_time();
    if (session_time) next = next ? std::min(*next, *session_time) : *session_time;
    if (write_deadline_) next = next ? std::min(*next, *write_deadline_) : *write_deadline_;
  }
  if (next && (!armed_for_ || *next < *armed_for_)) arm(*next);
}

void Connection::arm(MonoTime when) {
  thread_.cancel(timer_);
  armed_for_ = when;
  timer_ = thread_.post_at(when, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->on_timer();
  });
}

void Connection::on_timer() {
  armed_for_.reset();
  timer_ = TimerId::kNone;
  if (closed_) return;
  const MonoTime now = thread_.clock().now();
  if (own_deadline_ && now >= *own_deadline_) {
    if (delivers_ && has_unacknowledged_output(*socket_)) return linger();
    if (open_) return close({Code::kCanceled, "connection timed out"});
    return turn_away({"i/o timeout"}, {Code::kDeadlineExceeded, "TLS handshake timeout"});
  }
  if (write_deadline_ && now >= *write_deadline_) {
    return close({Code::kDeadlineExceeded, "connection: write timed out"});
  }
  if (session_ != nullptr && !lingering_) session_->on_time(now);
  session_changed();
}

}  // namespace truss::net
