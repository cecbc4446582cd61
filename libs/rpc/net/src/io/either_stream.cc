#include "io/either_stream.h"

#include <sys/socket.h>

#include <cerrno>
#include <utility>

#include "tls/tls_stream.h"

namespace truss::net {
namespace {

constexpr char kHandshakeRecord = 0x16;

}  // namespace

EitherStream::EitherStream(std::shared_ptr<const TlsContext> context, int fd)
    : context_(std::move(context)), fd_(fd) {}

IoOutcome EitherStream::open() {
  if (chosen_ != nullptr) return chosen_->open();
  char first = 0;
  const ssize_t size = ::recv(fd_, &first, 1, MSG_PEEK);
  if (size == 0) return {.kind = IoOutcome::Kind::kEnd};
  if (size < 0) {
    const int error = errno;
    const bool later = error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
    if (later) return {.kind = IoOutcome::Kind::kWouldBlock};
    return {.kind = IoOutcome::Kind::kBroken, .sys_errno = error};
  }
  chosen_ = std::make_unique<SocketStream>(fd_);
  if (first == kHandshakeRecord) {
    chosen_ = std::make_unique<TlsStream>(std::move(context_), std::move(chosen_));
  }
  return chosen_->open();
}

void EitherStream::end_writing() {
  chosen_ != nullptr ? chosen_->end_writing() : SocketStream(fd_).end_writing();
}

}  // namespace truss::net
