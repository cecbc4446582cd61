#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace truss::peer::testing {

/// A TCP relay between two ports on 127.0.0.1. It breaks a connection after a given number of
/// inbound bytes, a given number of times, and forwards all other traffic.
///
/// Thread: any. Internal threads move the bytes.
class Relay {
 public:
  Relay(const std::string& before, std::uint64_t break_after, int breaks)
      : target_(port_of(before)), break_after_(break_after), breaks_(breaks), listener_(open()) {
    sockaddr_in own = loopback(0);
    if (::bind(listener_, reinterpret_cast<const sockaddr*>(&own), sizeof own) != 0) std::abort();
    ::listen(listener_, 16);
    socklen_t length = sizeof own;
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&own), &length);
    url = "http://127.0.0.1:" + std::to_string(ntohs(own.sin_port));
    acceptor_ = std::thread([this] { accept(); });
  }
  ~Relay() {
    ending_ = true;
    acceptor_.join();
    for (std::thread& thread : connections_) thread.join();
    ::close(listener_);
  }
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  std::string url;
  std::atomic<std::uint64_t> carried{0};  ///< bytes received from clients
  std::atomic<int> broken{0};
  std::atomic<int> accepted{0};

 private:
  static int port_of(const std::string& url) { return std::stoi(url.substr(url.rfind(':') + 1)); }
  static int open() { return ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0); }
  static sockaddr_in loopback(int port) {
    sockaddr_in out{};
    out.sin_family = AF_INET;
    out.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    out.sin_port = htons(static_cast<std::uint16_t>(port));
    return out;
  }

  void accept() {
    while (!ending_) {
      pollfd waiting{listener_, POLLIN, 0};
      if (::poll(&waiting, 1, 50) <= 0) continue;
      const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
      if (client < 0) continue;
      ++accepted;
      connections_.emplace_back([this, client] { carry(client); });
    }
  }

  void carry(int client) {
    const int server = open();
    const sockaddr_in to = loopback(target_);
    bool open = ::connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0;
    for (std::uint64_t in = 0; open && !ending_;) {
      pollfd ends[2] = {{client, POLLIN, 0}, {server, POLLIN, 0}};
      if (::poll(ends, 2, 50) <= 0) continue;
      if (ends[1].revents != 0) open = move(server, client) > 0;
      if (!open || ends[0].revents == 0) continue;
      const ssize_t moved = move(client, server);
      open = moved > 0;
      in += static_cast<std::uint64_t>(std::max<ssize_t>(moved, 0));
      carried += static_cast<std::uint64_t>(std::max<ssize_t>(moved, 0));
      if (in >= break_after_ && broken < breaks_) {
        ++broken;
        wait_until_read(server);
        open = false;
      }
    }
    ::close(client);
    ::close(server);
  }

  /// The client learns of a break only after the server has read all that was carried. A server
  /// with a slow disk would otherwise still read the old connection when the client resumes.
  void wait_until_read(int server) const {
    ::shutdown(server, SHUT_WR);
    pollfd closed{server, POLLRDHUP, 0};
    while (!ending_ && ::poll(&closed, 1, 50) <= 0) {
    }
  }

  static ssize_t move(int from, int to) {
    char bytes[16384];
    const ssize_t got = ::recv(from, bytes, sizeof bytes, 0);
    for (ssize_t sent = 0; sent < got;) {
      const ssize_t n =
          ::send(to, bytes + sent, static_cast<std::size_t>(got - sent), MSG_NOSIGNAL);
      if (n <= 0) return -1;
      sent += n;
    }
    return got;
  }

  const int target_;
  const std::uint64_t break_after_;
  const int breaks_;
  const int listener_;
  std::atomic<bool> ending_{false};
  std::thread acceptor_;
  std::vector<std::thread> connections_;  ///< used by the accepting thread, then by the destructor
};

}  // namespace truss::peer::testing
