// boltctl: looks into bolt files and mends them.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <thread>

#include "commands.h"
#include "truss/common/resource_limits.h"
#include "truss/tool/arguments.h"
#include "truss/tool/bus_error.h"
#include "truss/tool/lockless_readers.h"
#include "truss/tool/piped_input.h"

namespace {

using namespace truss;

Result<> keep_owner(const std::string& from, const std::string& to) {
  if (tool::names_piped_input(from)) return {};
  struct stat info {};
  if (::stat(from.c_str(), &info) != 0) return fail_errno("stat " + from, errno);
  if (::chmod(to.c_str(), info.st_mode & 07777) != 0) return fail_errno("chmod " + to, errno);
  if (::chown(to.c_str(), info.st_uid, info.st_gid) != 0) return fail_errno("chown " + to, errno);
  return {};
}

Result<> second_name(const std::string& from, const std::string& to) {
  if (::link(from.c_str(), to.c_str()) == 0) return {};
  return fail(Code::kUnimplemented, "cannot create a hard link to " + from);
}

bool same_file(const std::string& a, const std::string& b) {
  std::error_code none;
  return std::filesystem::equivalent(a, b, none);
}

std::string resident() {
  std::ifstream status("/proc/self/status");
  std::string out;
  for (std::string line; std::getline(status, line);) {
    if (!line.starts_with("RssAnon:") && !line.starts_with("RssFile:")) continue;
    std::erase(line, ' ');
    std::replace(line.begin(), line.end(), '\t', ' ');
    out += (out.empty() ? "" : ", ") + line;
  }
  return out;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words = tool::take_arguments({argv, argv + argc});
  tool::end_on_bus_error("boltctl");
  PosixFileSystem disk;
  tool::LocklessReaders readers(disk);
  tool::PipedInput files(readers);
  SystemClock clock;
  const unsigned threads = usable_cpus();
  const auto sleep = [](Duration duration) { std::this_thread::sleep_for(duration); };
  tool::Console console = tool::system_console();
  const boltctl::Commands commands(
      {files, clock, threads, keep_owner, resident, sleep, second_name, same_file});
  return tool::run_tool(commands.root(), words, console);
}
