#include "truss/net/tcp_relay.h"

#include <absl/container/flat_hash_set.h>

#include <array>
#include <asio/write.hpp>
#include <utility>

#include "io/dialer.h"
#include "io/host_port.h"
#include "io/listener.h"
#include "io/run_and_wait.h"

namespace truss::net {
namespace {

/// Forwards data between two sockets in both directions.
///
/// Thread: the relay's. Pending handlers keep the object alive until both directions have closed.
class SocketPair final : public std::enable_shared_from_this<SocketPair> {
 public:
  SocketPair(IoThread::Impl& thread, Socket one, Socket other, std::function<void()> closed)
      : thread_(thread), ends_{std::move(one), std::move(other)}, closed_(std::move(closed)) {}

  void start() {
    await_input(0);
    await_input(1);
  }

  void close() {
    const auto closed = std::exchange(closed_, nullptr);
    if (closed == nullptr) return;
    std::error_code ignored;
    for (Socket& end : ends_) end.close(ignored);
    closed();
  }

 private:
  /// Waiting before reading lets idle connections do without a buffer.
  void await_input(std::size_t from) {
    ends_[from].async_wait(Socket::wait_read,
                           [self = shared_from_this(), from](std::error_code error) {
                             error ? self->close() : self->read_chunk(from);
                           });
  }

  void read_chunk(std::size_t from) {
    const std::span<char> buffer = thread_.read_buffer();
    const IoOutcome got = SocketStream(ends_[from]).read(buffer);
    if (got.kind == IoOutcome::Kind::kWouldBlock) return await_input(from);
    if (got.kind == IoOutcome::Kind::kEnd) return finish_direction(from);
    if (got.kind == IoOutcome::Kind::kBroken) return close();
    forward(from, ByteView(buffer.data(), got.bytes));
  }

  /// Only the bytes that the destination does not accept immediately are copied.
  void forward(std::size_t from, ByteView chunk) {
    const IoOutcome put = SocketStream(ends_[1 - from]).write(chunk);
    if (put.kind == IoOutcome::Kind::kBroken) return close();
    if (put.bytes == chunk.size()) return await_input(from);
    const auto rest = std::make_shared<const std::string>(chunk.substr(put.bytes));
    asio::async_write(ends_[1 - from], asio::buffer(*rest),
                      [self = shared_from_this(), from, rest](std::error_code error, std::size_t) {
                        error ? self->close() : self->await_input(from);
                      });
  }

  void finish_direction(std::size_t from) {
    SocketStream(ends_[1 - from]).end_writing();
    if (std::exchange(half_closed_, true)) close();
  }

  IoThread::Impl& thread_;
  std::array<Socket, 2> ends_;
  bool half_closed_ = false;
  std::function<void()> closed_;  ///< null once the sockets are closed
};

}  // namespace

/// Thread: the relay's, except for the constructor.
struct TcpRelay::Impl : std::enable_shared_from_this<TcpRelay::Impl> {
  Impl(IoThread::Impl& loop, Logger& log, TcpRoute& where, Duration timeout)
      : thread(loop), logger(log), route(where), dial_timeout(timeout) {}

  void take(Socket client);
  void connect_backend(const std::shared_ptr<Socket>& client, std::vector<std::string> tried);
  void join(Socket client, Socket server);
  void dial(const std::string& address, Dialer::Done done);
  void stop();

  IoThread::Impl& thread;
  Logger& logger;
  TcpRoute& route;
  const Duration dial_timeout;
  std::vector<std::shared_ptr<Listener>> listeners;
  absl::flat_hash_set<std::shared_ptr<Dialer>> dialers;
  absl::flat_hash_set<std::shared_ptr<SocketPair>> pairs;
  bool stopped = false;
};

void TcpRelay::Impl::take(Socket client) {
  std::error_code error;
  client.non_blocking(true, error);
  if (!error) connect_backend(std::make_shared<Socket>(std::move(client)), {});
}

void TcpRelay::Impl::connect_backend(const std::shared_ptr<Socket>& client,
                                     std::vector<std::string> tried) {
  const std::optional<std::string> address = route.next(tried);
  if (!address) return;  // Dropping the socket disconnects the client.
  tried.push_back(*address);
  dial(*address, [this, client, tried = std::move(tried)](Result<SocketPtr> server) {
    if (server) {
      route.reached(tried.back());
      return join(std::move(*client), std::move(**server));
    }
    route.failed(tried.back(), server.error());
    connect_backend(client, tried);
  });
}

void TcpRelay::Impl::dial(const std::string& address, Dialer::Done done) {
  auto [host, port] = split_address(address);
  // The callback finds its own dialer through `slot`. The dialer's running handler keeps it alive
  // briefly after it is erased here.
  const auto slot = std::make_shared<std::weak_ptr<Dialer>>();
  const auto dialer =
      std::make_shared<Dialer>(thread, host, port, [this, slot, done](Result<SocketPtr> socket) {
        dialers.erase(slot->lock());
        done(std::move(socket));
      });
  *slot = dialer;
  dialers.insert(dialer);
  dialer->start(thread.clock().now() + dial_timeout);
}

void TcpRelay::Impl::join(Socket client, Socket server) {
  tune_socket(server);
  const auto slot = std::make_shared<std::weak_ptr<SocketPair>>();
  const auto pair = std::make_shared<SocketPair>(thread, std::move(client), std::move(server),
                                                 [this, slot] { pairs.erase(slot->lock()); });
  *slot = pair;
  pairs.insert(pair);
  pair->start();
}

void TcpRelay::Impl::stop() {
  stopped = true;
  for (const auto& listener : std::exchange(listeners, {})) listener->close();
  for (const auto& dialer : std::exchange(dialers, {})) dialer->cancel();
  for (const auto& pair : std::exchange(pairs, {})) pair->close();
}

TcpRelay::TcpRelay(IoThread& thread, Logger& logger, TcpRoute& route, Duration dial_timeout)
    : impl_(std::make_shared<Impl>(thread.impl(), logger, route, dial_timeout)) {}

TcpRelay::~TcpRelay() { stop(); }

Result<std::string> TcpRelay::listen(const std::string& address) {
  const auto listener = std::make_shared<Listener>(impl_->thread, impl_->logger);
  TRUSS_TRY(listener->listen(address));
  run_and_wait(impl_->thread, [&] {
    impl_->listeners.push_back(listener);
    listener->start([impl = impl_.get()](Socket client) { impl->take(std::move(client)); });
  });
  return listener->address();
}

void TcpRelay::probe(const std::string& address, std::function<void(Result<> reached)> done) {
  impl_->thread.post([impl = impl_, address, done = std::move(done)] {
    if (impl->stopped) return;
    impl->dial(address, [done](Result<SocketPtr> socket) {
      if (!socket) return done(Unexpected(socket.error()));
      done({});
    });
  });
}

void TcpRelay::stop() {
  run_and_wait(impl_->thread, [this] {
    if (!impl_->stopped) impl_->stop();
  });
}

}  // namespace truss::net
