#include "links.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "socket_owner.h"
#include "truss/common/check.h"

namespace truss::cluster {
namespace {

constexpr std::size_t kMostBuffered = 1 << 20;
constexpr std::size_t kPiece = 256 << 10;
/// A line with a limit holds little, and takes little at a time.
constexpr int kSlowLineHolds = 128 << 10;
constexpr std::size_t kSlowPiece = 16 << 10;

int listen_on(int port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const int yes = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  sockaddr_in address = loopback(port);
  TRUSS_CHECK(::bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
  TRUSS_CHECK(::listen(fd, 128) == 0);
  return fd;
}

/// A connection to a loopback port, which the kernel makes or refuses at once; -1 if refused.
int dial(int port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address = loopback(port);
  if (::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0) {
    ::close(fd);
    return -1;
  }
  ::fcntl(fd, F_SETFL, O_NONBLOCK);
  return fd;
}

void no_delay(int fd) {
  const int yes = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
}

}  // namespace

sockaddr_in loopback(int port) {
  sockaddr_in out{};
  out.sin_family = AF_INET;
  out.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  out.sin_port = htons(static_cast<std::uint16_t>(port));
  return out;
}

Links::Links(std::vector<Ports> ports)
    : ports_(std::move(ports)),
      pids_(ports_.size(), -1),
      cuts_(ports_.size() * ports_.size()),
      limits_(ports_.size()) {
  for (const Ports& p : ports_) listeners_.push_back(listen_on(p.dialled));
  TRUSS_CHECK(::pipe2(wake_fds_, O_CLOEXEC | O_NONBLOCK) == 0);
  thread_ = std::thread([this] { run(); });
}

Links::~Links() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake();
  thread_.join();
  for (Connection& connection : connections_) connection.dead = true;
  drop_dead();
  for (const int fd : listeners_) ::close(fd);
  ::close(wake_fds_[0]);
  ::close(wake_fds_[1]);
}

void Links::wake() {
  if (::write(wake_fds_[1], "w", 1) < 0) return;  // full: it wakes anyway
}

void Links::set_pid(std::size_t index, pid_t pid) {
  const std::lock_guard lock(mutex_);
  pids_[index] = pid;
}

void Links::cut(std::size_t from, std::size_t to, Cut cut) {
  {
    const std::lock_guard lock(mutex_);
    cuts_[from * ports_.size() + to] = cut;
    for (Connection& connection : connections_) {
      for (Pipe& pipe : connection.pipes) {
        if (cut == Cut::kHalfClose && cut_of(pipe) == cut) half_close(connection, pipe);
      }
    }
  }
  wake();
}

void Links::heal() {
  {
    const std::lock_guard lock(mutex_);
    cuts_.assign(cuts_.size(), Cut::kOpen);
    for (Connection& connection : connections_) connection.dead |= connection.spoiled;
    drop_dead();
    ++healed_;
  }
  wake();
}

void Links::limit(std::size_t to, std::uint64_t bytes_per_second) {
  const std::lock_guard lock(mutex_);
  limits_[to] = bytes_per_second;
  const int holds = kSlowLineHolds;
  ::setsockopt(listeners_[to], SOL_SOCKET, SO_RCVBUF, &holds, sizeof(holds));
}

void Links::drop(std::size_t to) {
  {
    const std::lock_guard lock(mutex_);
    for (Connection& connection : connections_) connection.dead |= connection.pipes[0].to == to;
    drop_dead();
    ++healed_;
  }
  wake();
}

std::uint64_t Links::limit_of(const Pipe& pipe) const {
  return pipe.dialled && pipe.to != kNobody ? limits_[pipe.to] : 0;
}

bool Links::may_read(const Pipe& pipe, MonoTime now) const {
  const bool room = !pipe.ended && pipe.buffer.size() < kMostBuffered;
  return room && (limit_of(pipe) == 0 || now >= pipe.next);
}

int Links::patience(MonoTime now) const {
  constexpr int kStep = 2;
  for (const Connection& connection : connections_) {
    const Pipe& pipe = connection.pipes[0];
    if (limit_of(pipe) > 0 && now < pipe.next) return kStep;
  }
  return -1;
}

std::size_t Links::attributed() {
  const std::lock_guard lock(mutex_);
  std::size_t out = 0;
  for (const Connection& connection : connections_) out += connection.pipes[0].from != kNobody;
  return out;
}

void Links::set_tap(Tap tap, void* context) {
  const std::lock_guard lock(mutex_);
  tap_ = tap;
  tap_context_ = context;
}

Cut Links::cut_of(const Pipe& pipe) const {
  if (pipe.from == kNobody) return Cut::kOpen;
  return cuts_[pipe.from * ports_.size() + pipe.to];
}

void Links::accept_on(std::size_t index, std::vector<Connection*>& made) {
  for (;;) {
    const int fd = ::accept4(listeners_[index], nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) return;
    const int target = dial(ports_[index].listens);
    if (target < 0) {
      ::close(fd);
      continue;
    }
    no_delay(fd);
    no_delay(target);
    Connection& connection = *made.emplace_back(&connections_.emplace_back());
    connection.number = ++accepted_;
    connection.pipes[0] = {fd, target, kNobody, index, true, {}, false, false};
    connection.pipes[1] = {target, fd, index, kNobody, false, {}, false, false};
  }
}

void Links::attribute(const std::vector<Connection*>& made) {
  constexpr int kReadings = 3;  // the kernel's list may skip a line while others come and go
  std::vector<SocketPorts> ports;
  for (const Connection* connection : made) {
    sockaddr_in peer{};
    socklen_t size = sizeof(peer);
    ::getpeername(connection->pipes[0].from_fd, reinterpret_cast<sockaddr*>(&peer), &size);
    ports.push_back({ntohs(peer.sin_port), ports_[connection->pipes[0].to].dialled});
  }
  std::vector<std::uint64_t> inodes(made.size());
  for (int n = 0; n < kReadings && std::ranges::count(inodes, 0U) > 0; ++n) {
    const auto read = inodes_of_connections(ports);
    for (std::size_t i = 0; i < made.size(); ++i) inodes[i] = std::max(inodes[i], read[i]);
  }
  for (std::size_t i = 0; i < made.size(); ++i) {
    Pipe& there = made[i]->pipes[0];
    Pipe& back = made[i]->pipes[1];
    for (std::size_t m = 0; inodes[i] != 0 && m < pids_.size(); ++m) {
      if (pids_[m] > 0 && owns_socket(pids_[m], inodes[i])) there.from = back.to = m;
    }
    if (there.from == kNobody) there.to = back.from = kNobody;
  }
}

void Links::half_close(Connection& connection, Pipe& pipe) {
  ::shutdown(pipe.to_fd, SHUT_WR);
  pipe.buffer.clear();
  pipe.end_passed = true;
  connection.spoiled = true;
}

void Links::read_some(Connection& connection, Pipe& pipe) {
  thread_local std::array<char, kPiece> room;
  const std::uint64_t limit = limit_of(pipe);
  const ssize_t size = ::recv(pipe.from_fd, room.data(), limit > 0 ? kSlowPiece : kPiece, 0);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size <= 0) {
    pipe.ended = true;
    if (size < 0) connection.dead = true;
    return;
  }
  const std::string piece(room.data(), static_cast<std::size_t>(size));
  if (limit > 0) {
    const MonoTime now = std::chrono::steady_clock::now();
    pipe.next = std::max(pipe.next, now - std::chrono::milliseconds(20)) +
                std::chrono::nanoseconds(piece.size() * 1'000'000'000 / limit);
  }
  const Cut cut = cut_of(pipe);
  if (cut == Cut::kSwallow || cut == Cut::kHalfClose || pipe.end_passed) {
    connection.spoiled = true;
    return;
  }
  if (tap_ != nullptr) {
    tap_(tap_context_, {pipe.from, pipe.to, connection.number, pipe.dialled,
                        std::chrono::steady_clock::now(), &piece});
  }
  pipe.buffer += piece;
}

void Links::write_some(Connection& connection, Pipe& pipe) {
  const ssize_t size = ::send(pipe.to_fd, pipe.buffer.data(), pipe.buffer.size(), MSG_NOSIGNAL);
  if (size < 0 && errno != EAGAIN && errno != EINTR) connection.dead = true;
  if (size > 0) pipe.buffer.erase(0, static_cast<std::size_t>(size));
}

void Links::pump(Connection& connection, Pipe& pipe) {
  if (cut_of(pipe) == Cut::kHold) return;
  if (may_read(pipe, std::chrono::steady_clock::now())) read_some(connection, pipe);
  if (!pipe.buffer.empty()) write_some(connection, pipe);
  if (!pipe.ended || !pipe.buffer.empty() || pipe.end_passed) return;
  // a swallowed end of stream must not arrive either
  if (cut_of(pipe) != Cut::kOpen) return;
  ::shutdown(pipe.to_fd, SHUT_WR);
  pipe.end_passed = true;
}

void Links::drop_dead() {
  connections_.remove_if([](const Connection& connection) {
    const bool over = connection.pipes[0].end_passed && connection.pipes[0].ended &&
                      connection.pipes[1].end_passed && connection.pipes[1].ended;
    if (!connection.dead && !over) return false;
    ::close(connection.pipes[0].from_fd);
    ::close(connection.pipes[0].to_fd);
    return true;
  });
}

void Links::run() {
  std::vector<pollfd> polled;
  std::vector<std::pair<Connection*, Pipe*>> owners;
  for (;;) {
    polled.assign(1, {wake_fds_[0], POLLIN, 0});
    for (const int fd : listeners_) polled.push_back({fd, POLLIN, 0});
    const std::size_t fixed = polled.size();
    std::uint64_t healed_before = 0;
    int patience_ms = -1;
    owners.clear();
    {
      const std::lock_guard lock(mutex_);
      if (ending_) return;
      healed_before = healed_;
      const MonoTime now = std::chrono::steady_clock::now();
      patience_ms = patience(now);
      for (Connection& connection : connections_) {
        for (Pipe& pipe : connection.pipes) {
          if (cut_of(pipe) == Cut::kHold) continue;
          if (may_read(pipe, now)) {
            polled.push_back({pipe.from_fd, POLLIN, 0});
            owners.emplace_back(&connection, &pipe);
          }
          if (!pipe.buffer.empty()) {
            polled.push_back({pipe.to_fd, POLLOUT, 0});
            owners.emplace_back(&connection, &pipe);
          }
        }
      }
    }
    ::poll(polled.data(), polled.size(), patience_ms);
    const std::lock_guard lock(mutex_);
    char bytes[64];
    // heal() may have dropped connections that were polled
    if (polled[0].revents != 0 || healed_before != healed_) {
      while (::read(wake_fds_[0], bytes, sizeof(bytes)) > 0) {
      }
      // what was cut or healed decides anew; pending ends of streams pass now
      for (Connection& connection : connections_) {
        for (Pipe& pipe : connection.pipes) pump(connection, pipe);
      }
      drop_dead();
      continue;
    }
    for (std::size_t i = 0; i < owners.size(); ++i) {
      if (polled[fixed + i].revents != 0) pump(*owners[i].first, *owners[i].second);
    }
    std::vector<Connection*> made;
    for (std::size_t i = 0; i < listeners_.size(); ++i) {
      if (polled[1 + i].revents != 0) accept_on(i, made);
    }
    attribute(made);
    drop_dead();
  }
}

}  // namespace truss::cluster
