#include "truss/tool/bus_error.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <string_view>

#include "truss/common/mapped_file.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/unfinished.h"

namespace truss::tool {
namespace {

const char* name_of_program = "";

void write_stderr(std::string_view text) {
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

void on_bus_error(int, siginfo_t* info, void*) {
  std::array<char, 1024> buffer{};
  const std::string_view path = file_mapped_at(info->si_addr, buffer);
  // visible_text() would allocate memory.
  std::ranges::replace_if(
      buffer, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  write_stderr({name_of_program, std::strlen(name_of_program)});
  write_stderr(": cannot read ");
  write_stderr(path.empty() ? "the file" : path);
  write_stderr(
      ": the disk reported an I/O error, or another process truncated the file; try again");
  // Calling give_up() is safe: the signal comes from a read of the mapping, never from inside the
  // allocator or while the lock that give_up() takes is held.
  give_up("", kIo);
  write_stderr("\n");
  ::_exit(kIo);
}

}  // namespace

void end_on_bus_error(const char* program) {
  name_of_program = program;
  struct sigaction action {};
  action.sa_sigaction = on_bus_error;
  action.sa_flags = SA_SIGINFO;
  ::sigaction(SIGBUS, &action, nullptr);
}

}  // namespace truss::tool
