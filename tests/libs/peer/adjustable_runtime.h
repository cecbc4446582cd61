#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/executor.h"

namespace truss::peer::testing {

/// Real threads with a clock that a test can pause and advance, so that the machine's speed does
/// not decide whether a period has passed. The timers of executors keep to the kernel's clock.
///
/// Thread: any may read the clock, and one may adjust it.
class AdjustableRuntime final : public Runtime, private Clock {
 public:
  Clock& clock() override { return *this; }
  std::unique_ptr<Executor> make_executor(const std::string& name) override {
    return threads_.make_executor(name);
  }

  void pause_clock() { paused_at_ = system_.now(); }
  void resume_clock() { paused_at_ = MonoTime::max(); }
  void advance_clock(Duration time) { offset_ = offset_.load() + time; }

 private:
  MonoTime now() const override {
    return std::min(system_.now(), paused_at_.load()) + offset_.load();
  }
  WallTime wall() const override { return system_.wall(); }

  SystemClock system_;
  // A mutex would order all readers of the clock, and so hide their data races from TSan.
  std::atomic<MonoTime> paused_at_{MonoTime::max()};
  std::atomic<Duration> offset_{Duration::zero()};
  ThreadRuntime threads_;
};

}  // namespace truss::peer::testing
