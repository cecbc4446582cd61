#include <algorithm>
#include <thread>
#include <utility>

#include "truss/common/debug_check.h"
#include "watch/watch_hub.h"

/// Catches up the coalesced watches that are behind. Each waits in one of three queues, by how many
/// revisions it lacks. A queue runs one replay (a scan of the history) at a time, and the queues
/// take turns slice by slice, so a watch that starts at a recent revision does not wait for replays
/// of old history.
namespace truss::mvcc {
namespace {

constexpr std::size_t kMaxPicked = 256;  // the most coalesced watches in one replay
/// A coalesced watch that lacks more revisions than these limits waits in the next replay queue.
constexpr std::int64_t kJustBehindRevisions = 32;
constexpr std::int64_t kBehindRevisions = 1000;

WatchState replay_queue_for(std::int64_t next_revision, std::int64_t current) {
  if (next_revision > current - kJustBehindRevisions) return WatchState::kJustBehind;
  return next_revision > current - kBehindRevisions ? WatchState::kBehind : WatchState::kFarBehind;
}

/// Whether a coalesced watch of the stream waits for a replay, or is in one.
bool is_behind(const WatchStreamState& stream) {
  return std::ranges::any_of(std::span(stream.coalesced_watches).first(kReplayQueues + 1),
                             [](const auto& list) { return !list.empty(); });
}

}  // namespace

std::int64_t WatchHub::oldest_replayable() const { return source_->compact_revision(); }

void WatchHub::fall_behind(CoalescedWatch& coalesced, std::int64_t current) {
  set_state(coalesced, replay_queue_for(coalesced.next_revision, current));
  request_replays(coalesced.stream);
}

/// Adds the stream to each replay queue in which it has coalesced watches.
void WatchHub::request_replays(WatchStreamState& stream) {
  if (stream.queue == nullptr) return;
  for (std::size_t number = 0; number < kReplayQueues; ++number) {
    if (stream.coalesced_watches[number].empty() ||
        std::exchange(stream.waits_in_replay_queue[number], true))
      continue;
    replay_queues_[number].streams.push_back(stream.id);
    schedule_slice(number);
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

void WatchHub::schedule_slice(std::size_t number) {
  if (std::exchange(replay_queues_[number].is_scheduled, true)) return;
  executor_.post([hub = shared_from_this(), number] {
    hub->run_slice(number);
    std::this_thread::yield();  // A thread that was woken meanwhile gets the CPU at once.
  });
}

/// Removes the queue's first stream, and returns it if it needs a replay and has room for one.
WatchStreamState* WatchHub::pop_ready_stream(std::size_t number) {
  WatchStreamState* const stream = pop_stream(replay_queues_[number].streams);
  if (stream == nullptr) return nullptr;
  stream->waits_in_replay_queue[number] = false;
  if (stream->coalesced_watches[number].empty()) return nullptr;
  if (stream->queue->may_replay()) return stream;
  block(*stream);
  return nullptr;
}

void WatchHub::pick_unless_compacted(CoalescedWatch& coalesced, std::int64_t current,
                                     std::vector<CoalescedWatch*>& picked) {
  const std::int64_t compacted = oldest_replayable();
  // After a snapshot a watcher may be ahead of the store; it just waits.
  if (coalesced.next_revision < compacted && coalesced.next_revision <= current) {
    cancel_compacted(coalesced, compacted);
  } else {
    set_state(coalesced, WatchState::kReplaying);
    picked.push_back(&coalesced);
  }
}

/// Takes one coalesced watch from each waiting stream in turn.
std::vector<CoalescedWatch*> WatchHub::pick(std::size_t number, std::int64_t current) {
  std::vector<CoalescedWatch*> picked;
  for (std::size_t left = kMaxPicked; left > 0 && !replay_queues_[number].streams.empty(); --left) {
    WatchStreamState* const stream = pop_ready_stream(number);
    if (stream == nullptr) continue;
    pick_unless_compacted(stream->coalesced_watches[number].front(), current, picked);
    request_replays(*stream);
  }
  return picked;
}

void WatchHub::cancel_compacted(CoalescedWatch& coalesced, std::int64_t compacted) {
  WatchResponse response = coalesced.response(0);
  response.canceled = true;
  response.compact_revision = compacted;
  coalesced.stream.queue->offer(response, true);
  set_state(coalesced, WatchState::kEnded);
}

void WatchHub::run_slice(std::size_t number) {
  ReplayQueue& replay_queue = replay_queues_[number];
  std::unique_ptr<WatchReplay> finished;  // It is freed without the lock.
  Lock lock = lock_after_writers();
  if (down_) return;
  bool keeps_lock = false;
  if (replay_queue.replay == nullptr) {
    const std::int64_t current = source_->current_revision();
    std::vector<CoalescedWatch*> picked = pick(number, current);
    if (!picked.empty()) {
      replay_queue.replay =
          std::make_unique<WatchReplay>(std::move(picked), current, replayed_values_);
    }
    // A watch becomes live only if no revision is added during its last replay. The queues of
    // short replays therefore keep writers out during a replay's first slice.
    keeps_lock = number != static_cast<std::size_t>(WatchState::kFarBehind);
  }
  if (replay_queue.replay != nullptr && advance(replay_queue, lock, keeps_lock)) {
    finished = std::move(replay_queue.replay);
    records_replayed_ += finished->records_read();
  }
  replay_queue.is_scheduled = false;
  if (replay_queue.replay != nullptr || !replay_queue.streams.empty()) schedule_slice(number);
}

/// Runs one slice, and returns whether the replay is over.
bool WatchHub::advance(ReplayQueue& replay_queue, Lock& lock, bool keeps_lock) {
  WatchReplay& replay = *replay_queue.replay;
  const Result<bool> is_complete = [&]() -> Result<bool> {
    TRUSS_ASSIGN(ReadView view, source_->view(replay.position()));
    // If a compaction has overtaken the replay, its replay groups start again from their first
    // revision. The view was opened before this check, so a later compaction cannot affect it.
    if (replay.is_overtaken_by(oldest_replayable())) {
      for (WatchReplay::ReplayGroup& group : replay.groups()) group.next = group.from;
      return true;
    }
    if (!keeps_lock) lock.unlock();
    const MonoTime start = clock_.now();
    Result<bool> outcome = replay.run_slice(view, *source_);
    replay.add_time(clock_.now() - start);
    return outcome;
  }();
  if (!lock.owns_lock()) lock = lock_after_writers();
  if (down_) return true;
  if (is_complete && !*is_complete) return false;
  offer_gathered();
  const std::int64_t current = source_->current_revision();
  for (const WatchReplay::ReplayGroup& group : replay.groups()) {
    for (const std::uint64_t serial : group.serials) {
      const auto it = replaying_.find(serial);
      if (it == replaying_.end() || it->second->stream.queue == nullptr) continue;
      CoalescedWatch& coalesced = *it->second;
      if (!is_complete) {
        cancel_corrupt(coalesced, is_complete.error(), current);
      } else if (coalesced.stream.queue->end_replay(group.result.bytes,
                                                    replay.time_per_coalesced_watch())) {
        deliver(coalesced, group, current);
      } else {
        resume(coalesced, current);
      }
    }
  }
  return true;
}

void WatchHub::deliver(CoalescedWatch& coalesced, const WatchReplay::ReplayGroup& group,
                       std::int64_t current) {
  TRUSS_DCHECK(coalesced.state == WatchState::kReplaying, "a replay would be delivered twice");
  coalesced.next_revision = std::max(coalesced.next_revision, group.next);
  // Some clients resume after the header's revision, so it must not cover events that are still to
  // come.
  WatchResponse response = coalesced.response(group.next - 1);
  response.events = group.result.list;
  response.event_bytes = group.result.bytes;
  response.is_replayed = true;
  events_total_ += response.events.size() * coalesced.size();
  if (!response.events.empty()) coalesced.stream.queue->offer(response, true);
  resume(coalesced, current);
}

/// Tells the watchers that their history cannot be read, and forgets them.
void WatchHub::cancel_corrupt(CoalescedWatch& coalesced, const Error& error, std::int64_t current) {
  WatchStreamState& stream = coalesced.stream;
  WatchResponse response = coalesced.response(current);
  response.canceled = true;
  response.cancel_reason = error.message;
  response.corrupt = true;
  for (const std::int64_t id : response.others) remove_watcher(stream, id);
  remove_watcher(stream, response.watch_id);
  stream.queue->offer(response, true);
}

}  // namespace truss::mvcc
