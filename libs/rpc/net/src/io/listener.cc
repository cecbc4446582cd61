#include "io/listener.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/ip/tcp.hpp>
#include <cerrno>
#include <cstring>
#include <memory>

#include "io/host_port.h"

namespace truss::net {
namespace {

constexpr int kBacklog = 4096;
constexpr int kAcceptsPerTurn = 16;
constexpr auto kPauseWithoutDescriptors = std::chrono::milliseconds(100);

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
};

/// Go's lower-case text of an errno.
std::string go_error(int error) {
  std::string text = std::strerror(error);
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z') text[0] = static_cast<char>(text[0] + 32);
  return text;
}

Result<SocketAddress> unix_address(const std::string& path) {
  SocketAddress out;
  sockaddr_un address{};
  if (path.empty() || path.size() >= sizeof(address.sun_path)) {
    return fail(Code::kInvalidArgument, "invalid unix socket path of " +
                                            std::to_string(path.size()) +
                                            " bytes (the length must be 1 to 107): " + path);
  }
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  std::memcpy(&out.storage, &address, sizeof(address));
  out.size = sizeof(address);
  return out;
}

/// As Go's Listen: `localhost` is 127.0.0.1 where /etc/hosts also has it for ::1. Waits for the
/// look-up of a name.
Result<SocketAddress> socket_address(const std::string& host, const std::string& port) {
  const auto number = port_number(port);
  if (!number) return fail(Code::kInvalidArgument, "invalid port");
  TRUSS_ASSIGN(const auto found, Resolver().await(LookupKind::kAddresses, {host}).front());
  std::error_code failed;
  const asio::ip::tcp::endpoint chosen(asio::ip::make_address(preferred_address(found), failed),
                                       *number);
  if (failed) return fail(Code::kInvalidArgument, failed.message());
  SocketAddress out;
  std::memcpy(&out.storage, chosen.data(), chosen.size());
  out.size = static_cast<socklen_t>(chosen.size());
  return out;
}

Result<SocketAddress> tcp_address(const std::string& text, bool passive) {
  const HostPort parts = split_host_port(text);
  if (!parts.port) {
    return fail(Code::kInvalidArgument, "address " + text + ": missing port in address");
  }
  if (parts.ambiguous) {
    return fail(Code::kInvalidArgument, "address " + text + ": too many colons in address");
  }
  std::string host(parts.host);
  const std::string port(*parts.port);
  if (host.empty()) host = passive ? "0.0.0.0" : "127.0.0.1";
  auto address = socket_address(host, port);
  if (address) return address;
  return fail(passive ? Code::kInvalidArgument : Code::kUnavailable,
              "address " + text + ": " + address.error().message);
}

bool is_unix(const std::string& address) { return address.starts_with("unix:"); }

Result<SocketAddress> parse_address(const std::string& address, bool passive) {
  if (!is_unix(address)) return tcp_address(address, passive);
  return unix_address(address.substr(5));
}

std::string address_text(const SocketAddress& address) {
  if (address.storage.ss_family == AF_UNIX) return "@";
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (::getnameinfo(address.get(), address.size, host.data(), host.size(), port.data(), port.size(),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "?";
  }
  const bool v6 = address.storage.ss_family == AF_INET6;
  const std::string name = host.data();
  constexpr std::string_view kMapped = "::ffff:";
  if (v6 && name.starts_with(kMapped)) return name.substr(kMapped.size()) + ":" + port.data();
  return v6 ? "[" + name + "]:" + port.data() : name + ":" + port.data();
}

Unexpected listen_failure(const std::string& address, const char* call, int error) {
  const char* network = is_unix(address) ? "unix" : "tcp";
  return fail(
      Code::kUnavailable,
      std::string("listen ") + network + " " + address + ": " + call + ": " + go_error(error),
      error);
}

Result<void> bind_socket(int fd, const SocketAddress& where, const std::string& address,
                         bool shares_port) {
  const int on = 1;
  const int off = 0;
  if (where.storage.ss_family != AF_UNIX) {
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (shares_port) ::setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
  }
  if (where.storage.ss_family == AF_INET6) {
    ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
  }
  if (::bind(fd, where.get(), where.size) != 0) return listen_failure(address, "bind", errno);
  if (::listen(fd, kBacklog) != 0) return listen_failure(address, "listen", errno);
  return {};
}

/// A process that was killed leaves its unix socket behind, at which nobody answers any more.
/// A connection to a file that is no socket is refused in the same way.
void remove_if_dead(const SocketAddress& where) {
  const char* const path = reinterpret_cast<const sockaddr_un&>(where.storage).sun_path;
  if (struct stat info{}; ::lstat(path, &info) != 0 || !S_ISSOCK(info.st_mode)) return;
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  const bool dead = ::connect(fd, where.get(), where.size) != 0 && errno == ECONNREFUSED;
  ::close(fd);
  if (dead) ::unlink(path);
}

Result<BoundSocket> open_listener(const SocketAddress& where, const std::string& address,
                                  bool shares_port) {
  const int fd = ::socket(where.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return listen_failure(address, "socket", errno);
  if (is_unix(address)) remove_if_dead(where);
  if (auto bound = bind_socket(fd, where, address, shares_port); !bound) {
    ::close(fd);
    return Unexpected(std::move(bound).error());
  }
  if (is_unix(address)) return BoundSocket{fd, address};
  SocketAddress real;
  real.size = sizeof(real.storage);
  ::getsockname(fd, real.get(), &real.size);
  return BoundSocket{fd, address_text(real)};
}

/// As Go's Listen: 0.0.0.0 is every address of the machine, IPv6 included, where the kernel has it.
bool is_every_ipv4(const SocketAddress& where) {
  return where.storage.ss_family == AF_INET &&
         reinterpret_cast<const sockaddr_in&>(where.storage).sin_addr.s_addr == INADDR_ANY;
}
in_port_t port_of(const SocketAddress& ipv4) {
  return reinterpret_cast<const sockaddr_in&>(ipv4.storage).sin_port;
}

SocketAddress every_address(in_port_t port) {
  SocketAddress out;
  auto& address = reinterpret_cast<sockaddr_in6&>(out.storage);
  address.sin6_family = AF_INET6;
  address.sin6_port = port;
  address.sin6_addr = in6addr_any;
  out.size = sizeof(address);
  return out;
}

bool lacks_ipv6(const Error& error) {
  return error.sys_errno == EAFNOSUPPORT || error.sys_errno == EADDRNOTAVAIL;
}

}  // namespace

Result<BoundSocket> bind_and_listen(const std::string& address, bool shares_port) {
  TRUSS_ASSIGN(const SocketAddress where, parse_address(address, true));
  if (is_every_ipv4(where)) {
    auto both = open_listener(every_address(port_of(where)), address, shares_port);
    if (both || !lacks_ipv6(both.error())) return both;
  }
  return open_listener(where, address, shares_port);
}

void remove_closed_socket(const std::string& address) {
  if (!is_unix(address)) return;
  if (const auto where = parse_address(address, true)) remove_if_dead(*where);
}

Result<int> start_connect(const std::string& address) {
  TRUSS_ASSIGN(const SocketAddress where, parse_address(address, false));
  const int fd = ::socket(where.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return fail_errno("socket", errno);
  if (::connect(fd, where.get(), where.size) != 0 && errno != EINPROGRESS) {
    const int error = errno;
    ::close(fd);
    return fail(Code::kUnavailable, "dial " + address + ": connect: " + go_error(error), error);
  }
  tune_socket(fd);
  return fd;
}

std::string peer_name(int fd) {
  SocketAddress peer;
  peer.size = sizeof(peer.storage);
  if (::getpeername(fd, peer.get(), &peer.size) != 0) return "?";
  return address_text(peer);
}

bool is_on_loopback(int fd) {
  SocketAddress own;
  own.size = sizeof(own.storage);
  if (::getsockname(fd, own.get(), &own.size) != 0) return false;
  const std::string text = address_text(own);
  return text.starts_with("127.0.0.1:") || text.starts_with("[::1]:");
}

bool is_on_network(int fd) {
  SocketAddress own;
  own.size = sizeof(own.storage);
  if (::getsockname(fd, own.get(), &own.size) != 0 || own.get()->sa_family == AF_UNIX) return false;
  return !is_on_loopback(fd) && !address_text(own).starts_with("127.");
}

void tune_socket(int fd, Duration keepalive) {
  const int on = 1;
  const auto seconds = static_cast<int>(std::max<std::int64_t>(
      1, std::chrono::duration_cast<std::chrono::seconds>(keepalive).count()));
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  ::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
}

void limit_unsent(int fd, std::size_t bytes) {
  const int limit = static_cast<int>(std::min<std::size_t>(bytes, 1u << 30));
  ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &limit, sizeof(limit));
}

Listener::Listener(IoThread::Impl& thread, int fd, Logger& logger,
                   std::function<void(int fd)> accepted)
    : thread_(thread), fd_(fd), logger_(logger), accepted_(std::move(accepted)) {}

Listener::~Listener() {
  if (!closed_) ::close(fd_);
}

void Listener::start() { wait(); }

void Listener::wait() {
  if (closed_) return;
  const auto waiter = make_waiter([self = shared_from_this()] { self->accept_some(); });
  thread_.sockets().await_read(fd_, waiter, false);
}

void Listener::accept_some() {
  for (int i = 0; i < kAcceptsPerTurn && !closed_; ++i) {
    const int fd = ::accept4(fd_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
      tune_socket(fd);
      accepted_(fd);
      continue;
    }
    if (errno == EINTR || errno == ECONNABORTED) continue;
    if (errno == EAGAIN || errno == EWOULDBLOCK) break;
    const std::string why = go_error(errno);
    logger_.warn("failed to accept a connection; retrying after a delay",
                 {{"error", std::string_view(why)}});
    thread_.post_at(thread_.clock().now() + kPauseWithoutDescriptors,
                    [self = shared_from_this()] { self->wait(); });
    return;
  }
  wait();
}

void Listener::close() {
  if (std::exchange(closed_, true)) return;
  thread_.sockets().remove(fd_);
  ::close(fd_);
}

}  // namespace truss::net
