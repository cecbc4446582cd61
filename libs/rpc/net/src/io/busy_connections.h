#pragma once

#include <deque>
#include <memory>

#include "io/socket_set.h"
#include "truss/common/executor.h"

namespace truss::net {

/// The connections of one event loop that have used up their share of a turn and have more to read
/// or write. Only one of them continues in each turn. A connection with little to do therefore
/// waits for one share at most, however many connections are busy.
///
/// Lives on: one net thread.
class BusyConnections final : public SocketWaiter,
                              public std::enable_shared_from_this<BusyConnections> {
 public:
  explicit BusyConnections(SocketSet& sockets);
  ~BusyConnections() override;
  BusyConnections(const BusyConnections&) = delete;
  BusyConnections& operator=(const BusyConnections&) = delete;

  /// Runs `resume` in a later turn, after those that were added before.
  void add(Task resume);
  bool empty() const { return waiting_.empty(); }
  /// Drops what waits and leaves the event loop.
  void stop();

 private:
  void socket_readable() override {}
  void socket_writable() override;

  SocketSet& sockets_;
  /// It is always writable, so waiting for it lets the sockets that are ready go first.
  const int eventfd_;
  std::deque<Task> waiting_;
};

}  // namespace truss::net
