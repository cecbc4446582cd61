#pragma once

#include <deque>
#include <memory>

#include "io/io_thread_impl.h"
#include "truss/common/executor.h"

namespace truss::net {

/// In one turn (iteration) of an event loop, a connection reads and writes only a bounded amount,
/// called its share. This class queues the connections that have used up their share and have more
/// to do. Only one of them continues in each turn. A connection with little to do therefore waits
/// for one share at most, however many connections are busy.
///
/// Lives on: one net thread.
class BusyConnections final : public std::enable_shared_from_this<BusyConnections> {
 public:
  explicit BusyConnections(IoThread::Impl& loop) : loop_(loop) {}

  /// Runs `resume` in a later turn, after those that were added before.
  void add(Task resume);
  bool empty() const { return waiting_.empty(); }
  /// Drops the queued tasks.
  void stop() { waiting_.clear(); }

 private:
  void await_turn();
  void resume_first();

  IoThread::Impl& loop_;
  std::deque<Task> waiting_;
};

}  // namespace truss::net
