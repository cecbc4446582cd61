#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <span>
#include <utility>

#include "io/connection.h"
#include "truss/net/io_thread.h"

/// The part of Connection that reads the socket and passes the input to the session.
namespace truss::net {
namespace {

/// One read may hold thousands of requests. The session gets it in slices, for about this long.
constexpr Duration kInputTime = std::chrono::microseconds(500);
constexpr std::size_t kInputSliceBytes = 8u << 10;
/// Input that waits for memory is retried this often. One slice passes after each longest delay.
constexpr Duration kInputRetryInterval = std::chrono::milliseconds(10);
constexpr Duration kMaxInputDelay = std::chrono::milliseconds(500);
/// What is read stays in memory while the input waits, so reads shrink to this as the memory fills.
constexpr std::size_t kMinReadBytes = 16u << 10;
/// The kernel enlarges a receive buffer only during reads, by a small multiple of what they took.
constexpr std::size_t kBytesPerBufferUpdate = 16U << 10;

}  // namespace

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

void Connection::socket_readable() {
  reading_ = false;
  handshake_due_ = true;
  if (!closed_) on_readable();
}

/// A connection waits only for its own complete requests. Their responses may need window updates,
/// so wait_for_memory() bounds the delay.
bool Connection::is_input_delayed() const {
  return hooks_.memory != nullptr && hooks_.memory->delays_input() && session_ != nullptr &&
         session_->running_request_bytes() > kMinReadBytes;
}

/// Returns whether the input must wait. It is then retried.
bool Connection::wait_for_memory() {
  if (!is_input_delayed() || (input_due_ && thread_.clock().now() >= *input_due_)) {
    input_due_.reset();
    return false;
  }
  hooks_.memory->note(0);  // Only a new sample shows that the shortage has ended.
  input_delayed_at_ = thread_.clock().now();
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
  if (hooks_.receive_buffers != nullptr)
    hooks_.receive_buffers->prepare_read(socket_->native_handle());
  const IoOutcome got = stream_->read(buffer);
  written_since_read_ = 0;
  // TLS stops reading before the buffer is full, but not while half of a large one is free.
  const bool input_exhausted =
      !got.needs_room && got.bytes < buffer.size() / 2 && !stream_->has_more();
  if (got.kind == IoOutcome::Kind::kWouldBlock) return;
  if (got.kind == IoOutcome::Kind::kEnd) return take_end();
  if (got.kind == IoOutcome::Kind::kBroken) return close(broken(got));
  read_since_update_ += got.bytes;
  if (read_since_update_ >= kBytesPerBufferUpdate) update_receive_buffer();
  if (lingering_) return;
  backlog_ = take_share(ByteView(buffer.data(), got.bytes));
  if (input_exhausted || hooks_.busy == nullptr) return;
  input_waits_ = true;
  yield_turn();
}

void Connection::update_receive_buffer() {
  read_since_update_ = 0;
  if (hooks_.receive_buffers == nullptr) return;
  hooks_.receive_buffers->update(socket_->native_handle(), hooks_.memory->receive_buffer_bytes());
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

}  // namespace truss::net
