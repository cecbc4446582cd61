#include "truss/proxy/gateway.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>

#include "truss/common/executor.h"

namespace truss::proxy {
namespace {

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  return address;
}

/// Reads to the end.
std::string read_all(int fd) {
  std::string out;
  char buffer[4096];
  for (ssize_t got = 0; (got = ::read(fd, buffer, sizeof(buffer))) > 0;) {
    out.append(buffer, static_cast<std::size_t>(got));
  }
  return out;
}

/// A server that reads until the client half-closes, then echoes the message after "got ".
class Echo {
 public:
  Echo() : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof(address);
    REQUIRE(::bind(fd_, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::listen(fd_, 10) == 0);
    ::getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    thread_ = std::thread([this] { serve(); });
  }
  ~Echo() {
    ::shutdown(fd_, SHUT_RDWR);
    thread_.join();
    ::close(fd_);
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  void serve() {
    for (int client = 0; (client = ::accept(fd_, nullptr, nullptr)) >= 0; ::close(client)) {
      const std::string all = "got " + read_all(client);
      for (std::size_t sent = 0; sent < all.size();) {
        const ssize_t n = ::send(client, all.data() + sent, all.size() - sent, MSG_NOSIGNAL);
        if (n <= 0) break;
        sent += static_cast<std::size_t>(n);
      }
    }
  }
  int fd_;
  std::uint16_t port_ = 0;
  std::thread thread_;
};

std::string ask(const std::string& address, const std::string& text) {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in to =
      loopback(static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
  REQUIRE(::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0);
  std::thread writer([&] {
    for (std::size_t sent = 0; sent < text.size();) {
      const ssize_t n = ::send(fd, text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
      if (n <= 0) break;
      sent += static_cast<std::size_t>(n);
    }
    ::shutdown(fd, SHUT_WR);
  });
  const std::string answer = read_all(fd);
  writer.join();
  ::close(fd);
  return answer;
}

struct Rig {
  explicit Rig(std::vector<Target> targets)
      : gateway({.listen_address = "127.0.0.1:0", .targets = std::move(targets)}, thread, clock,
                random, logger) {}
  SystemClock clock;
  NullLogger logger;
  SeededRandom random{1};
  net::IoThread thread{"gateway", clock};
  Gateway gateway;
};

// etcd's gateway closes both directions as soon as one ends.
TEST_CASE("a client that half-closes still receives the whole response") {
  const Echo echo;
  Rig rig({{echo.address()}});
  const auto address = rig.gateway.start();
  REQUIRE(address.has_value());
  CHECK(ask(*address, "hello") == "got hello");
  const std::string large(8 << 20, 'x');
  CHECK(ask(*address, large) == "got " + large);
}

TEST_CASE("a connection goes to another member if the first is unreachable") {
  const Echo echo;
  std::string unreachable;
  {
    const Echo gone;
    unreachable = gone.address();
  }
  Rig rig({{unreachable}, {echo.address()}});
  const auto address = rig.gateway.start();
  REQUIRE(address.has_value());
  for (int i = 0; i < 3; ++i) CHECK(ask(*address, "hello") == "got hello");
}

TEST_CASE("a gateway rejects its own address as a target") {
  Rig rig({{"localhost:23790"}});
  Gateway gateway({.listen_address = "127.0.0.1:23790", .targets = {{"localhost:23790"}}},
                  rig.thread, rig.clock, rig.random, rig.logger);
  const auto started = gateway.start();
  REQUIRE_FALSE(started.has_value());
  CHECK(started.error().message.find("the proxy itself listens on") != std::string::npos);
}

}  // namespace
}  // namespace truss::proxy
