#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <latch>
#include <string>
#include <thread>

#include "truss/common/check.h"
#include "truss/common/crash_log.h"
#include "truss/common/process.h"

using namespace truss;

namespace {

/// Ends the process with a fatal error while another thread logs without a pause.
[[noreturn]] void fail_while_logging() {
  LogOptions options;
  options.outputs = {"stderr"};
  log_crashes(options);
  const auto logger = open_log(options).value();
  std::latch logging(1);
  const std::jthread chatter([&] {
    logger->warn("still running");
    logging.count_down();
    while (true) logger->warn("still running");
  });
  logging.wait();
  SystemProcess().fatal("the cause");
}

std::string read_until_closed(const std::array<int, 2>& ends) {
  ::close(ends[1]);
  std::string text;
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0; (size = ::read(ends[0], buffer.data(), buffer.size())) > 0;) {
    text.append(buffer.data(), static_cast<std::size_t>(size));
  }
  ::close(ends[0]);
  return text;
}

int exit_code_of(pid_t child) {
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  return WEXITSTATUS(status);
}

std::string log_of_fatal_exit() {
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    fail_while_logging();
  }
  std::string log = read_until_closed(ends);
  CHECK(exit_code_of(child) == 1);
  return log;
}

/// Calls `end` in a child process whose standard error is a full pipe, and which also logs to
/// `file`. The child exits with code 99 if it survives for a minute.
pid_t end_with_stalled_log(int file, void (*end)()) {
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child > 0) return child;
  std::thread([] {
    ::poll(nullptr, 0, 60'000);
    ::_exit(99);
  }).detach();
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) ::_exit(98);
  const std::string filler(static_cast<std::size_t>(::fcntl(ends[1], F_GETPIPE_SZ)), 'x');
  if (::write(ends[1], filler.data(), filler.size()) < 0) ::_exit(98);
  ::dup2(ends[1], STDERR_FILENO);
  ::dup2(file, STDOUT_FILENO);
  std::signal(SIGABRT, SIG_DFL);  // doctest has its own handler.
  std::signal(SIGALRM, SIG_IGN);  // The member ignores this signal.
  LogOptions options;
  options.outputs = {"stdout", "stderr"};
  log_crashes(options);
  end();
  ::_exit(97);
}

}  // namespace

TEST_CASE("other threads stop logging when the process reports a fatal error") {
  for (int round = 0; round < 50; ++round) {
    const std::string log = log_of_fatal_exit();
    const std::size_t cause = log.find("the cause");
    REQUIRE(cause != std::string::npos);
    // A thread that the scheduler has suspended for too long may finish the line that it had begun.
    const std::string_view end = std::string_view(log).substr(cause);
    CHECK(end.find("still running") == end.rfind("still running"));
  }
}

TEST_CASE("a stalled log output does not keep a failed process alive") {
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  const std::array children = {
      end_with_stalled_log(ends[1], [] { SystemProcess().fatal("a sync failed"); }),
      end_with_stalled_log(ends[1], [] { TRUSS_CHECK(false, "a broken invariant"); }),
      end_with_stalled_log(ends[1], [] { std::raise(SIGABRT); })};
  const std::string log = read_until_closed(ends);
  for (const pid_t child : children) CHECK(exit_code_of(child) == 1);
  CHECK(log.contains("a sync failed"));
  CHECK(log.contains("a broken invariant"));
}
