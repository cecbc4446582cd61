// snapctl: saves, checks, compares and restores snapshots.
#include <algorithm>
#include <cstdlib>
#include <thread>

#include "commands.h"
#include "truss/common/resource_limits.h"
#include "truss/tool/arguments.h"
#include "truss/tool/bus_error.h"
#include "truss/tool/lockless_readers.h"
#include "truss/tool/piped_input.h"

namespace {

constexpr unsigned kMaxThreads = 8;

std::string variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return "";
  // For the AWS CLI, an empty path means no file, and not the file in ~/.aws.
  const bool names_aws_file = name == "AWS_CONFIG_FILE" || name == "AWS_SHARED_CREDENTIALS_FILE";
  return names_aws_file && *value == '\0' ? "/dev/null" : value;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace truss;
  const std::vector<std::string> words = tool::take_arguments({argv, argv + argc});
  tool::end_on_bus_error("snapctl");
  tool::Console console = tool::system_console();
  PosixFileSystem disk;
  tool::LocklessReaders readers(disk);
  tool::PipedInput files(readers);
  tool::PosixNames names;
  SystemClock clock;
  const unsigned processors = std::min(usable_cpus(), kMaxThreads);
  const auto wait = [](Duration time) { std::this_thread::sleep_for(time); };
  const snapctl::Commands commands({files, clock, processors, wait, variable, &names, &files});
  return tool::run_tool(commands.root(), words, console);
}
