#include "truss/tool/console.h"

#include <absl/strings/str_replace.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>

#include "standard_streams.h"
#include "truss/common/check.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"

namespace truss::tool {
namespace {

// A signal handler can reach nothing else.
volatile std::sig_atomic_t g_interrupts = 0;
bool g_flag_lives = false;

std::size_t terminal_columns() {
  constexpr std::size_t kIfUnknown = 80;
  winsize size{};
  const bool known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  return known ? size.ws_col : kIfUnknown;
}

}  // namespace

Console system_console() {
  program_names() = system_program_names();
  static auto* const output = new StandardOutput;  // outlives std::cout
  std::cout.rdbuf(output);
  static auto* const messages = new StandardError(*std::cerr.rdbuf());
  std::cerr.rdbuf(messages);
  std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the limit fails, and is told as any other
  const bool tty = ::isatty(STDOUT_FILENO) == 1;
  const char* no_color = std::getenv("NO_COLOR");
  return {std::cout,
          std::cerr,
          tty,
          ::isatty(STDERR_FILENO) == 1,
          tty && (no_color == nullptr || *no_color == '\0'),
          tty ? terminal_columns() : 0};
}

int report_error(Console& console, std::string_view program, const Error& error) {
  console.out.flush();
  const std::string next = next_or_help(error);
  // A name in the message must not look like a suggestion.
  console.err << program << ": "
              << absl::StrReplaceAll(message_of(error), {{"\nnext:", "\\nnext:"}}) << "\n";
  if (!next.empty()) console.err << "next: " << next << "\n";
  return exit_code_of(error);
}

InterruptFlag::InterruptFlag() {
  TRUSS_CHECK(!g_flag_lives);
  g_flag_lives = true;
  g_interrupts = 0;
  std::signal(SIGINT, [](int) { g_interrupts = 1; });
  std::signal(SIGTERM, [](int) { g_interrupts = 1; });
}

InterruptFlag::~InterruptFlag() {
  std::signal(SIGINT, SIG_DFL);
  std::signal(SIGTERM, SIG_DFL);
  g_flag_lives = false;
}

bool InterruptFlag::raised() const { return g_interrupts != 0; }

}  // namespace truss::tool
