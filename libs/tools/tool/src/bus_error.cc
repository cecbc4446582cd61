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

void say(std::string_view text) {
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

void on_bus_error(int) {
  say({name_of_program, std::strlen(name_of_program)});
  say(": the file could not be read (I/O error, or it was cut short meanwhile: try again)");
  // The signal comes from a read of the mapping, never from inside the allocator or under the lock
  // that this takes.
  give_up("", kIo);
  say("\n");
  ::_exit(kIo);
}

}  // namespace

void end_on_bus_error(const char* program) {
  name_of_program = program;
  std::signal(SIGBUS, on_bus_error);
}

}  // namespace truss::tool
