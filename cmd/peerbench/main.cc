// peerbench: measures the channels between members, and what they stand on.
#include <cstdlib>

#include "commands.h"
#include "truss/common/input_files.h"
#include "truss/tool/arguments.h"
#include "truss/tool/next.h"

int main(int argc, char** argv) {
  using namespace truss;
  const std::vector<std::string> words = tool::take_arguments({argv, argv + argc});
  PosixFileSystem disk;
  InputFiles files(disk);
  ThreadRuntime runtime;
  tool::Console console = tool::system_console();
  std::vector<std::string> typed = {"peerbench"};
  typed.insert(typed.end(), argv + 1, argv + argc);  // Reports must not show the secrets either.
  const auto variable = [](const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return std::string(value != nullptr ? value : "");
  };
  const peerbench::Commands commands({files, runtime, tool::command_line(typed), variable});
  return tool::run_tool(commands.root(), words, console);
}
