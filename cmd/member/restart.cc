#include "restart.h"

#include <sys/auxv.h>
#include <unistd.h>

namespace truss::member {

void restart_process(std::vector<std::string> words, std::string_view why, Logger& logger) {
  constexpr std::string_view kCounter = "_TRUSS_RESTARTS=";  // The value has one mark per restart.
  constexpr std::size_t kMaxRestarts = 3;
  std::string counter(kCounter);
  std::vector<char*> variables;
  for (char** line = environ; *line != nullptr; ++line) {
    if (std::string_view(*line).starts_with(kCounter)) {
      counter = *line;
    } else {
      variables.push_back(*line);
    }
  }
  if (counter.size() >= kCounter.size() + kMaxRestarts) return;
  counter += 'x';
  variables.insert(variables.end(), {counter.data(), nullptr});
  std::vector<char*> arguments(words.size() + 1);
  for (std::size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  // Only this level waits until the log has been written.
  logger.log(LogLevel::kFatal, "restarting in the same process to repair the database",
             {{"error", why}});
  // The path /proc/self/exe would change the name of the process.
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* program = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  // A descriptor that stayed open would keep its port or its file lock.
  ::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
  ::execve(program, arguments.data(), variables.data());
}

}  // namespace truss::member
