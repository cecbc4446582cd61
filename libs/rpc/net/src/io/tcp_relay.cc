#include "truss/net/tcp_relay.h"

#include <absl/container/flat_hash_set.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "io/dialer.h"
#include "io/host_port.h"
#include "io/listener.h"
#include "io/run_and_wait.h"

namespace truss::net {
namespace {

/// The maximum number of reads for one connection before other connections get a turn.
constexpr int kReadsPerTurn = 8;

/// Forwards data between two sockets in both directions.
///
/// Thread: the relay's. Pending handlers keep the object alive until both directions have closed.
class SocketPair final : public std::enable_shared_from_this<SocketPair> {
 public:
  SocketPair(IoThread::Impl& thread, int one, int other, std::function<void()> closed)
      : thread_(thread), ends_{one, other}, closed_(std::move(closed)) {}
  ~SocketPair() {
    if (closed_ == nullptr) return;
    for (const int end : ends_) ::close(end);
  }

  void start() {
    pass(0);
    pass(1);
  }

  void close() {
    const auto closed = std::exchange(closed_, nullptr);
    if (closed == nullptr) return;
    for (const int end : ends_) {
      thread_.sockets().remove(end);
      ::close(end);
    }
    closed();
  }

 private:
  struct Direction {
    std::string rest;  ///< bytes that the destination has not accepted yet
    bool finished = false;
  };

  /// Copies bytes from socket `from` to the other socket until either would block.
  void pass(std::size_t from) {
    for (int i = 0; i < kReadsPerTurn; ++i) {
      if (closed_ == nullptr || directions_[from].finished) return;
      if (!write_rest(from) || !read_chunk(from)) return;
    }
    await_input(from);
  }

  /// Writes the buffered bytes. Returns false if some remain.
  bool write_rest(std::size_t from) {
    std::string& rest = directions_[from].rest;
    if (rest.empty()) return true;
    const std::size_t taken = write(from, rest);
    if (taken < rest.size()) {
      rest.erase(0, taken);
      return false;
    }
    std::string().swap(rest);
    return true;
  }

  /// Returns how many bytes the kernel accepted. If that is not all of them, waits for the
  /// destination to become writable.
  std::size_t write(std::size_t from, ByteView bytes) {
    const int reader = ends_[1 - from];
    const ssize_t sent = ::send(reader, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && errno != EAGAIN && errno != EINTR) {
      close();
      return 0;
    }
    const std::size_t taken = sent < 0 ? 0 : static_cast<std::size_t>(sent);
    if (taken < bytes.size()) thread_.sockets().await_write(reader, resume(from));
    return taken;
  }

  /// Reads and forwards one chunk. Returns false if nothing was read or the write was partial.
  bool read_chunk(std::size_t from) {
    const std::span<char> buffer = thread_.read_buffer();
    const ssize_t got = ::recv(ends_[from], buffer.data(), buffer.size(), 0);
    if (got == 0) return finish_direction(from);
    if (got < 0) {
      if (errno == EAGAIN || errno == EINTR) {
        await_input(from);
      } else {
        close();
      }
      return false;
    }
    const ByteView chunk(buffer.data(), static_cast<std::size_t>(got));
    const std::size_t taken = write(from, chunk);
    if (taken == chunk.size()) return true;
    if (closed_ != nullptr) directions_[from].rest = chunk.substr(taken);
    return false;
  }

  bool finish_direction(std::size_t from) {
    directions_[from].finished = true;
    ::shutdown(ends_[1 - from], SHUT_WR);
    if (directions_[1 - from].finished) close();
    return false;
  }

  void await_input(std::size_t from) {
    thread_.sockets().await_read(ends_[from], resume(from), false);
  }

  std::shared_ptr<SocketWaiter> resume(std::size_t from) {
    return make_waiter([self = shared_from_this(), from] { self->pass(from); });
  }

