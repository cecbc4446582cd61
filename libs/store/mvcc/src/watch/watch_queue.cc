#include "truss/mvcc/burst_budget.h"
#include "truss/mvcc/watch.h"

/// The queue of one watch stream accepts a response in one of three ways:
/// 1. A forced response is always accepted.
/// 2. An ordinary response must stay within `limit_` responses. Its events must also fit into
///    `room_()` bytes, unless the queue holds no events.
/// 3. If only the byte limit is exceeded, the events of a live watch can be charged, as a "burst",
///    to the BurstBudget that all streams share.
namespace truss::mvcc {
namespace {

std::size_t bytes_of(const EventList& events) {
  std::size_t bytes = 0;
  for (const Event& event : events) bytes += event.size_bytes();
  return bytes;
}

}  // namespace

WatchQueue::~WatchQueue() {
  for (const Entry& entry : queue_) {
    if (entry.in_burst) bursts_->release(entry.response.events.begin());
  }
}

bool WatchQueue::offer(WatchResponse& response, bool forced) {
  bool was_empty = false;
  if (response.event_bytes == 0) response.event_bytes = bytes_of(response.events);
  const std::size_t bytes = response.event_bytes;
  const std::size_t watches = 1 + response.others.size();
  {
    std::lock_guard lock(mutex_);
    if (!forced && queue_.size() - forced_ >= limit_) return false;
    const auto hold_as_burst = [&] {
      std::size_t own = bytes;
      for (const Entry& entry : queue_) own += entry.in_burst ? entry.response.event_bytes : 0;
      return own <= bursts_->stream_share() && bursts_->hold(response.events.begin(), bytes);
    };
    const bool fits = forced || bytes == 0 || bytes_ == 0 || bytes_ + bytes <= room_();
    if (fits) {
      bytes_ += bytes;
    } else if (!response.was_live || !bursts_ || !hold_as_burst()) {
      return false;
    }
    if (forced) ++forced_;
    was_empty = queue_.empty();
    queue_.push_back({std::move(response), forced, !fits});
  }
  if (was_empty && wake_) wake_(bytes * watches);
  return true;
}

std::size_t WatchQueue::batch_bytes() const {
  const std::size_t room = room_();
  return room < kRoom ? room : kMaxResponseBytes;
}

std::optional<WatchResponse> WatchQueue::take() {
  std::lock_guard lock(mutex_);
  if (queue_.empty()) return std::nullopt;
  Entry& entry = queue_.front();
  if (entry.forced) --forced_;
  if (entry.in_burst) {
    bursts_->release(entry.response.events.begin());
  } else {
    bytes_ -= entry.response.event_bytes;
  }
  std::optional<WatchResponse> out(std::move(entry.response));
  queue_.pop_front();
  return out;
}

std::size_t WatchQueue::size() const {
  std::lock_guard lock(mutex_);
  return queue_.size();
}

}  // namespace truss::mvcc
