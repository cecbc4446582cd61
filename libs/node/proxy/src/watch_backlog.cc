#include "watch_backlog.h"

#include <utility>

namespace truss::proxy {
namespace {

/// One event becomes a response for each watch of the stream, so small responses can be many.
constexpr std::size_t kMaxSmallResponses = 16 * WatchBacklog::kMaxLiveResponses;

}  // namespace

void WatchBacklog::push(Response response) {
  const bool in_budget = budget_->hold(response.bytes.view().data(), response.bytes.size());
  if (!in_budget) ++over_budget_;
  bytes_ += response.bytes.size();
  entries_.push_back({std::move(response), in_budget});
}

WatchBacklog::Response WatchBacklog::pop() {
  Entry entry = std::move(entries_.front());
  entries_.pop_front();
  bytes_ -= entry.response.bytes.size();
  if (entry.in_budget) {
    budget_->release(entry.response.bytes.view().data());
  } else {
    --over_budget_;
  }
  return std::move(entry.response);
}

void WatchBacklog::clear() {
  while (!empty()) pop();
}

/// Whether a watch may queue more responses for its slow client. A live watch, which has caught up,
/// may queue more bytes than one that receives history. `budget_` is shared by all clients.
bool WatchBacklog::has_room(bool is_live) const {
  if (over_budget_ > 0) return false;
  if (bytes_ < kMaxHistoryBytes) return entries_.size() < kMaxSmallResponses;
  return is_live && bytes_ < kMaxLiveBytes && entries_.size() <= kMaxLiveResponses;
}

}  // namespace truss::proxy
