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

}  // namespace

std::int64_t WatchHub::oldest_replayable() const { return source_->compact_revision(); }

void WatchHub::fall_behind(WatchBroadcast& broadcast, std::int64_t current) {
  set_state(broadcast, lane_for(broadcast.next_revision, current));
  // `was_live` lets a response that exceeds its queue use memory that all streams share. A long
  // replay would fill that memory with events that no other stream needs.
  if (broadcast.state != WatchState::kJustBehind) broadcast.was_live = false;
  request_replays(broadcast.stream);
}

/// Queues the stream in each lane in which it has broadcasts. A victim is a broadcast whose events
/// did not fit into the stream's queue, so a stream waits until its victims are gone.
void WatchHub::request_replays(WatchStreamState& stream) {
  if (stream.queue == nullptr || !stream.in(WatchState::kVictim).empty()) return;
  for (std::size_t lane = 0; lane < kReplayLanes; ++lane) {
    if (stream.broadcasts[lane].empty() || std::exchange(stream.waits_in_lane[lane], true))
      continue;
    lanes_[lane].streams.push_back(stream.id);
    schedule_slice(lane);
  }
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
    if (stream->broadcasts[lane].empty() || !stream->in(WatchState::kVictim).empty()) continue;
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
  if (!broadcast.stream.queue->offer(response, false)) return hold(broadcast, {}, 0);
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
    if (!picked.empty()) lane.replay = std::make_unique<WatchReplay>(std::move(picked), current);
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
      it->second->stream.queue->add_replay_time(replay.time_per_broadcast());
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
  const std::int64_t covered = target.next - 1;
  if (offer(broadcast, target.result, covered)) return resume(broadcast, current);
  hold(broadcast, target.result, covered);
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
