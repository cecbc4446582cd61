#include "watch/watch_hub.h"

#include <algorithm>

#include "truss/common/check.h"
#include "watch/watch_batch.h"

namespace truss::mvcc {
namespace {

constexpr char kEmptyRange[] = "mvcc: watcher range is empty";
constexpr char kDuplicateId[] = "mvcc: duplicate watch ID provided on the WatchStream";

constexpr ByteView kZero{"\0", 1};
constexpr std::size_t kLookedUpTogether = 64;  // old values; writers wait meanwhile

bool lacks_previous(const Event& event) { return !event.prev_kv && !event.is_create(); }

ByteView watched_key(const WatchRequest& request) {
  return request.key.empty() ? kZero : request.key;
}

}  // namespace

Result<Event> make_event(const ReadView::Record& record) {
  Event event;
  if (!record.tombstone) {
    TRUSS_ASSIGN(event.kv, KeyValue::wrap(record.owner.empty() ? SharedBytes::copy(record.value)
                                                               : record.owner));
    return event;
  }
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  event.type = Event::Type::kDelete;
  event.kv = KeyValue::encode({.key = kv.key, .mod_revision = record.revision.main});
  return event;
}

std::unique_ptr<WatchStream> WatchHub::open_stream(std::shared_ptr<WatchQueue> queue) {
  std::lock_guard lock(mutex_);
  const std::uint64_t id = next_stream_++;
  auto state = std::make_unique<WatchStreamState>();
  state->id = id;
  state->queue = std::move(queue);
  streams_.emplace(id, std::move(state));
  return std::make_unique<WatchStream>(shared_from_this(), id);
}

void WatchHub::close_stream(std::uint64_t stream) {
  std::lock_guard lock(mutex_);
  offer_gathered();
  const auto it = streams_.find(stream);
  for (auto& [id, watcher] : it->second->watchers) forget(*watcher);
  streams_.erase(it);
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

Watcher& WatchHub::add_watcher(WatchStreamState& stream, const WatchRequest& request) {
  std::int64_t id = request.watch_id;
  if (id == 0) {
    while (stream.watchers.contains(stream.next_id)) ++stream.next_id;
    id = stream.next_id++;
  }
  auto watcher = std::make_unique<Watcher>();
  Watcher& w = *watcher;
  w.stream = &stream;
  w.serial = next_serial_++;
  w.id = id;
  w.key = watched_key(request);
  w.end = request.range_end;
  w.start_revision = request.start_revision;
  w.no_put = request.no_put;
  w.no_delete = request.no_delete;
  w.prev_kv = request.prev_kv;
  w.fragment = request.fragment;
  w.progress_notify = request.progress_notify;
  stream.watchers.emplace(id, std::move(watcher));
  watchers_.emplace(w.serial, &w);
  return w;
}

void WatchHub::place_new(Watcher& w, std::int64_t current) {
  w.next_revision = w.start_revision;
  if (w.start_revision != 0 && w.start_revision <= current) return add_unsynced(w);
  w.next_revision = std::max(current + 1, w.start_revision);
  add_synced(w, current);
}

/// Its next revision is the one after `current`, or a later one that it waits for.
void WatchHub::add_synced(Watcher& w, std::int64_t current) {
  synced_.add(w, w.next_revision > current + 1 ? w.next_revision : 0);
}

std::int64_t WatchHub::create(std::uint64_t stream_id, const WatchRequest& request) {
  std::lock_guard lock(mutex_);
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
  Watcher& watcher = add_watcher(stream, request);
  const std::int64_t id = response.watch_id = watcher.id;
  const std::int64_t current = response.revision;
  stream.queue->offer(response, true);
  place_new(watcher, current);
  return id;
}

bool WatchHub::cancel(std::uint64_t stream_id, std::int64_t watch_id) {
  std::lock_guard lock(mutex_);
  offer_gathered();
  WatchStreamState& stream = *streams_.at(stream_id);
  const auto it = stream.watchers.find(watch_id);
  if (down_ || it == stream.watchers.end()) return false;
  WatchResponse response;
  response.watch_id = watch_id;
  response.revision = source_->current_revision();
  response.canceled = true;
  forget(*it->second);
  stream.watchers.erase(it);
  stream.queue->offer(response, true);
  return true;
}

void WatchHub::forget(Watcher& watcher) {
  synced_.remove(watcher);
  unsynced_.erase(watcher.serial);
  victims_.erase(watcher.serial);
  watchers_.erase(watcher.serial);
}

void WatchHub::add_unsynced(Watcher& watcher) {
  unsynced_.emplace(watcher.serial, &watcher);
  schedule_sync();
}

bool WatchHub::reached(const Watcher& watcher) const {
  return is_synced(watcher) && source_->current_revision() >= watcher.start_revision;
}

void WatchHub::request_progress(std::uint64_t stream_id) {
  std::lock_guard lock(mutex_);
  offer_gathered();
  if (down_) return;
  WatchStreamState& stream = *streams_.at(stream_id);
  for (const auto& [id, watcher] : stream.watchers)
    if (!reached(*watcher)) return;
  WatchResponse response;
  response.watch_id = -1;
  response.revision = source_->current_revision();
  stream.queue->offer(response, false);
}

bool WatchHub::request_progress(std::uint64_t stream_id, std::int64_t watch_id) {
  std::lock_guard lock(mutex_);
  offer_gathered();
  WatchStreamState& stream = *streams_.at(stream_id);
  const auto it = stream.watchers.find(watch_id);
  if (down_ || it == stream.watchers.end() || !reached(*it->second)) return false;
  WatchResponse response = it->second->response(source_->current_revision());
  return stream.queue->offer(response, false);
}

Result<> WatchHub::fill_prev_kv(WatchResponse& response) {
  if (std::none_of(response.events.begin(), response.events.end(), lacks_previous)) return {};
  std::vector<Event> events = response.events.copy();
  std::vector<Event*> lacking;
  for (Event& event : events) {
    if (lacks_previous(event)) lacking.push_back(&event);
    if (lacking.size() < kLookedUpTogether && &event != &events.back()) continue;
    TRUSS_TRY(source_->find_previous(lacking));
    lacking.clear();
  }
  response.events = std::move(events);
  return {};
}

std::size_t WatchHub::stream_size(std::uint64_t stream_id) const {
  std::lock_guard lock(mutex_);
  return streams_.at(stream_id)->watchers.size();
}

void WatchHub::hold(Watcher& watcher, const EventList& events, std::int64_t revision) {
  watcher.held = {events, revision};
  victims_.emplace(watcher.serial, &watcher);
  arm_victims();
}

void WatchHub::arm_victims() {
  if (victims_armed_) return;
  victims_armed_ = true;
  executor_.post_at(clock_.now() + victim_retry_,
                    [hub = shared_from_this()] { hub->retry_victims(); });
}

void WatchHub::retry_victims() {
  std::lock_guard lock(mutex_);
  offer_gathered();
  victims_armed_ = false;
  if (down_) return;
  const std::int64_t current = source_->current_revision();
  WatchBatch batch;
  for (const auto& [serial, watcher] : victims_)
    batch.add(*watcher, watcher->held->events, watcher->held->revision);
  batch.offer([&](Watcher& watcher, const EventList& events, bool taken) {
    if (!taken) return;
    events_total_ += events.size();
    watcher.held.reset();
    victims_.erase(watcher.serial);
    if (watcher.next_revision > current)
      add_synced(watcher, current);
    else
      add_unsynced(watcher);
  });
  if (!victims_.empty()) arm_victims();
}

void WatchHub::start_over(const std::function<void()>& replace) {
  std::lock_guard lock(mutex_);
  offer_gathered();
  const std::int64_t told = source_->current_revision();
  replace();
  for (auto& [serial, watcher] : watchers_) {
    if (!is_synced(*watcher)) continue;
    synced_.remove(*watcher);
    watcher->next_revision = std::max(watcher->next_revision, told + 1);
    add_unsynced(*watcher);
  }
}

WatchStats WatchHub::stats() const {
  std::lock_guard lock(mutex_);
  WatchStats out;
  out.streams = streams_.size();
  out.watchers = watchers_.size();
  out.slow_watchers = unsynced_.size() + victims_.size();
  out.events_total = events_total_;
  out.records_replayed = records_replayed_;
  for (const auto& [serial, watcher] : victims_) out.pending_events += watcher->held->events.size();
  return out;
}

}  // namespace truss::mvcc
