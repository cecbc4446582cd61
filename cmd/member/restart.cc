#include "restart.h"

#include <fcntl.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <iomanip>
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

/// This environment variable names a file in memory that holds the InputFiles::History. The
/// contents stay out of the environment and off the disk, because they include private keys.
constexpr const char* kRestartInputs = "_TRUSS_INPUTS";

/// Keeps the descriptors that `inputs` names open across execve(), and saves the contents of the
/// pipes. Returns the variable for the next run, or an empty string if there are no pipes.
Result<std::string> pass_on_inputs(const InputFiles::History& inputs) {
  std::ostringstream saved;
  bool has_pipe = false;
  for (const auto& [path, contents] : inputs) {
    if (const auto fd = named_descriptor(path)) ::fcntl(*fd, F_SETFD, 0);
    saved << std::quoted(path) << std::quoted(contents);
    has_pipe |= !contents.empty();
  }
  if (!has_pipe) return std::string();
  const std::string bytes = saved.str();
  const int fd = ::memfd_create("truss-inputs", 0);
  if (fd < 0 || ::pwrite(fd, bytes.data(), bytes.size(), 0) != std::ssize(bytes))
    return fail_errno("save the piped input files", errno);
  return std::string(kRestartInputs) + "=/dev/fd/" + std::to_string(fd);
}

}  // namespace

Result<InputFiles::History> inputs_before_restart() {
  InputFiles::History out;
  const char* const file = std::getenv(kRestartInputs);
  if (file == nullptr) return out;
  PosixFileSystem files;
  TRUSS_ASSIGN(const std::string bytes, read_file(files, file));
  if (const auto fd = named_descriptor(file)) ::close(*fd);
  ::unsetenv(kRestartInputs);
  std::istringstream saved(bytes);
  for (std::string path; saved >> std::quoted(path);) saved >> std::quoted(out[path]);
  return out;
}

bool has_restarted() {
  for (char** line = environ; *line != nullptr; ++line) {
    if (std::string_view(*line).starts_with(kRestartTimes)) return true;
  }
  return false;
}

void restart_process(std::vector<std::string> words, const InputFiles::History& inputs,
                     std::string_view why, Logger& logger) {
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
  auto passed = pass_on_inputs(inputs);
  if (!passed)
    return logger.log(LogLevel::kFatal, "failed to restart", {{"error", passed.error().message}});
  if (!passed->empty()) variables.push_back(passed->data());
  variables.insert(variables.end(), {counter.data(), nullptr});
  stop_profile_timer();
  ::execve(program, arguments.data(), variables.data());
}

}  // namespace truss::member
