#pragma once

#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <string_view>
#include <vector>

#include "truss/common/executor.h"
#include "truss/common/round_robin_queue.h"

namespace truss::net {

/// Runs the steps of TLS handshakes, which cost a millisecond or more each, off the
/// event loops. Remote hosts take turns. So do the new and the started handshakes of each host,
/// because a backlog of new ones would otherwise make the started ones time out. A connection
/// queues one step at a time, so the limit on connections bounds the queue. Threads start when they
/// are first needed.
///
/// Thread: any.
class HandshakePool {
 public:
  explicit HandshakePool(std::size_t max_threads) : max_threads_(max_threads) {}
  ~HandshakePool() { stop(); }
  HandshakePool(const HandshakePool&) = delete;
  HandshakePool& operator=(const HandshakePool&) = delete;

  /// Queues `step`, which must not block. `host` is the remote address without the port. The
  /// caller runs the step itself if the pool has stopped or cannot start a thread.
  void run(std::string_view host, bool is_first_step, Task step);
  /// Runs the queued steps and joins the threads. Idempotent.
  void stop();

 private:
  bool provide_thread();
  void work();

  const std::size_t max_threads_;
  std::mutex mutex_;  // guards all below
  std::condition_variable changed_;
  RoundRobinQueue<Task, 2> steps_;
  std::vector<Thread> threads_;
  std::size_t idle_threads_ = 0;
  bool stopped_ = false;
};

}  // namespace truss::net
