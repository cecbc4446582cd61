#include "truss/tool/unfinished.h"

#include <doctest/doctest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"

using namespace truss;

namespace {

/// Runs `body` in a child process and returns its exit code. `body` sends itself a signal.
int code_of(const std::function<void()>& body) {
  const pid_t child = ::fork();
  if (child == 0) {
    for (const int number : {SIGINT, SIGTERM})
      std::signal(number, SIG_DFL);  // removes doctest's handlers
    body();
    ::_exit(0);
  }
  int status = 0;
  ::waitpid(child, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

}  // namespace

TEST_CASE("an interruption removes unfinished files and directories, and nothing else") {
  const test_support::TempDir dir;
  const int code = code_of([&] {
    std::filesystem::create_directories(dir / "made.part/inner");
    std::ofstream(dir / "made.part/inner/file") << "half";
    std::ofstream(dir / "done") << "whole";
    const tool::Unfinished folder(dir / "made.part");
    { const tool::Unfinished finished(dir / "done"); }
    ::raise(SIGTERM);
    ::sleep(60);
  });
  CHECK(code == tool::kInterrupted);
  CHECK_FALSE(std::filesystem::exists(dir / "made.part"));
  CHECK(std::filesystem::exists(dir / "done"));
}

TEST_CASE("guarded steps run to completion despite a signal or a closed pipe") {
  const test_support::TempDir dir;
  const int code = code_of([&] {
    const tool::Unfinished file(dir / "a");
    {
      const tool::InterruptGuard steps;
      std::ofstream(dir / "a") << "1";
      ::raise(SIGINT);
      int pipe[2];
      if (::pipe(pipe) != 0) ::_exit(9);
      ::close(pipe[0]);
      if (::write(pipe[1], "x", 1) != -1) ::_exit(8);
      std::ofstream(dir / "b") << "2";
    }
    ::usleep(50'000);  // A signal that arrived under the guard has no effect later either.
  });
  CHECK(code == 0);
  CHECK(std::filesystem::exists(dir / "b"));
}
