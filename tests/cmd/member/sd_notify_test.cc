#include "sd_notify.h"

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "truss/common/testing/sim_runtime.h"

using namespace truss;
using namespace truss::member;
using namespace std::chrono_literals;

namespace {

/// systemd's end of the notification socket.
class Listener {
 public:
  Listener() {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path_.copy(address.sun_path, sizeof address.sun_path - 1);
    REQUIRE(bind(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    setenv("NOTIFY_SOCKET", path_.c_str(), 1);
  }
  ~Listener() {
    unsetenv("NOTIFY_SOCKET");
    close(fd_);
    std::filesystem::remove_all(folder_);
  }
  std::string next() {
    std::array<char, 64> text{};
    const auto size = recv(fd_, text.data(), text.size(), MSG_DONTWAIT);
    return size < 0 ? "" : std::string(text.data(), static_cast<std::size_t>(size));
  }

 private:
  std::string folder_ = mkdtemp(std::string("/tmp/truss-notify-XXXXXX").data());
  std::string path_ = folder_ + "/notify";
  int fd_ = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
};

}  // namespace

TEST_CASE("systemd is notified that the member is ready, and then that it is alive") {
  Listener systemd;
  testing::SimRuntime world(1);
  const auto loop = world.make_executor("loop");
  notify_ready(*loop, world.clock());
  notify_alive(*loop, world.clock());
  CHECK(systemd.next() == "READY=1");
  CHECK(systemd.next() == "WATCHDOG=1");
  CHECK(systemd.next().empty());
}

TEST_CASE(
    "the watchdog's interval is a third of what systemd waits, if it waits for this process") {
  CHECK(watchdog_interval() == 0s);
  setenv("WATCHDOG_USEC", "180000000", 1);
  CHECK(watchdog_interval() == 60s);
  setenv("WATCHDOG_PID", "1", 1);
  CHECK(watchdog_interval() == 0s);
  setenv("WATCHDOG_PID", std::to_string(getpid()).c_str(), 1);
  CHECK(watchdog_interval() == 60s);
  setenv("WATCHDOG_USEC", "soon", 1);
  CHECK(watchdog_interval() == 0s);
  unsetenv("WATCHDOG_USEC");
  unsetenv("WATCHDOG_PID");
}

TEST_CASE("the watchdog notifies systemd only while the member responds") {
  testing::SimRuntime world(1);
  const auto loop = world.make_executor("loop");
  int alive = 0;
  bool hangs = false;
  std::function<void()> open;
  auto watchdog = std::make_unique<Watchdog>(
      *loop, world.clock(), 10s,
      [&](std::function<void()> answered) {
        if (hangs) open = answered;
        if (!hangs) answered();
      },
      [&] { ++alive; });
  world.run_for(25s);
  CHECK(alive == 3);
  hangs = true;
  world.run_for(60s);
  CHECK(alive == 3);
  open();  // a late response still counts
  CHECK(alive == 4);
  watchdog.reset();
  hangs = false;
  world.run_for(60s);
  CHECK(alive == 4);
}
