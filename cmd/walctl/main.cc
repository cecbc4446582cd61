// walctl: looks into etcd's write-ahead log, judges it, and mends it.
#include <thread>

#include "commands.h"
#include "truss/common/input_files.h"
#include "truss/tool/arguments.h"
#include "truss/tool/bus_error.h"
#include "truss/tool/lockless_readers.h"

int main(int argc, char** argv) {
  using namespace truss;
  const std::vector<std::string> words = tool::take_arguments({argv, argv + argc});
  tool::end_on_bus_error("walctl");
  PosixFileSystem disk;
  tool::LocklessReaders readers(disk);
  InputFiles files(readers);
  tool::PosixNames names;
  SystemClock clock;
  SystemProcess process;
  const auto sleep = [](Duration duration) { std::this_thread::sleep_for(duration); };
  tool::Console console = tool::system_console();
  const walctl::Commands commands({files, names, clock, process, sleep});
  return tool::run_tool(commands.root(), words, console);
}
