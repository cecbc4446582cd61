#include "io/either_stream.h"

#include <utility>

#include "tls/tls_stream.h"

namespace truss::net {
namespace {

constexpr char kHandshakeRecord = 0x16;

}  // namespace

EitherStream::EitherStream(std::shared_ptr<const TlsContext> context, Socket& socket)
    : context_(std::move(context)), socket_(socket) {}

IoOutcome EitherStream::open() {
  if (chosen_ != nullptr) return chosen_->open();
  char first = 0;
  std::error_code error;
  socket_.receive(asio::buffer(&first, 1), Socket::message_peek, error);
  if (error) return io_outcome(error, 0);
  chosen_ = std::make_unique<SocketStream>(socket_);
  if (first == kHandshakeRecord) {
    chosen_ = std::make_unique<TlsStream>(std::move(context_), std::move(chosen_));
  }
  return chosen_->open();
}

void EitherStream::end_writing() {
  chosen_ != nullptr ? chosen_->end_writing() : SocketStream(socket_).end_writing();
}

}  // namespace truss::net
