#include "watch/watch_hub.h"

#include <algorithm>
#include <numeric>
#include <thread>
#include <utility>

#include "truss/common/debug_check.h"

/// A coalesced watch is live (etcd's synced), behind and waiting for a replay from history,
/// replaying, or ended. Each stream has one list of coalesced watches per state. `live_` groups the
/// live coalesced watches by filter.
///
/// Published events may be gathered for a while before they are queued. Functions call
/// offer_gathered() first, so that their own responses do not overtake these events.
namespace truss::mvcc {
namespace {

constexpr char kEmptyRange[] = "mvcc: watcher range is empty";
constexpr char kDuplicateId[] = "mvcc: duplicate watch ID provided on the WatchStream";

constexpr ByteView kZero{"\0", 1};
/// Background work releases the lock after so many watchers, coalesced watches or groups.
constexpr std::size_t kStepsPerLock = 256;

ByteView watched_key(const WatchRequest& request) {
  return request.key.empty() ? kZero : request.key;
}

std::int64_t watchers_of(const CoalescedWatch& coalesced) {
  return static_cast<std::int64_t>(coalesced.size());
}

/// Whether `coalesced` would get the same responses as `other` from now on.
bool may_join(const CoalescedWatch& coalesced, const CoalescedWatch& other, std::int64_t current) {
  if (&other == &coalesced || other.size() + coalesced.size() > CoalescedWatch::kMaxWatchers)
    return false;
  // A coalesced watch that is behind can join one that is behind or replaying from the same
  // revision.
  if (coalesced.next_revision <= current)
    return other.state <= WatchState::kReplaying && other.next_revision == coalesced.next_revision;
  return other.state == WatchState::kLive &&
         std::max(other.next_revision, current + 1) == coalesced.next_revision;
}

}  // namespace

WatchHub::Lock WatchHub::lock_for_writer() {
  Lock lock(mutex_, std::try_to_lock);
  if (lock.owns_lock()) return lock;
  ++waiting_writers_;
  lock.lock();
  --waiting_writers_;
  return lock;
}

/// A mutex is not fair: a thread that locks it in a loop would keep a sleeping writer out.
WatchHub::Lock WatchHub::lock_after_writers() const {
  while (waiting_writers_ > 0) std::this_thread::yield();
  return Lock(mutex_);
}

std::unique_ptr<WatchStream> WatchHub::open_stream(std::shared_ptr<WatchQueue> queue) {
  const Lock lock = lock_after_writers();
  const std::uint64_t id = next_stream_++;
  auto state = std::make_unique<WatchStreamState>();
  state->id = id;
  state->queue = std::move(queue);
  streams_.emplace(id, std::move(state));
  return std::make_unique<WatchStream>(shared_from_this(), id);
}

void WatchHub::close_stream(std::uint64_t stream_id) {
  std::shared_ptr<WatchQueue> queue;  // Its events are freed without the lock.
  const Lock lock = lock_after_writers();
  offer_gathered();
  std::unique_ptr<WatchStreamState> stream = std::move(streams_.extract(stream_id).mapped());
  queue.swap(stream->queue);
  std::size_t budget = kStepsPerLock;
  clear_closed(*stream, budget);
  if (stream->watchers.empty()) return;
  closed_.push_back(std::move(stream));
  schedule_cleanup();
}

void WatchHub::clear_closed(WatchStreamState& stream, std::size_t& budget) {
  for (; budget > 0 && !stream.watchers.empty(); --budget)
    remove_watcher(stream, stream.watchers.begin()->first);
}

void WatchHub::schedule_cleanup() {
  if (down_ || std::exchange(cleanup_scheduled_, true)) return;
  executor_.post([hub = shared_from_this()] { hub->clean_up(); });
}

void WatchHub::clean_up() {
  const Lock lock = lock_after_writers();
  cleanup_scheduled_ = false;
  live_.prune(kStepsPerLock);
  for (std::size_t budget = kStepsPerLock; budget > 0 && !closed_.empty();) {
    clear_closed(*closed_.front(), budget);
    if (closed_.front()->watchers.empty()) closed_.pop_front();
  }
  if (!closed_.empty() || live_.needs_pruning()) schedule_cleanup();
}

void WatchHub::shut_down() {
  std::lock_guard lock(mutex_);
  down_ = true;
}

const char* WatchHub::refusal(const WatchStreamState& stream, const WatchRequest& request) const {
  const bool endless = request.range_end == kZero;
  if (!request.range_end.empty() && !endless && watched_key(request) >= request.range_end)
    return kEmptyRange;
  return stream.watchers.contains(request.watch_id) && request.watch_id != 0 ? kDuplicateId
                                                                             : nullptr;
}

/// Returns a new coalesced watch of this watcher alone. It is in the state kEnded until resume().
CoalescedWatch& WatchHub::add_watcher(WatchStreamState& stream, const WatchRequest& request) {
  std::int64_t id = request.watch_id;
  if (id == 0) {
    while (stream.watchers.contains(stream.next_id)) ++stream.next_id;
    id = stream.next_id++;
  }
  std::list<CoalescedWatch>& list = stream.in(WatchState::kEnded);
  CoalescedWatch& coalesced = list.emplace_back(
      stream, next_serial_++,
      WatchFilter{std::string(watched_key(request)), std::string(request.range_end), request.no_put,
                  request.no_delete, request.prev_kv});
  coalesced.position = std::prev(list.end());
  stream.coalesced_watch_bytes +=
      coalesced_watch_memory(coalesced.filter.key, coalesced.filter.end);
  coalesced.fragment = request.fragment;
  coalesced.progress_notify = request.progress_notify;
  coalesced.add(stream.watchers[id] = {.id = id, .start_revision = request.start_revision});
  count(coalesced, 1);
  if (request.start_revision > 0) stream.start_revisions.insert(request.start_revision);
  return coalesced;
}

void WatchHub::remove_watcher(WatchStreamState& stream, std::int64_t id) {
  const auto it = stream.watchers.find(id);
  Watcher& watcher = it->second;
  CoalescedWatch& coalesced = *watcher.coalesced;
  if (watcher.start_revision > 0)
    stream.start_revisions.erase(stream.start_revisions.find(watcher.start_revision));
  count(coalesced, -1);
  coalesced.remove(watcher);
  stream.watchers.erase(it);
  if (coalesced.size() == 0) destroy(coalesced);
}

void WatchHub::count(const CoalescedWatch& coalesced, std::int64_t watchers) {
  watchers_in_.at(static_cast<std::size_t>(coalesced.state)) += watchers;
  TRUSS_DCHECK(std::ranges::min(watchers_in_) >= 0, "a watcher has left a state twice");
}

void WatchHub::set_state(CoalescedWatch& coalesced, WatchState state) {
  if (state == WatchState::kLive) {
    TRUSS_DCHECK(coalesced.next_revision > source_->current_revision(),
                 "a watch would become live although it lacks a revision");
    TRUSS_DCHECK(gathered_.groups.empty(), "a watch would become live while events are gathered");
  }
  count(coalesced, -watchers_of(coalesced));
  if (coalesced.state == WatchState::kLive) live_.remove(coalesced);
  if (coalesced.state == WatchState::kReplaying) replaying_.erase(coalesced.serial);
  std::list<CoalescedWatch>& list = coalesced.stream.in(state);
  list.splice(list.end(), coalesced.stream.in(coalesced.state), coalesced.position);
  coalesced.state = state;
  if (state == WatchState::kLive) live_.add(coalesced);
  if (state == WatchState::kReplaying) replaying_.emplace(coalesced.serial, &coalesced);
  count(coalesced, watchers_of(coalesced));
}

/// The coalesced watch has no watchers.
void WatchHub::destroy(CoalescedWatch& coalesced) {
  TRUSS_DCHECK(coalesced.size() == 0, "a coalesced watch would be destroyed with its watchers");
  WatchStreamState& stream = coalesced.stream;
  set_state(coalesced, WatchState::kEnded);
  live_.prune(1);
  stream.joinable_live.erase(coalesced);
  stream.joinable_behind.erase(coalesced);
  stream.coalesced_watch_bytes -=
      coalesced_watch_memory(coalesced.filter.key, coalesced.filter.end);
  stream.in(WatchState::kEnded).erase(coalesced.position);
}

/// Makes the coalesced watch live or queues it for a replay, unless it can merge into an equivalent
/// one.
void WatchHub::resume(CoalescedWatch& coalesced, std::int64_t current) {
  const bool is_behind = coalesced.next_revision <= current;
  WatchStreamState& stream = coalesced.stream;
  JoinableWatches& joinable = is_behind ? stream.joinable_behind : stream.joinable_live;
  CoalescedWatch* const other = joinable.find(coalesced);
  if (other != nullptr && may_join(coalesced, *other, current)) {
    count(coalesced, -watchers_of(coalesced));
    count(*other, watchers_of(coalesced));
    other->absorb(coalesced);
    return destroy(coalesced);
  }
  joinable.put(coalesced);
  is_behind ? fall_behind(coalesced, current) : set_state(coalesced, WatchState::kLive);
}

std::int64_t WatchHub::create(std::uint64_t stream_id, const WatchRequest& request) {
  const Lock lock = lock_after_writers();
  offer_gathered();
  if (down_) return -1;
  WatchStreamState& stream = *streams_.at(stream_id);
  WatchResponse response;
  response.created = true;
  response.revision = source_->current_revision();
  if (const char* reason = refusal(stream, request)) {
    response.watch_id = -1;
    response.canceled = true;
    response.cancel_reason = reason;
    stream.queue->offer(response, true);
    return -1;
  }
  CoalescedWatch& coalesced = add_watcher(stream, request);
  const std::int64_t id = response.watch_id = coalesced.response(0).watch_id;
  const std::int64_t current = response.revision;
  stream.queue->offer(response, true);
  coalesced.next_revision = request.start_revision == 0 ? current + 1 : request.start_revision;
  resume(coalesced, current);
  return id;
}

bool WatchHub::cancel(std::uint64_t stream_id, std::int64_t watch_id) {
  const Lock lock = lock_after_writers();
  offer_gathered();
  WatchStreamState& stream = *streams_.at(stream_id);
  if (down_ || !stream.watchers.contains(watch_id)) return false;
  WatchResponse response;
  response.watch_id = watch_id;
  response.revision = source_->current_revision();
  response.canceled = true;
  remove_watcher(stream, watch_id);
  stream.queue->offer(response, true);
  return true;
}

/// Whether a watch may be notified that it has received everything up to the current revision.
bool WatchHub::has_reached(bool is_live, std::int64_t start_revision) const {
  return is_live && source_->current_revision() >= start_revision;
}

void WatchHub::request_progress(std::uint64_t stream_id) {
  const Lock lock = lock_after_writers();
  offer_gathered();
  if (down_) return;
  WatchStreamState& stream = *streams_.at(stream_id);
  const bool all_live = std::ranges::all_of(stream.coalesced_watches, [](const auto& list) {
    return list.empty() || list.front().state == WatchState::kLive;
  });
  const auto& starts = stream.start_revisions;
  if (!has_reached(all_live, starts.empty() ? 0 : *starts.rbegin())) return;
  WatchResponse response;
  response.watch_id = -1;
  response.revision = source_->current_revision();
  stream.queue->offer(response, false);
}

bool WatchHub::request_progress(std::uint64_t stream_id, std::int64_t watch_id) {
  const Lock lock = lock_after_writers();
  offer_gathered();
  WatchStreamState& stream = *streams_.at(stream_id);
  const auto it = stream.watchers.find(watch_id);
  if (down_ || it == stream.watchers.end()) return false;
  CoalescedWatch& coalesced = *it->second.coalesced;
  if (!has_reached(coalesced.state == WatchState::kLive, it->second.start_revision)) return false;
  WatchResponse response = coalesced.response(source_->current_revision());
  response.watch_id = watch_id;
  response.others = {};
  return stream.queue->offer(response, false);
}

std::size_t WatchHub::stream_size(std::uint64_t stream_id) const {
  const Lock lock = lock_after_writers();
  return streams_.at(stream_id)->watchers.size();
}

std::size_t WatchHub::stream_memory(std::uint64_t stream_id) const {
  const Lock lock = lock_after_writers();
  const WatchStreamState& stream = *streams_.at(stream_id);
  return stream.watchers.size() * kWatcherBytes + stream.coalesced_watch_bytes;
}

WatchStreamState* WatchHub::pop_stream(std::deque<std::uint64_t>& ids) {
  const auto it = streams_.find(ids.front());
  ids.pop_front();
  return it == streams_.end() ? nullptr : it->second.get();
}

/// Calls `replace` to switch to another database, from whose history the live watches catch up.
void WatchHub::start_over(const std::function<void()>& replace) {
  const Lock lock = lock_for_writer();
  offer_gathered();
  const std::int64_t told = source_->current_revision();  // the last published revision
  replace();
  const std::int64_t current = source_->current_revision();
  for (const auto& [id, stream] : streams_) {
    for (auto& live = stream->in(WatchState::kLive); !live.empty();) {
      live.front().next_revision = std::max(live.front().next_revision, told + 1);
      fall_behind(live.front(), current);
    }
  }
  if (live_.needs_pruning()) schedule_cleanup();
}

WatchStats WatchHub::stats() const {
  const Lock lock = lock_after_writers();
  const auto in = [this](WatchState state) {
    return static_cast<std::uint64_t>(watchers_in_.at(static_cast<std::size_t>(state)));
  };
  WatchStats out;
  out.streams = streams_.size();
  const std::int64_t all = std::reduce(watchers_in_.begin(), watchers_in_.end());
  out.watchers = static_cast<std::uint64_t>(all) - in(WatchState::kEnded);
  out.slow_watchers = out.watchers - in(WatchState::kLive);
  out.events_total = events_total_;
  for (const std::uint64_t id : blocked_) {
    const auto stream = streams_.find(id);
    if (stream != streams_.end()) out.pending_events += stream->second->queue->events();
  }
  out.records_replayed = records_replayed_;
  return out;
}

}  // namespace truss::mvcc
