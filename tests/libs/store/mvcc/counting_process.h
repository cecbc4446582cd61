#pragma once

#include <cstdlib>

#include "truss/common/process.h"

namespace truss::mvcc {

/// A process whose kernel counters the test sets.
struct CountingProcess final : Process {
  [[noreturn]] void fatal(std::string_view) override { std::abort(); }
  std::optional<std::uint64_t> major_faults() const override { return faults; }
  std::optional<ThreadIo> thread_io() const override { return io; }

  std::uint64_t faults = 0;
  ThreadIo io;
};

}  // namespace truss::mvcc
