#include "truss/tool/unfinished.h"

#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <mutex>
#include <thread>
#include <vector>

#include "truss/tool/exit_code.h"

// A signal handler cannot safely remove files, so on_signal() only writes one byte to a pipe. The
// thread clean_up() reads that byte. It ignores the interruption if an InterruptGuard exists, and
// otherwise removes all Unfinished paths (incomplete output files and directories) and exits.
namespace truss::tool {
namespace {

/// The operations in progress. This state is global because a signal handler takes no context.
struct ActiveOperations {
  std::mutex mutex;
  std::vector<std::string> paths;
  std::atomic<int> guard_count = 0;  ///< changed under the mutex, and read by the signal handler
  std::array<int, 2> pipe{-1, -1};   ///< from the signal handler to the thread that cleans up
};

ActiveOperations& active_operations() {
  static auto* active = new ActiveOperations;  // outlives every thread
  return *active;
}

/// The handler tells the thread whether a guard existed when the signal arrived, because the guard
/// may be gone by the time the thread runs.
constexpr char kGuarded = 'g';
constexpr char kUnguarded = 'u';

void on_signal(int) {
  const int before = errno;
  const char state = active_operations().guard_count > 0 ? kGuarded : kUnguarded;
  [[maybe_unused]] const ssize_t written = ::write(active_operations().pipe[1], &state, 1);
  errno = before;
}

/// Removes the incomplete paths and exits. The caller holds the lock until the process exits, so no
/// new operation can start.
[[noreturn]] void clean_up_and_exit(const ActiveOperations& active, int exit_code) {
  // Another thread may create a file in a directory while it is being removed, so try repeatedly.
  for (int i = 0; i < 3; ++i) {
    std::error_code ignored;
    for (const std::string& path : active.paths) std::filesystem::remove_all(path, ignored);
  }
  // Another thread may be about to open a removed file, which would create it again. Without any
  // descriptors, it cannot.
  const rlimit none{0, 0};
  ::setrlimit(RLIMIT_NOFILE, &none);
  for (const std::string& path : active.paths) ::unlink(path.c_str());
  ::_exit(exit_code);
}

void clean_up() {
  ActiveOperations& active = active_operations();
  for (char byte = 0; ::read(active.pipe[0], &byte, 1) != 0;) {
    if (byte == 0) continue;  // read() itself was interrupted by a signal
    const std::lock_guard lock(active.mutex);
    if (byte == kGuarded || active.guard_count > 0) {
      constexpr std::string_view kWhy =
          "\ninterrupt ignored: stopping now would leave the operation half done\n";
      [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, kWhy.data(), kWhy.size());
      byte = 0;
      continue;
    }
    clean_up_and_exit(active, kInterrupted);
  }
}

/// Installs the handler for a signal, unless the signal is already ignored or handled.
void watch(int number) {
  struct sigaction present {};
  if (::sigaction(number, nullptr, &present) != 0 || present.sa_handler != SIG_DFL) return;
  struct sigaction action {};
  action.sa_handler = on_signal;
  action.sa_flags = SA_RESTART;
  ::sigaction(number, &action, nullptr);
}

void begin() {
  static std::once_flag once;
  std::call_once(once, [] {
    ::signal(SIGPIPE, SIG_IGN);
    if (::pipe(active_operations().pipe.data()) != 0) return;
    std::thread(clean_up).detach();
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) watch(number);
  });
}

}  // namespace

void outlive_closed_pipes() { begin(); }

void give_up(const std::string& why, int exit_code) {
  ActiveOperations& active = active_operations();
  const std::lock_guard lock(active.mutex);
  if (active.guard_count > 0) return;
  const std::string line = why + "\n";
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, line.data(), line.size());
  clean_up_and_exit(active, exit_code);
}

Unfinished::Unfinished(std::string path) : path_(std::move(path)) {
  begin();
  const std::lock_guard lock(active_operations().mutex);
  active_operations().paths.push_back(path_);
}

Result<Unfinished> Unfinished::claimed(Result<Claim> (*claim)(FileSystem&, const std::string&),
                                       FileSystem& fs, const std::string& path) {
  begin();
  std::unique_lock lock(active_operations().mutex);
  TRUSS_ASSIGN(Claim made, claim(fs, path));
  active_operations().paths.push_back(path);
  lock.unlock();
  return Unfinished(path, std::move(made));
}

Unfinished::Unfinished(Unfinished&& other) noexcept
    : path_(std::move(other.path_)), claim_(std::move(other.claim_)) {
  other.path_.clear();
}

Unfinished::~Unfinished() {
  if (path_.empty()) return;
  const std::lock_guard lock(active_operations().mutex);
  std::erase(active_operations().paths, path_);
}

InterruptGuard::InterruptGuard() {
  begin();
  const std::lock_guard lock(active_operations().mutex);
  ++active_operations().guard_count;
}

InterruptGuard::~InterruptGuard() {
  const std::lock_guard lock(active_operations().mutex);
  --active_operations().guard_count;
}

}  // namespace truss::tool