  IoThread::Impl& thread_;
  const std::array<int, 2> ends_;
  std::array<Direction, 2> directions_;
  std::function<void()> closed_;  ///< null once the sockets are closed
};

}  // namespace

/// Thread: the relay's, except for the constructor.
struct TcpRelay::Impl : std::enable_shared_from_this<TcpRelay::Impl> {
  Impl(IoThread::Impl& loop, Logger& log, TcpRoute& where, Duration timeout)
      : thread(loop), logger(log), route(where), dial_timeout(timeout) {}

  void take(int client);
  void connect_backend(int client, std::vector<std::string> tried);
  void join(int client, int server);
  void dial(const std::string& address, Dialer::Done done);
  void stop();

  IoThread::Impl& thread;
  Logger& logger;
  TcpRoute& route;
  const Duration dial_timeout;
  std::vector<std::shared_ptr<Listener>> listeners;
  absl::flat_hash_set<std::shared_ptr<Dialer>> dialers;
  absl::flat_hash_set<int> waiting;  ///< clients that are not yet connected to a backend
  absl::flat_hash_set<std::shared_ptr<SocketPair>> pairs;
  bool stopped = false;
};

void TcpRelay::Impl::take(int client) {
  waiting.insert(client);
  connect_backend(client, {});
}

void TcpRelay::Impl::connect_backend(int client, std::vector<std::string> tried) {
  const std::optional<std::string> address = route.next(tried);
  if (!address) {
    waiting.erase(client);
    ::close(client);
    return;
  }
  tried.push_back(*address);
  dial(*address, [this, client, tried = std::move(tried)](Result<int> server) {
    if (server) {
      route.reached(tried.back());
      return join(client, *server);
    }
    route.failed(tried.back(), server.error());
    connect_backend(client, tried);
  });
}

void TcpRelay::Impl::dial(const std::string& address, Dialer::Done done) {
  auto [host, port] = split_address(address);
  // The dialer's pending handlers keep it alive briefly after it is erased here.
  const auto slot = std::make_shared<std::weak_ptr<Dialer>>();
  const auto dialer =
      std::make_shared<Dialer>(thread, host, port, [this, slot, done](Result<int> fd) {
        dialers.erase(slot->lock());
        done(std::move(fd));
      });
  *slot = dialer;
  dialers.insert(dialer);
  dialer->start(thread.clock().now() + dial_timeout);
}

void TcpRelay::Impl::join(int client, int server) {
  waiting.erase(client);
  tune_socket(server);
  const auto slot = std::make_shared<std::weak_ptr<SocketPair>>();
  const auto pair = std::make_shared<SocketPair>(thread, client, server,
                                                 [this, slot] { pairs.erase(slot->lock()); });
  *slot = pair;
  pairs.insert(pair);
  pair->start();
}

void TcpRelay::Impl::stop() {
  stopped = true;
  for (const auto& listener : listeners) listener->close();
  for (const auto& dialer : std::exchange(dialers, {})) dialer->cancel();
  for (const int client : std::exchange(waiting, {})) ::close(client);
  for (const auto& pair : std::exchange(pairs, {})) pair->close();
}

TcpRelay::TcpRelay(IoThread& thread, Logger& logger, TcpRoute& route, Duration dial_timeout)
    : impl_(std::make_shared<Impl>(thread.impl(), logger, route, dial_timeout)) {}

TcpRelay::~TcpRelay() { stop(); }

Result<std::string> TcpRelay::listen(const std::string& address) {
  TRUSS_ASSIGN(const BoundSocket bound, bind_and_listen(address));
  run_and_wait(impl_->thread, [this, fd = bound.fd] {
    const auto listener = std::make_shared<Listener>(
        impl_->thread, fd, impl_->logger, [impl = impl_.get()](int client) { impl->take(client); });
    impl_->listeners.push_back(listener);
    listener->start();
  });
  return bound.address;
}

void TcpRelay::probe(const std::string& address, std::function<void(Result<> reached)> done) {
  impl_->thread.post([impl = impl_, address, done = std::move(done)] {
    if (impl->stopped) return;
    impl->dial(address, [done](Result<int> fd) {
      if (!fd) return done(Unexpected(fd.error()));
      ::close(*fd);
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
