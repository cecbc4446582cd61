#pragma once

#include <cstddef>
#include <thread>

namespace truss::mvcc {

/// Lets others have the processor every thousand records. By itself Linux takes it from a thread
/// that reads on and on only at the next tick, up to 4 ms after somebody else was woken.
class LongRead {
 public:
  void read_one() {
    if (++read_ % kAtOnce == 0) std::this_thread::yield();
  }

 private:
  static constexpr std::size_t kAtOnce = 1024;  // more than anybody reads under a lock of writers
  std::size_t read_ = 0;
};

}  // namespace truss::mvcc
