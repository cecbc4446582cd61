#include "links.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "socket_owner.h"
#include "truss/tool/child_process.h"

namespace truss::cluster {
namespace {

using namespace std::chrono_literals;

/// Member 0 is this process, which dials member 1, this process again as the server behind.
struct TwoMembers {
  TwoMembers() { links.set_pid(0, ::getpid()); }
  ~TwoMembers() {
    for (const int fd : {listener, dialled, served}) ::close(fd);
  }
  void connect() {
    sockaddr_in address = loopback(ports[1].dialled);
    dialled = ::socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(::connect(dialled, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
    served = ::accept(listener, nullptr, nullptr);
    REQUIRE(served >= 0);
  }

  /// The server has its port from the start: one that is only found free can be found twice.
  static std::vector<Links::Ports> listen_and_choose(int listener) {
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof(address);
    REQUIRE(::bind(listener, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::listen(listener, 10) == 0);
    REQUIRE(::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size) == 0);
    std::vector<Links::Ports> chosen = {{tool::free_port(), tool::free_port()},
                                        {tool::free_port(), tool::free_port()}};
    chosen[1].listens = ntohs(address.sin_port);
    while (chosen[1].dialled == chosen[0].dialled) chosen[1].dialled = tool::free_port();
    return chosen;
  }

  int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  std::vector<Links::Ports> ports = listen_and_choose(listener);
  Links links{ports};
  int dialled = -1;
  int served = -1;
};

void send(int fd, const std::string& bytes) {
  REQUIRE(::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
          static_cast<ssize_t>(bytes.size()));
}

/// What comes within `patience`: bytes, `end` at the end of the stream or its reset, `nothing`.
std::string receive(int fd, int patience_ms) {
  pollfd polled{fd, POLLIN, 0};
  if (::poll(&polled, 1, patience_ms) == 0) return "nothing";
  char bytes[100];
  const ssize_t size = ::recv(fd, bytes, sizeof(bytes), 0);
  return size <= 0 ? "end" : std::string(bytes, static_cast<std::size_t>(size));
}

constexpr int kLong = 5000;
constexpr int kShort = 50;

TEST_CASE("bytes pass both ways, and the dialler is known") {
  TwoMembers two;
  two.connect();
  send(two.dialled, "there");
  CHECK(receive(two.served, kLong) == "there");
  send(two.served, "back");
  CHECK(receive(two.dialled, kLong) == "back");
  CHECK(two.links.attributed() == 1);
  ::shutdown(two.dialled, SHUT_WR);
  CHECK(receive(two.served, kLong) == "end");
  send(two.served, "still");
  CHECK(receive(two.dialled, kLong) == "still");
}

TEST_CASE("connections from one port to two places are told apart, on 127.0.0.1 and elsewhere") {
  const std::uint32_t places[] = {INADDR_LOOPBACK, INADDR_LOOPBACK + 1};
  const int ports[] = {tool::free_port(), tool::free_port()};
  const int from = tool::free_port();
  std::uint64_t inodes[2];
  std::vector<int> sockets;
  for (int i = 0; i < 2; ++i) {
    sockaddr_in there = loopback(ports[i]);
    there.sin_addr.s_addr = htonl(places[i]);
    const int listener = sockets.emplace_back(::socket(AF_INET, SOCK_STREAM, 0));
    REQUIRE(::bind(listener, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0);
    REQUIRE(::listen(listener, 1) == 0);
    const int dialled = sockets.emplace_back(::socket(AF_INET, SOCK_STREAM, 0));
    const int yes = 1;
    ::setsockopt(dialled, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
    sockaddr_in here = loopback(from);
    REQUIRE(::bind(dialled, reinterpret_cast<sockaddr*>(&here), sizeof(here)) == 0);
    REQUIRE(::connect(dialled, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0);
    struct stat file;
    REQUIRE(::fstat(dialled, &file) == 0);
    inodes[i] = file.st_ino;
  }
  CHECK(inodes_of_connections({{from, ports[0]}, {from, ports[1]}, {from, 1}}) ==
        std::vector<std::uint64_t>{inodes[0], inodes[1], 0});
  for (const int fd : sockets) ::close(fd);
}

TEST_CASE("held bytes arrive after the cut; the other direction is open") {
  TwoMembers two;
  two.connect();
  two.links.cut(0, 1, Cut::kHold);
  send(two.dialled, "late");
  CHECK(receive(two.served, kShort) == "nothing");
  send(two.served, "back");
  CHECK(receive(two.dialled, kLong) == "back");
  two.links.heal();
  CHECK(receive(two.served, kLong) == "late");
}

TEST_CASE("swallowed bytes never arrive, and break the connection after the cut") {
  TwoMembers two;
  two.connect();
  two.links.cut(1, 0, Cut::kSwallow);
  send(two.served, "gone");
  CHECK(receive(two.dialled, kShort) == "nothing");
  send(two.dialled, "there");
  CHECK(receive(two.served, kLong) == "there");
  two.links.heal();
  CHECK(receive(two.dialled, kLong) == "end");
}

TEST_CASE("a half-closed direction ends, the other goes on") {
  TwoMembers two;
  two.connect();
  two.links.cut(0, 1, Cut::kHalfClose);
  CHECK(receive(two.served, kLong) == "end");
  send(two.served, "back");
  CHECK(receive(two.dialled, kLong) == "back");
}

TEST_CASE("a connection made during a cut is cut, too") {
  TwoMembers two;
  two.links.cut(0, 1, Cut::kHold);
  two.connect();
  send(two.dialled, "late");
  CHECK(receive(two.served, kShort) == "nothing");
  two.links.heal();
  CHECK(receive(two.served, kLong) == "late");
}

TEST_CASE("a line with a limit takes its time, and one that is dropped ends at both ends") {
  TwoMembers two;
  two.links.limit(1, 1'000'000);
  two.connect();
  const auto began = std::chrono::steady_clock::now();
  send(two.dialled, std::string(200'000, 'x'));
  for (std::size_t got = 0; got < 200'000;) {
    const std::string bytes = receive(two.served, kLong);
    REQUIRE(bytes != "nothing");
    got += bytes.size();
  }
  CHECK(std::chrono::steady_clock::now() - began > 150ms);
  two.links.drop(1);
  CHECK(receive(two.served, kLong) == "end");
  CHECK(receive(two.dialled, kLong) == "end");
}

TEST_CASE("connections of strangers are never cut") {
  TwoMembers two;
  two.links.set_pid(0, 1);
  two.connect();
  two.links.cut(0, 1, Cut::kHold);
  send(two.dialled, "through");
  CHECK(receive(two.served, kLong) == "through");
  CHECK(two.links.attributed() == 0);
}

}  // namespace
}  // namespace truss::cluster
