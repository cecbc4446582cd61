#pragma once

#include <cstddef>
#include <thread>

namespace truss::mvcc {

/// Yields the CPU after about every thousand records of a long read. Otherwise, Linux preempts the
/// reading thread only at the next scheduler tick, up to 4 ms after another thread was woken.
class LongRead {
 public:
  void read_one() {
    if (++read_ % kAtOnce == 0) std::this_thread::yield();
  }

 private:
  // More records than any caller reads while it blocks writers.
  static constexpr std::size_t kAtOnce = 1024;
  std::size_t read_ = 0;
};

}  // namespace truss::mvcc
