#include "truss/mvcc/watch.h"

namespace truss::mvcc {
namespace {

std::size_t bytes_of(const EventList& events) {
  std::size_t bytes = 0;
  for (const Event& event : events) bytes += event.size_bytes();
  return bytes;
}

}  // namespace

bool WatchQueue::offer(WatchResponse& response, bool forced) {
  bool was_empty = false;
  if (response.event_bytes == 0) response.event_bytes = bytes_of(response.events);
  const std::size_t bytes = response.event_bytes;
  const std::size_t watches = 1 + response.others.size();
  {
    std::lock_guard lock(mutex_);
    const bool full = queue_.size() >= limit_ || (bytes_ > 0 && bytes_ + bytes > room_());
    if (full && !forced) return false;
    bytes_ += bytes;
    was_empty = queue_.empty();
    queue_.push_back(std::move(response));
  }
  if (was_empty && wake_) wake_(bytes * watches);
  return true;
}

std::size_t WatchQueue::batch_bytes() const {
  const std::size_t room = room_();
  return room < kRoom ? room : kMostReplayed;
}

std::optional<WatchResponse> WatchQueue::take() {
  std::lock_guard lock(mutex_);
  if (queue_.empty()) return std::nullopt;
  std::optional<WatchResponse> out(std::move(queue_.front()));
  queue_.pop_front();
  bytes_ -= out->event_bytes;
  return out;
}

std::size_t WatchQueue::size() const {
  std::lock_guard lock(mutex_);
  return queue_.size();
}

}  // namespace truss::mvcc
