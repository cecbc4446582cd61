#include "io/busy_connections.h"

#include <utility>

namespace truss::net {

void BusyConnections::add(Task resume) {
  waiting_.push_back(std::move(resume));
  if (waiting_.size() == 1) await_turn();
}

void BusyConnections::await_turn() {
  loop_.post_as_event([self = shared_from_this()] { self->resume_first(); });
}

void BusyConnections::resume_first() {
  if (waiting_.empty()) return;
  Task resume = std::move(waiting_.front());
  waiting_.pop_front();
  if (!waiting_.empty()) await_turn();
  resume();
}

}  // namespace truss::net
