#include "restart.h"

#include <sys/auxv.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <sstream>

namespace truss::member {
namespace {

/// This environment variable lists the times of the recent restarts, in seconds of the monotonic
/// clock. It survives execve(), which lets the next run enforce the limit on restarts.
constexpr std::string_view kRestartTimes = "_TRUSS_RESTARTS=";

/// Returns the variable with this restart added, or an empty string if the limit is reached.
std::string add_restart(const std::string& times) {
  constexpr int kMaxRestarts = 3;
  constexpr std::int64_t kPeriodSeconds = 3600;
  const auto now = std::chrono::steady_clock::now().time_since_epoch() / std::chrono::seconds(1);
  std::string variable = std::string(kRestartTimes) + std::to_string(now);
  std::istringstream earlier(times);
  for (std::int64_t then = 0, count = 0; earlier >> then;) {
    if (then < now - kPeriodSeconds) continue;
    if (++count == kMaxRestarts) return {};
    variable.append(" ").append(std::to_string(then));
  }
  return variable;
}

/// The timer of a CPU profile would outlive its signal handler, and kill the new program.
void stop_profile_timer() {
  const itimerval off{};
  ::signal(SIGPROF, SIG_IGN);
  ::setitimer(ITIMER_PROF, &off, nullptr);
}

}  // namespace

bool has_restarted() {
  for (char** line = environ; *line != nullptr; ++line) {
    if (std::string_view(*line).starts_with(kRestartTimes)) return true;
  }
  return false;
}

void restart_process(std::vector<std::string> words, std::string_view why, Logger& logger) {
  std::string times;
  std::vector<char*> variables;
  for (char** line = environ; *line != nullptr; ++line) {
    if (std::string_view(*line).starts_with(kRestartTimes)) {
      times = *line + kRestartTimes.size();
    } else {
      variables.push_back(*line);
    }
  }
  std::string counter = add_restart(times);
  if (counter.empty()) return;
  variables.insert(variables.end(), {counter.data(), nullptr});
  std::vector<char*> arguments(words.size() + 1);
  for (std::size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  // The fatal level is used because only that level waits until the line has been written.
  logger.log(LogLevel::kFatal, "restarting in the same process to repair the database",
             {{"error", why}});
  // The program's original path is used, because /proc/self/exe would change the name of the
  // process.
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* program = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  // A descriptor that stayed open would keep its port or its file lock.
  ::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
  stop_profile_timer();
  ::execve(program, arguments.data(), variables.data());
}

}  // namespace truss::member
