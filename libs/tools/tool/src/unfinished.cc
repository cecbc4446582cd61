#include "truss/tool/unfinished.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <mutex>
#include <thread>
#include <vector>

#include "truss/tool/exit_code.h"

namespace truss::tool {
namespace {

/// What is under way in this process. Signals reach nothing else.
struct UnderWay {
  std::mutex mutex;
  std::vector<std::string> paths;
  int undivided = 0;
  std::array<int, 2> pipe{-1, -1};  ///< from the signal handler to the thread that cleans up
};

UnderWay& under_way() {
  static auto* now = new UnderWay;  // outlives every thread
  return *now;
}

void on_signal(int) {
  const int before = errno;
  [[maybe_unused]] const ssize_t written = ::write(under_way().pipe[1], "x", 1);
  errno = before;
}

/// With the lock, held to the end of the process, so that nothing new is begun.
[[noreturn]] void end_now(const UnderWay& now, int exit_code) {
  // Whoever fills a folder may be quicker than its removal, once.
  for (int i = 0; i < 3; ++i) {
    std::error_code ignored;
    for (const std::string& path : now.paths) std::filesystem::remove_all(path, ignored);
  }
  ::_exit(exit_code);
}

void clean_up() {
  UnderWay& now = under_way();
  for (char byte = 0; ::read(now.pipe[0], &byte, 1) != 0;) {
    if (byte == 0) continue;  // interrupted itself
    const std::lock_guard lock(now.mutex);
    if (now.undivided > 0) {
      constexpr std::string_view kWhy = "\ninterrupted: finishing what can't be left half done\n";
      [[maybe_unused]] const ssize_t said = ::write(STDERR_FILENO, kWhy.data(), kWhy.size());
      byte = 0;
      continue;
    }
    end_now(now, kInterrupted);
  }
}

/// Takes a signal over unless the process was started to ignore it, or catches it already.
void watch(int number) {
  struct sigaction present {};
  if (::sigaction(number, nullptr, &present) != 0 || present.sa_handler != SIG_DFL) return;
  struct sigaction ours {};
  ours.sa_handler = on_signal;
  ours.sa_flags = SA_RESTART;
  ::sigaction(number, &ours, nullptr);
}

void begin() {
  static std::once_flag once;
  std::call_once(once, [] {
    ::signal(SIGPIPE, SIG_IGN);
    if (::pipe(under_way().pipe.data()) != 0) return;
    std::thread(clean_up).detach();
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) watch(number);
  });
}

}  // namespace

void outlive_closed_pipes() { begin(); }

void give_up(const std::string& why, int exit_code) {
  UnderWay& now = under_way();
  const std::lock_guard lock(now.mutex);
  if (now.undivided > 0) return;
  const std::string line = why + "\n";
  [[maybe_unused]] const ssize_t said = ::write(STDERR_FILENO, line.data(), line.size());
  end_now(now, exit_code);
}

Unfinished::Unfinished(std::string path) : path_(std::move(path)) {
  begin();
  const std::lock_guard lock(under_way().mutex);
  under_way().paths.push_back(path_);
}

Result<Unfinished> Unfinished::claimed(Result<Claim> (*claim)(FileSystem&, const std::string&),
                                       FileSystem& fs, const std::string& path) {
  begin();
  std::unique_lock lock(under_way().mutex);
  TRUSS_ASSIGN(Claim made, claim(fs, path));
  under_way().paths.push_back(path);
  lock.unlock();
  return Unfinished(path, std::move(made));
}

Unfinished::Unfinished(Unfinished&& other) noexcept
    : path_(std::move(other.path_)), claim_(std::move(other.claim_)) {
  other.path_.clear();
}

Unfinished::~Unfinished() {
  if (path_.empty()) return;
  const std::lock_guard lock(under_way().mutex);
  std::erase(under_way().paths, path_);
}

InterruptGuard::InterruptGuard() {
  begin();
  const std::lock_guard lock(under_way().mutex);
  ++under_way().undivided;
}

InterruptGuard::~InterruptGuard() {
  const std::lock_guard lock(under_way().mutex);
  --under_way().undivided;
}

}  // namespace truss::tool
