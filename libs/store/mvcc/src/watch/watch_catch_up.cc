#include <algorithm>
#include <thread>
#include <utility>

#include "watch/watch_hub.h"

/// Catches up the broadcasts that are behind. A broadcast is the watches of one stream that get
/// identical responses. Each waits in one of three queues (lanes), by how many revisions it lacks.
/// A lane runs one replay (a scan of the history) at a time, and the lanes take turns slice by
/// slice, so a watch that starts at a recent revision does not wait for replays of old history.
namespace truss::mvcc {
namespace {

constexpr std::size_t kMaxPicked = 256;  // the most broadcasts in one replay
/// A broadcast that lacks more revisions than these limits waits in the second or the third lane.
constexpr std::int64_t kJustBehindRevisions = 32;
constexpr std::int64_t kBehindRevisions = 1000;

WatchState lane_for(std::int64_t next_revision, std::int64_t current) {
  if (next_revision > current - kJustBehindRevisions) return WatchState::kJustBehind;
  return next_revision > current - kBehindRevisions ? WatchState::kBehind : WatchState::kFarBehind;
}

/// Whether a broadcast of the stream waits for a replay, or is in one.
bool is_behind(const WatchStreamState& stream) {
  return std::ranges::any_of(std::span(stream.broadcasts).first(kReplayLanes + 1),
                             [](const auto& list) { return !list.empty(); });
}

}  // namespace

std::int64_t WatchHub::oldest_replayable() const { return source_->compact_revision(); }

void WatchHub::fall_behind(WatchBroadcast& broadcast, std::int64_t current) {
  set_state(broadcast, lane_for(broadcast.next_revision, current));
  request_replays(broadcast.stream);
}

/// Queues the stream in each lane in which it has broadcasts.
void WatchHub::request_replays(WatchStreamState& stream) {
  if (stream.queue == nullptr) return;
  for (std::size_t lane = 0; lane < kReplayLanes; ++lane) {
    if (stream.broadcasts[lane].empty() || std::exchange(stream.waits_in_lane[lane], true))
      continue;
    lanes_[lane].streams.push_back(stream.id);
    schedule_slice(lane);
  }
}

void WatchHub::block(WatchStreamState& stream) {
  if (!std::exchange(stream.waits_for_retry, true)) blocked_.push_back(stream.id);
  schedule_retry();
}

void WatchHub::schedule_retry() {
  if (std::exchange(retry_scheduled_, true)) return;
  executor_.post_at(clock_.now() + retry_delay_,
                    [hub = shared_from_this()] { hub->retry_blocked(SIZE_MAX); });
}

/// This takes as many tasks as necessary.
void WatchHub::retry_blocked(std::size_t streams) {
  const Lock lock = lock_after_writers();
  if (down_) return;
  streams = std::min(streams, blocked_.size());
  for (std::size_t left = kMaxPicked; streams > 0 && left > 0; --streams, --left) {
    WatchStreamState* const stream = pop_stream(blocked_);
    if (stream == nullptr) continue;
    stream->waits_for_retry = is_behind(*stream) && !stream->queue->may_replay();
    stream->waits_for_retry ? blocked_.push_back(stream->id) : request_replays(*stream);
  }
  if (streams > 0)
    return executor_.post([hub = shared_from_this(), streams] { hub->retry_blocked(streams); });
  retry_scheduled_ = false;
  if (!blocked_.empty()) schedule_retry();
}

bool WatchHub::resume_replays(std::uint64_t stream_id) {
  const Lock lock = lock_after_writers();
  WatchStreamState& stream = *streams_.at(stream_id);
  if (down_ || !is_behind(stream)) return false;
  request_replays(stream);
  return true;
}

void WatchHub::schedule_slice(std::size_t lane) {
  if (std::exchange(lanes_[lane].is_scheduled, true)) return;
  executor_.post([hub = shared_from_this(), lane] {
    hub->run_slice(lane);
    std::this_thread::yield();  // A thread that was woken meanwhile gets the CPU at once.
  });
}

/// Takes one broadcast from each waiting stream in turn.
std::vector<WatchBroadcast*> WatchHub::pick(std::size_t lane, std::int64_t current) {
  const std::int64_t compacted = oldest_replayable();
  std::deque<std::uint64_t>& waiting = lanes_[lane].streams;
  std::vector<WatchBroadcast*> picked;
  for (std::size_t left = kMaxPicked; left > 0 && !waiting.empty(); --left) {
    WatchStreamState* const stream = pop_stream(waiting);
    if (stream == nullptr) continue;
    stream->waits_in_lane[lane] = false;
    if (stream->broadcasts[lane].empty()) continue;
    if (!stream->queue->may_replay()) {
      block(*stream);
      continue;
    }
    WatchBroadcast& broadcast = stream->broadcasts[lane].front();
    // After a snapshot a watcher may be ahead of the store; it just waits.
    if (broadcast.next_revision < compacted && broadcast.next_revision <= current) {
      cancel_compacted(broadcast, compacted);
    } else {
      set_state(broadcast, WatchState::kReplaying);
      picked.push_back(&broadcast);
    }
    request_replays(*stream);
  }
  return picked;
}

void WatchHub::cancel_compacted(WatchBroadcast& broadcast, std::int64_t compacted) {
  WatchResponse response = broadcast.response(0);
  response.canceled = true;
  response.compact_revision = compacted;
  broadcast.stream.queue->offer(response, true);
  set_state(broadcast, WatchState::kEnded);
}

void WatchHub::run_slice(std::size_t number) {
  Lane& lane = lanes_[number];
  std::unique_ptr<WatchReplay> finished;  // It is freed without the lock.
  Lock lock = lock_after_writers();
  if (down_) return;
  bool keeps_lock = false;
  if (lane.replay == nullptr) {
    const std::int64_t current = source_->current_revision();
    std::vector<WatchBroadcast*> picked = pick(number, current);
    if (!picked.empty())
      lane.replay = std::make_unique<WatchReplay>(std::move(picked), current, replayed_values_);
    // A watch becomes live only if no revision is added during its last replay. The two lanes of
    // short replays therefore keep writers out during a replay's first slice.
    keeps_lock = number != static_cast<std::size_t>(WatchState::kFarBehind);
  }
  if (lane.replay != nullptr && advance(*lane.replay, lock, keeps_lock)) {
    finished = std::move(lane.replay);
    records_replayed_ += finished->records_read();
  }
  lane.is_scheduled = false;
  if (lane.replay != nullptr || !lane.streams.empty()) schedule_slice(number);
}

/// Runs one slice, and returns whether the replay is over.
bool WatchHub::advance(WatchReplay& replay, Lock& lock, bool keeps_lock) {
  const Result<bool> is_complete = [&]() -> Result<bool> {
    TRUSS_ASSIGN(ReadView view, source_->view(replay.position()));
    // If a compaction has overtaken the replay, its targets start again from their first revision.
    // The view was opened before this check, so a later compaction cannot affect it.
    if (replay.is_overtaken_by(oldest_replayable())) {
      for (WatchReplay::Target& target : replay.targets()) target.next = target.from;
      return true;
    }
    if (!keeps_lock) lock.unlock();
    const MonoTime start = clock_.now();
    Result<bool> outcome = replay.run_slice(view);
    replay.add_time(clock_.now() - start);
    return outcome;
  }();
  if (!lock.owns_lock()) lock = lock_after_writers();
  if (down_) return true;
  if (is_complete && !*is_complete) return false;
  offer_gathered();
  const std::int64_t current = source_->current_revision();
  for (const WatchReplay::Target& target : replay.targets()) {
    for (const std::uint64_t serial : target.serials) {
      const auto it = replaying_.find(serial);
      if (it == replaying_.end() || it->second->stream.queue == nullptr) continue;
      it->second->stream.queue->end_replay(target.result.bytes, replay.time_per_broadcast());
      is_complete ? deliver(*it->second, target, current)
                  : cancel_corrupt(*it->second, is_complete.error(), current);
    }
  }
  return true;
}

void WatchHub::deliver(WatchBroadcast& broadcast, const WatchReplay::Target& target,
                       std::int64_t current) {
  broadcast.next_revision = std::max(broadcast.next_revision, target.next);
  // Some clients resume after the header's revision, so it must not cover events that are still to
  // come.
  WatchResponse response = broadcast.response(target.next - 1);
  response.events = target.result.list;
  response.event_bytes = target.result.bytes;
  events_total_ += response.events.size() * broadcast.size();
  if (!response.events.empty()) broadcast.stream.queue->offer(response, true);
  resume(broadcast, current);
}

/// Tells the watchers that their history cannot be read, and forgets them.
void WatchHub::cancel_corrupt(WatchBroadcast& broadcast, const Error& error, std::int64_t current) {
  WatchStreamState& stream = broadcast.stream;
  WatchResponse response = broadcast.response(current);
  response.canceled = true;
  response.cancel_reason = error.message;
  response.corrupt = true;
  for (const std::int64_t id : response.others) remove_watcher(stream, id);
  remove_watcher(stream, response.watch_id);
  stream.queue->offer(response, true);
}

}  // namespace truss::mvcc
