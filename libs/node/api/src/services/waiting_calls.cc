#include "services/waiting_calls.h"

#include <utility>

#include "services/waiting_call.h"

namespace truss::api {

std::uint64_t WaitingCalls::add(std::weak_ptr<WaitingCall> call) {
  if (closed_) return 0;
  calls_.emplace(++last_id_, Entry{std::move(call)});
  return last_id_;
}

void WaitingCalls::remove(std::uint64_t id) {
  set_key(id, 0);
  calls_.erase(id);
  if (calls_.empty() && idle_) std::exchange(idle_, nullptr)();
}

void WaitingCalls::set_key(std::uint64_t id, std::int64_t create_revision) {
  const auto entry = calls_.find(id);
  if (entry == calls_.end()) return;
  by_key_.erase({std::exchange(entry->second.create_revision, create_revision), id});
  if (create_revision != 0) by_key_.emplace(create_revision, id);
}

std::shared_ptr<WaitingCall> WaitingCalls::find(
    std::int64_t create_revision, const std::function<bool(const WaitingCall&)>& suitable) const {
  if (closed_) return nullptr;
  for (auto it = by_key_.lower_bound({create_revision, 0});
       it != by_key_.end() && it->first == create_revision; ++it) {
    auto call = calls_.at(it->second).call.lock();
    if (call != nullptr && suitable(*call)) return call;
  }
  return nullptr;
}

void WaitingCalls::close(Task idle) {
  closed_ = true;
  if (idle) idle_ = std::move(idle);
  const auto open = calls_;  // A call may remove itself.
  for (const auto& [id, entry] : open) {
    if (const auto call = entry.call.lock()) call->shut_down();
  }
  if (calls_.empty() && idle_) std::exchange(idle_, nullptr)();
}

}  // namespace truss::api
