#include "io/connection.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>
#include <utility>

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
///
/// This file schedules the work and closes the connection. The other parts are in
/// connection_open.cc, connection_input.cc and connection_output.cc.
namespace truss::net {
namespace {

/// How long a closing connection waits for the peer to close its side.
constexpr auto kLinger = std::chrono::milliseconds(500);
/// How long the peer may take to read the remaining output of a session that has ended.
constexpr auto kLastWords = std::chrono::seconds(5);
constexpr auto kLingerWhileStopping = std::chrono::milliseconds(10);

bool has_unacknowledged_output(Socket& socket) {
  int bytes = 0;
  return ::ioctl(socket.native_handle(), SIOCOUTQ, &bytes) == 0 && bytes > 0;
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
  update_receive_buffer();
  wait_readable();
  session_changed();
}

Error Connection::broken(const IoOutcome& how) const {
  std::string why = stream_->trouble();
  if (why.empty()) why = std::string("connection: ") + std::strerror(how.sys_errno);
  return {Code::kCanceled, std::move(why), how.sys_errno};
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

void Connection::session_changed() {
  if (closed_ || dirty_) return;
  dirty_ = true;
  thread_.flush_later(shared_from_this());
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
    if (hooks_.receive_buffers != nullptr) hooks_.receive_buffers->remove(socket_->native_handle());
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
