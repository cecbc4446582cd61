#include <poll.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "io/connection.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"

/// The part of Connection that writes the session's output and handles a socket that is full.
namespace truss::net {
namespace {

constexpr std::size_t kWriteBytes = 256u << 10;
/// A connection's share is one read and one write of kWriteBytes. While other connections wait for
/// a turn, it writes only this much, unless it has just waited for a turn itself.
constexpr std::size_t kContendedWriteBytes = 16u << 10;
constexpr std::size_t kSlowLinkPullBytes = 64u << 10;
/// A socket that has taken nothing for this long is blocked, rather than just full.
constexpr Duration kBlockedAfter = std::chrono::seconds(1);

bool is_writable(Socket& socket) {
  pollfd state{socket.native_handle(), POLLOUT, 0};
  return ::poll(&state, 1, 0) > 0 && state.revents == POLLOUT;
}

}  // namespace

void Connection::wait_writable() {
  if (writing_ || closed_) return;
  writing_ = true;
  socket_->async_wait(Socket::wait_write, [weak = weak_from_this()](std::error_code) {
    if (const auto self = weak.lock()) self->socket_writable();
  });
}

void Connection::socket_writable() {
  writing_ = false;
  handshake_due_ = true;
  session_changed();
}

/// If the socket's buffers count toward the memory limit, its unsent bytes are bounded like those
/// of a stream. The kernel would still fill its last segment of up to 64 KiB, so it is asked first.
bool Connection::socket_may_take_more() {
  if (hooks_.receive_buffers == nullptr) return true;
  const std::size_t limit = std::min(hooks_.memory->allowance(), kMultiplexedUnsentBytes);
  if (std::exchange(unsent_limit_, limit) != limit) limit_unsent(*socket_, limit);
  pollfd state{socket_->native_handle(), POLLOUT, 0};
  return limit == kMultiplexedUnsentBytes || ::poll(&state, 1, 0) != 0;
}

/// Sets `taken` to the number of bytes written. Returns false if the connection failed and is
/// closed.
bool Connection::write_some(ByteView bytes, std::size_t& taken) {
  if (!socket_may_take_more()) return true;
  const IoOutcome put = stream_->write(bytes);
  if (put.kind == IoOutcome::Kind::kBroken) {
    write_broke(broken(put));
    return false;
  }
  taken = put.bytes;
  if (taken == 0) return true;
  write_deadline_.reset();
  if (hooks_.memory != nullptr) moved_at_ = thread_.clock().now();
  if (hooks_.receive_buffers != nullptr) hooks_.memory->note(taken);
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
  for (Backlog& backlog : found) backlog.idle = std::min(backlog.idle, most_idle);
  if (found.empty() || (found.front().drop && blocked < kBlockedAfter)) return found;
  Backlog whole = std::move(found.front());
  for (const Backlog& other : std::span(found).subspan(1)) {
    whole.bytes += other.bytes;
    whole.is_resumable = whole.is_resumable && other.is_resumable;
  }
  whole.bytes += pending_.size();
  whole.is_upload = whole.is_upload && found.size() == 1 && !has_pending;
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

}  // namespace truss::net
