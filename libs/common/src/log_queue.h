#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "truss/common/clock.h"
#include "truss/common/log.h"

namespace truss {

/// Writes log lines on its own thread, so that a hung disk or a full pipe cannot stop the threads
/// that log. While the output is responsive, push() returns after the line has been written, so
/// that a crash loses no line. Otherwise lines wait in memory, and are dropped beyond a limit.
///
/// Thread: any.
class LogQueue {
 public:
  struct Output {
    std::function<void(LogLevel, const std::string& line)> write;
    /// Runs when the output has caught up after `lines` lines were dropped.
    std::function<void(std::uint64_t lines)> record_loss;
  };
  struct Limits {
    Duration patience = std::chrono::milliseconds(100);  ///< an output that takes longer is stalled
    Duration stop_timeout = std::chrono::seconds(2);     ///< for fatal lines and the destructor
    std::size_t queued_bytes = 4U << 20;
  };

  /// `output` must own what it uses, because a write that hangs outlives this object.
  LogQueue(Output output, Limits limits);
  ~LogQueue();
  LogQueue(const LogQueue&) = delete;
  LogQueue& operator=(const LogQueue&) = delete;

  void push(LogLevel level, std::string line);

 private:
  struct Shared {
    void drain();

    Output output;
    Limits limits;
    std::mutex mutex;  // guards the rest
    std::condition_variable changed;
    std::deque<std::pair<LogLevel, std::string>> lines;
    std::size_t bytes = 0;
    std::uint64_t pushed = 0;
    std::uint64_t written = 0;
    std::uint64_t dropped = 0;
    bool stalled = false;  ///< push() does not wait until a quick write has emptied the queue
    bool stopping = false;
    bool stopped = false;
  };

  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::thread thread_;
};

}  // namespace truss
