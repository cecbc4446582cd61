#include "io/busy_connections.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <utility>

#include "truss/common/check.h"

namespace truss::net {

BusyConnections::BusyConnections(SocketSet& sockets)
    : sockets_(sockets), eventfd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  TRUSS_CHECK(eventfd_ >= 0, "cannot create an event loop; raise ulimit -n");
}

BusyConnections::~BusyConnections() { ::close(eventfd_); }

void BusyConnections::add(Task resume) {
  waiting_.push_back(std::move(resume));
  if (waiting_.size() == 1) sockets_.await_write(eventfd_, shared_from_this());
}

void BusyConnections::socket_writable() {
  if (waiting_.empty()) return;
  Task resume = std::move(waiting_.front());
  waiting_.pop_front();
  if (!waiting_.empty()) sockets_.await_write(eventfd_, shared_from_this());
  resume();
}

void BusyConnections::stop() {
  waiting_.clear();
  sockets_.remove(eventfd_);
}

}  // namespace truss::net
