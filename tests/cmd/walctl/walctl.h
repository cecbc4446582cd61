#pragma once

#include <doctest/doctest.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "commands.h"
#include "truss/test_support/source_dir.h"

namespace truss::walctl_test {

/// The real machine. \param sleep  what happens while a log is followed; without it nothing may
/// wait
inline walctl::Environment environment(std::function<void(Duration)> sleep = {}) {
  static PosixFileSystem files;
  static tool::PosixNames names;
  static SystemClock clock;
  static SystemProcess process;
  return {files, names, clock, process, std::move(sleep)};
}

struct Run {
  int code = 0;
  std::string out;
  std::string err;
};

/// Real etcd starts on every directory that a test calls CLEAN or repaired: whoever promises that
/// is held to it here. Once a directory and command.
inline void check_start(const std::vector<std::string>& words, int code, const std::string& said) {
  static std::set<std::string> tried;
  const bool promises =
      code == 0 && words.size() > 1 && (words[0] == "fsck" || words[0] == "repair");
  if (!promises || std::ranges::count(words, "--dry-run") > 0) return;
  for (const std::string& word : words) {
    if (!word.starts_with("/") || !tried.insert(words[0] + word).second) continue;
    const bool not_yet =
        said.find("etcd 3.7 cannot start on this directory yet") != std::string::npos;
    const std::string command =
        truss::test_support::source_dir() + "/tests/e2e/repair/etcd_starts.py " +
        std::string(not_yet ? "--not-3.7 '" : "'") + word + "' >&2 </dev/null";
    const int status = std::system(command.c_str());
    const int end = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    if (end == 77) MESSAGE("SKIPPED: real etcd is not unpacked");
    CHECK_MESSAGE((end == 0 || end == 77), word);
  }
}

/// Runs walctl with these words.
inline Run run(const std::vector<std::string>& words) {
  std::ostringstream out;
  std::ostringstream err;
  tool::Console console{out, err};
  const int code = tool::run_tool(walctl::Commands(environment()).root(), words, console);
  check_start(words, code, out.str());
  return {code, out.str(), err.str()};
}

}  // namespace truss::walctl_test
