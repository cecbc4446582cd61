#pragma once

#include <vector>

#include "commands.h"

namespace truss::snaptool_test {

/// snapctl's commands on a disk; they don't wait, but what they would is noted.
struct Snapctl {
  explicit Snapctl(FileSystem& files)
      : commands({files, clock, 2, [this](Duration time) { waits.push_back(time); }}) {}
  const tool::Command& root() const { return commands.root(); }

  SystemClock clock;
  std::vector<Duration> waits;
  snapctl::Commands commands;
};

}  // namespace truss::snaptool_test
