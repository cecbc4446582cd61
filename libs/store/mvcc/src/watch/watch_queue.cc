#include <algorithm>
#include <utility>

#include "truss/mvcc/burst_budget.h"
#include "truss/mvcc/watch.h"
#include "watch/event_selection.h"

/// The queue of one watch stream accepts responses in three ways:
/// 1. offer() takes a response without events, or a replayed one that may_replay() has allowed.
/// 2. offer_live() takes the live events that fit into `room_()` bytes.
/// 3. Further live events are charged, as a "burst", to the BurstBudget that all streams share.
///
/// A batch is what one offer has added. A live batch has one entry for each coalesced watch, which
/// may hold several revisions. take() moves such a batch into the heap `merging_`, and returns one
/// revision at a time. The work per revision is thus done by the stream, and not by the writer.
namespace truss::mvcc {
namespace {

/// A client that is reading may have this many times more batches queued. It is then the member
/// that is busy, which must not make the client's watches fall behind.
constexpr std::size_t kReadingFactor = 8;

std::int64_t first_revision(const WatchResponse& response) {
  return response.events.front().kv->mod_revision;
}

bool has_one_revision(const WatchResponse& response) {
  return first_revision(response) == response.events.back().kv->mod_revision;
}

/// Returns the bytes of events that the first response adds to a queue. A list that
/// consecutive responses share counts for the last of them, which keeps it in memory the longest.
std::size_t added_bytes(std::span<const WatchResponse> responses) {
  const WatchResponse& first = responses.front();
  const bool is_kept = responses.size() > 1 && responses[1].events.begin() == first.events.begin();
  return is_kept ? 0 : first.event_bytes;
}

/// Removes the first of several revisions from `response`, and returns it.
WatchResponse split_first_revision(WatchResponse& response) {
  WatchResponse first = response;
  first.revision = first_revision(response);
  first.event_bytes = 0;
  std::size_t count = 0;
  for (; response.events[count].kv->mod_revision == first.revision; ++count)
    first.event_bytes += response.events[count].size_bytes();
  first.events = response.events.slice(0, count);
  response.events = response.events.slice(count, response.events.size() - count);
  response.event_bytes -= first.event_bytes;
  return first;
}

}  // namespace

WatchQueue::~WatchQueue() {
  for (const Entry& entry : queue_) release(entry);
  for (const Entry& entry : merging_) release(entry);
}

bool WatchQueue::is_full() const {
  if (batches_ < limit_) return false;
  return batches_ / kReadingFactor >= limit_ || pacer_ == nullptr || !pacer_->keeps_up();
}

std::size_t WatchQueue::replay_room() const {
  return pacer_ == nullptr ? room_() : std::min(room_(), pacer_->replay_window());
}

bool WatchQueue::offer(WatchResponse& response, bool forced) {
  const std::size_t bytes = response.event_bytes;
  const std::size_t output = bytes * (1 + response.others.size());
  const Source source = bytes > 0 ? Source::kReplay : forced ? Source::kForced : Source::kLive;
  std::unique_lock lock(mutex_);
  if (!forced && is_full()) return false;
  const bool was_empty = queue_.empty() && merging_.empty();
  push(response, source, bytes);
  queue_.back().ends_batch = source != Source::kForced;
  if (source != Source::kForced) ++batches_;
  lock.unlock();
  if (was_empty && wake_) wake_(output);
  return true;
}

bool WatchQueue::offer_live(std::span<WatchResponse> responses) {
  if (pacer_ != nullptr) pacer_->on_live(responses.size() * sizeof(Entry));
  std::unique_lock lock(mutex_);
  if (is_full()) return false;
  const std::size_t room = room_();
  const std::size_t queued = bytes_of(Source::kLive);
  std::span<const WatchResponse> excess = responses;
  for (std::size_t live = queued; !excess.empty(); excess = excess.subspan(1)) {
    live += sizeof(Entry) + added_bytes(excess);
    if (live > room) break;
  }
  if (!excess.empty() && (bursts_ == nullptr || !hold_burst(excess))) {
    const bool keeps_up = pacer_ == nullptr || pacer_->keeps_up();
    if (!keeps_up || queued + bytes_of(Source::kBurst) > 0) return false;
    excess = {};
  }
  const bool was_empty = queue_.empty() && merging_.empty();
  std::size_t output = 0;
  for (std::size_t i = 0; i < responses.size(); ++i) {
    output += responses[i].event_bytes * (1 + responses[i].others.size());
    push(responses[i], i + excess.size() < responses.size() ? Source::kLive : Source::kBurst,
         added_bytes(responses.subspan(i)));
  }
  queue_.back().ends_batch = true;
  ++batches_;
  lock.unlock();
  if (was_empty && wake_) wake_(output);
  return true;
}

/// Charges all of the responses to `bursts_`, or none.
bool WatchQueue::hold_burst(std::span<const WatchResponse> responses) {
  std::size_t own = bytes_of(Source::kBurst);
  for (std::size_t i = 0; i < responses.size(); ++i) {
    const std::size_t bytes = added_bytes(responses.subspan(i));
    if ((own > 0 && own + bytes > bursts_->stream_share()) ||
        !bursts_->hold(responses[i].events.begin(), responses[i].event_bytes)) {
      for (const WatchResponse& held : responses.first(i)) bursts_->release(held.events.begin());
      return false;
    }
    own += sizeof(Entry) + bytes;
  }
  return true;
}

void WatchQueue::push(WatchResponse& response, Source source, std::size_t bytes) {
  bytes += sizeof(Entry);
  const void* const events = response.events.begin();
  bytes_of(source) += bytes;
  events_ += count_events(response) * (1 + response.others.size());
  queue_.push_back({std::exchange(response, {}), events, bytes, next_order_++, source});
}

void WatchQueue::release(const Entry& entry) {
  bytes_of(entry.source) -= entry.bytes;
  if (entry.source == Source::kBurst) bursts_->release(entry.events);
  if (entry.ends_batch) --batches_;
}

bool WatchQueue::may_replay() {
  std::unique_lock lock(mutex_);
  const std::size_t replayed = bytes_of(Source::kReplay);
  const bool has_room = !is_full() && (replayed == 0 || replayed < replay_room());
  // This is set first, so a stream that makes room meanwhile cannot miss it.
  is_held_back_ = true;
  lock.unlock();
  if (!has_room || (pacer_ != nullptr && !pacer_->may_replay(replayed > 0))) return false;
  is_held_back_ = false;
  return true;
}

bool WatchQueue::end_replay(std::size_t bytes, Duration time) {
  replay_time_ += time.count();
  std::unique_lock lock(mutex_);
  const std::size_t queued = bytes_of(Source::kReplay);
  lock.unlock();
  return pacer_ == nullptr || pacer_->accepts_replay(bytes, queued);
}

std::size_t WatchQueue::batch_bytes() const {
  const std::size_t room = replay_room();
  return room < kRoom ? room : kMaxResponseBytes;
}

std::optional<WatchResponse> WatchQueue::take(const Predicate& caller_splits) {
  const std::lock_guard lock(mutex_);
  if (merging_.empty() && queue_.empty()) return std::nullopt;
  WatchResponse out = merging_.empty() ? take_from_queue(caller_splits) : take_next_revision();
  events_ -= count_events(out) * (1 + out.others.size());
  return out;
}

WatchResponse WatchQueue::take_from_queue(const Predicate& caller_splits) {
  Entry& first = queue_.front();
  const bool is_live = first.source != Source::kReplay && !first.response.events.empty();
  if (!is_live || (first.ends_batch && (has_one_revision(first.response) ||
                                        (caller_splits && caller_splits(first.response))))) {
    release(first);
    WatchResponse out = std::move(first.response);
    queue_.pop_front();
    return out;
  }
  do {
    merging_.push_back(std::move(queue_.front()));
    queue_.pop_front();
  } while (!merging_.back().ends_batch);
  std::ranges::make_heap(merging_, is_later);
  return take_next_revision();
}

WatchResponse WatchQueue::take_next_revision() {
  std::ranges::pop_heap(merging_, is_later);
  Entry& entry = merging_.back();
  if (!has_one_revision(entry.response)) {
    WatchResponse out = split_first_revision(entry.response);
    std::ranges::push_heap(merging_, is_later);
    return out;
  }
  release(entry);
  WatchResponse out = std::move(entry.response);
  merging_.pop_back();
  if (merging_.empty() && merging_.capacity() > 1) merging_.shrink_to_fit();
  return out;
}

bool WatchQueue::is_later(const Entry& a, const Entry& b) {
  return std::pair(first_revision(a.response), a.order) >
         std::pair(first_revision(b.response), b.order);
}

std::size_t WatchQueue::size() const {
  const std::lock_guard lock(mutex_);
  return queue_.size() + merging_.size();
}

std::size_t WatchQueue::acknowledgments() const {
  const std::lock_guard lock(mutex_);
  return bytes_[static_cast<std::size_t>(Source::kForced)] / sizeof(Entry);
}

std::size_t WatchQueue::events() const {
  const std::lock_guard lock(mutex_);
  return events_;
}

}  // namespace truss::mvcc
