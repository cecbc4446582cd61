#include "services/waiting_calls.h"

#include <utility>

#include "services/waiting_call.h"

namespace truss::api {

std::uint64_t WaitingCalls::add(std::weak_ptr<WaitingCall> call) {
  if (closed_) return 0;
  calls_.emplace(++last_id_, std::move(call));
  return last_id_;
}

void WaitingCalls::remove(std::uint64_t id) {
  calls_.erase(id);
  if (calls_.empty() && idle_) std::exchange(idle_, nullptr)();
}

void WaitingCalls::close(Task idle) {
  closed_ = true;
  if (idle) idle_ = std::move(idle);
  const auto open = calls_;  // A call may remove itself.
  for (const auto& [id, weak] : open) {
    if (const auto call = weak.lock()) call->shut_down();
  }
  if (calls_.empty() && idle_) std::exchange(idle_, nullptr)();
}

}  // namespace truss::api
