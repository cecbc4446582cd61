#pragma once

#include <doctest/doctest.h>

#include <sstream>

#include "../../libs/bolt/support.h"
#include "commands.h"
#include "truss/tool/console.h"

namespace truss::bolttool::testing {

using bolt::testing::must;

/// What a command line gave.
struct Ran {
  int code = 0;
  std::string out;
  std::string err;
};

/// Runs `boltctl WORDS` on a file system. \param sleep  what happens while it waits
inline Ran run(FileSystem& fs, const std::vector<std::string>& words,
               const std::function<void(Duration)>& sleep = {}) {
  SystemClock clock;
  const boltctl::Commands commands({fs, clock, 2, {}, [] { return std::string(); }, sleep});
  std::ostringstream out, err;
  tool::Console console{out, err};
  Ran ran;
  ran.code = tool::run_tool(commands.root(), words, console);
  ran.out = out.str();
  ran.err = err.str();
  return ran;
}

}  // namespace truss::bolttool::testing
