#include "truss/tool/bus_error.h"

#include <unistd.h>

#include <csignal>
#include <cstring>
#include <string_view>

#include "truss/tool/exit_code.h"
#include "truss/tool/unfinished.h"

namespace truss::tool {
namespace {

const char* name_of_program = "";

void write_stderr(std::string_view text) {
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

void on_bus_error(int) {
  write_stderr({name_of_program, std::strlen(name_of_program)});
  write_stderr(
      ": cannot read the file: the disk reported an I/O error, or another process truncated the "
      "file; try again");
  // Calling give_up() is safe: the signal comes from a read of the mapping, never from inside the
  // allocator or while the lock that give_up() takes is held.
  give_up("", kIo);
  write_stderr("\n");
  ::_exit(kIo);
}

}  // namespace

void end_on_bus_error(const char* program) {
  name_of_program = program;
  std::signal(SIGBUS, on_bus_error);
}

}  // namespace truss::tool
