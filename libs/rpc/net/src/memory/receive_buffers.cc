#include "memory/receive_buffers.h"

#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <climits>

namespace truss::net {
namespace {

/// Returns at least the initial size.
std::size_t receive_buffer_of(int socket) {
  int bytes = 0;
  socklen_t size = sizeof(bytes);
  ::getsockopt(socket, SOL_SOCKET, SO_RCVBUF, &bytes, &size);
  return std::max(static_cast<std::size_t>(bytes), ReceiveBuffers::kInitialBytes);
}

std::size_t unread_beyond(int socket, std::size_t bytes) {
  int unread = 0;
  ::ioctl(socket, FIONREAD, &unread);
  return std::max(static_cast<std::size_t>(unread), bytes) - bytes;
}

}  // namespace

void ReceiveBuffers::update(int socket, std::uint64_t pool_bytes) {
  const std::scoped_lock lock(mutex_);
  const Buffer before = buffers_[socket];
  const std::size_t bytes = receive_buffer_of(socket);
  record(socket, bytes, before.excess_bytes > 0 ? unread_beyond(socket, bytes) : 0);
  if (before.may_double && growth_bytes_ + excess_bytes_ + bytes <= pool_bytes)
    resize(socket, 2 * bytes);
  while (growth_bytes_ > pool_bytes) {
    const auto [largest, owner] = *by_size_.rbegin();
    resize(owner, std::max(largest / 2, kInitialBytes));
  }
  if (growth_bytes_ + excess_bytes_ > pool_bytes && buffers_.at(socket).bytes > before.bytes)
    resize(socket, before.bytes);
  is_nearly_used_up_ = growth_bytes_ + excess_bytes_ > pool_bytes / 4 * 3;
}

void ReceiveBuffers::prepare_read(int socket) {
  if (!is_nearly_used_up_) return;
  const std::scoped_lock lock(mutex_);
  const Buffer& buffer = buffers_[socket];
  if (buffer.bytes == kInitialBytes && !buffer.may_double) resize(socket, kInitialBytes);
}

void ReceiveBuffers::remove(int socket) {
  const std::scoped_lock lock(mutex_);
  record(socket, kInitialBytes, 0);
  by_size_.erase({kInitialBytes, socket});
  buffers_.erase(socket);
}

void ReceiveBuffers::record(int socket, std::size_t bytes, std::size_t excess_bytes) {
  Buffer& buffer = buffers_[socket];
  excess_bytes_ = excess_bytes_ + excess_bytes - std::exchange(buffer.excess_bytes, excess_bytes);
  if (bytes == buffer.bytes) return;
  by_size_.erase({buffer.bytes, socket});
  by_size_.emplace(bytes, socket);
  growth_bytes_ = growth_bytes_ + bytes - std::exchange(buffer.bytes, bytes);
}

/// The kernel doubles the requested size.
void ReceiveBuffers::resize(int socket, std::size_t bytes) {
  const int half = static_cast<int>(std::min<std::size_t>(bytes / 2, INT_MAX / 2));
  ::setsockopt(socket, SOL_SOCKET, SO_RCVBUF, &half, sizeof(half));
  const std::size_t granted = std::min(bytes, receive_buffer_of(socket));
  record(socket, granted, unread_beyond(socket, granted));
  buffers_.at(socket).may_double = granted / 2 == bytes / 2;
}

}  // namespace truss::net
