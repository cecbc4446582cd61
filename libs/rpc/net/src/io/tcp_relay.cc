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

/// A busy connection's share of a turn.
constexpr int kPiecesPerTurn = 8;

/// Two sockets, each of which gets what the other says.
///
/// Lives on: the relay's thread. Handlers in the loop keep it alive until both ways are through.
class Joint final : public std::enable_shared_from_this<Joint> {
 public:
  using Descriptor = asio::posix::stream_descriptor;

  Joint(IoThread::Impl& thread, int one, int other, std::function<void()> closed)
      : thread_(thread),
        ends_{Descriptor(thread.context(), one), Descriptor(thread.context(), other)},
        closed_(std::move(closed)) {}

  void start() {
    pass(0);
    pass(1);
  }

  void close() {
    std::error_code ignored;
    for (Descriptor& end : ends_) end.close(ignored);
    if (const auto closed = std::exchange(closed_, nullptr)) closed();
  }

 private:
  struct Way {
    std::string rest;  ///< what the reader hasn't taken yet
    bool through = false;
  };

  /// Moves bytes from end `from` to the other until one of them has to be waited for.
  void pass(std::size_t from) {
    for (int i = 0; i < kPiecesPerTurn; ++i) {
      if (closed_ == nullptr || ways_[from].through) return;
      if (!write_rest(from) || !read_piece(from)) return;
    }
    wait(ends_[from], Descriptor::wait_read, from);
  }

  /// False if some of it is still there.
  bool write_rest(std::size_t from) {
    std::string& rest = ways_[from].rest;
    if (rest.empty()) return true;
    const std::size_t taken = write(from, rest);
    if (taken < rest.size()) {
      rest.erase(0, taken);
      return false;
    }
    std::string().swap(rest);
    return true;
  }

  /// What the kernel takes; what it doesn't take is waited for.
  std::size_t write(std::size_t from, ByteView bytes) {
    Descriptor& reader = ends_[1 - from];
    const ssize_t sent =
        ::send(reader.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && errno != EAGAIN && errno != EINTR) {
      close();
      return 0;
    }
    const std::size_t taken = sent < 0 ? 0 : static_cast<std::size_t>(sent);
    if (taken < bytes.size()) wait(reader, Descriptor::wait_write, from);
    return taken;
  }

  /// False if there is nothing now, or it wasn't taken whole.
  bool read_piece(std::size_t from) {
    const std::span<char> buffer = thread_.read_buffer();
    const ssize_t got = ::recv(ends_[from].native_handle(), buffer.data(), buffer.size(), 0);
    if (got == 0) return end_way(from);
    if (got < 0) {
      if (errno == EAGAIN || errno == EINTR) {
        wait(ends_[from], Descriptor::wait_read, from);
      } else {
        close();
      }
      return false;
    }
    const ByteView piece(buffer.data(), static_cast<std::size_t>(got));
    const std::size_t taken = write(from, piece);
    if (taken == piece.size()) return true;
    if (closed_ != nullptr) ways_[from].rest = piece.substr(taken);
    return false;
  }

  bool end_way(std::size_t from) {
    ways_[from].through = true;
    ::shutdown(ends_[1 - from].native_handle(), SHUT_WR);
    if (ways_[1 - from].through) close();
    return false;
  }

  void wait(Descriptor& end, Descriptor::wait_type what, std::size_t from) {
    end.async_wait(what, [self = shared_from_this(), from](const std::error_code& error) {
      self->thread_.turn([&] {
        if (!error) self->pass(from);
      });
    });
  }

  IoThread::Impl& thread_;
  std::array<Descriptor, 2> ends_;
  std::array<Way, 2> ways_;
  std::function<void()> closed_;  ///< null: closed
};

}  // namespace

/// Lives on: the relay's thread, but for its construction.
struct TcpRelay::Impl : std::enable_shared_from_this<TcpRelay::Impl> {
  Impl(IoThread::Impl& loop, Logger& log, TcpRoute& where, Duration patience)
      : thread(loop), logger(log), route(where), dial_timeout(patience) {}

  void take(int client);
  void lead(int client, std::vector<std::string> tried);
  void join(int client, int server);
  void dial(const std::string& address, Dialer::Done done);
  void stop();

  IoThread::Impl& thread;
  Logger& logger;
  TcpRoute& route;
  const Duration dial_timeout;
  std::vector<std::shared_ptr<Listener>> listeners;
  absl::flat_hash_set<std::shared_ptr<Dialer>> dialers;
  absl::flat_hash_set<int> waiting;  ///< clients that nobody has answered yet
  absl::flat_hash_set<std::shared_ptr<Joint>> joints;
  bool stopped = false;
};

void TcpRelay::Impl::take(int client) {
  waiting.insert(client);
  lead(client, {});
}

void TcpRelay::Impl::lead(int client, std::vector<std::string> tried) {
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
    lead(client, tried);
  });
}

void TcpRelay::Impl::dial(const std::string& address, Dialer::Done done) {
  auto [host, port] = split_address(address);
  // The dialer's own handlers keep it alive for a moment after it is done.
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
  const auto slot = std::make_shared<std::weak_ptr<Joint>>();
  const auto joint =
      std::make_shared<Joint>(thread, client, server, [this, slot] { joints.erase(slot->lock()); });
  *slot = joint;
  joints.insert(joint);
  joint->start();
}

void TcpRelay::Impl::stop() {
  stopped = true;
  for (const auto& listener : listeners) listener->close();
  for (const auto& dialer : std::exchange(dialers, {})) dialer->cancel();
  for (const int client : std::exchange(waiting, {})) ::close(client);
  for (const auto& joint : std::exchange(joints, {})) joint->close();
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
