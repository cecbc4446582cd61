#pragma once

#include <absl/container/flat_hash_map.h>

#include <array>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/executor.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/watch.h"
#include "watch/coalesced_watch.h"
#include "watch/watch_group.h"
#include "watch/watch_replay.h"

namespace truss::mvcc {

/// The functions of the store that WatchHub uses.
class WatchSource : public IndexSource {
 public:
  virtual std::int64_t current_revision() const = 0;
  virtual std::int64_t compact_revision() const = 0;
  virtual Result<ReadView> view(Revision oldest) = 0;
  /// Sets the previous value of each event's key, unless that value has been compacted.
  virtual Result<> find_previous(std::span<Event* const> events) = 0;
  virtual std::optional<KeyValue> record_at(Revision revision) = 0;

 protected:
  ~WatchSource() = default;
};

/// What a write did to one key.
struct Change {
  SharedBytes record;
  bool tombstone = false;
  std::optional<Revision> previous;  ///< the revision of the replaced record, if any
};

/// Delivers the changes of a store to all of its watches, as etcd's watchableStore does. The hub
/// offers each response to the WatchQueue of the watch's stream, and the API sends it from there.
/// The watches of one stream that get identical responses form a CoalescedWatch, and change their
/// state together.
///
/// States of a coalesced watch (see WatchState):
/// - Live: it receives each revision when the write is published. etcd calls this synced.
/// - Behind: it needs earlier revisions. It waits for a replay in one of three queues,
///   depending on how many revisions it lacks. While its stream has no room, the stream is
///   blocked, and is retried on a timer.
/// - Replaying: its events are being read from the store's history.
/// - Ended: the revisions that it needs have been compacted.
///
/// Invariants:
/// - A watch receives its events in revision order, each exactly once, until it is canceled. To
///   ensure that, the hub's lock is held while a revision becomes visible, so a watch gets that
///   revision either live or from a replay.
/// - The live watches of a stream receive their events in revision order.
/// - The hub's lock is taken before the store's lock.
/// - A slow client never blocks a write. Background work holds the lock only for short slices, and
///   lets a waiting writer go first.
///
/// Executor: the apply executor publishes. Replays, retries and cleanup run on `executor`, which is
/// the server's watch executor. Any thread may call the other functions. WatchQueue::offer() runs
/// under the hub's lock.
class WatchHub : public std::enable_shared_from_this<WatchHub> {
 public:
  WatchHub(WatchSource& source, Executor& executor, Clock& clock, Duration retry_delay)
      : source_(&source), executor_(executor), clock_(clock), retry_delay_(retry_delay) {}

  std::unique_ptr<WatchStream> open_stream(std::shared_ptr<WatchQueue> queue);
  /// Calls `make_visible`, which must make `revision` visible to readers, and then passes its
  /// `changes` to the live watches.
  void publish(const std::function<void()>& make_visible, std::span<const Change> changes,
               std::int64_t revision);
  /// See Store::gather_events().
  void set_gathering(bool on);
  /// Calls `replace`, which switches the store to another database. The live watches then catch up
  /// from the history of that database.
  void start_over(const std::function<void()>& replace);
  /// Stops all deliveries. Call it before the store is destroyed.
  void shut_down();
  WatchStats stats() const;
  /// See is_watch_lock_busy().
  bool is_busy() const { return waiting_writers_ > 0 || !Lock(mutex_, std::try_to_lock); }

  // WatchStream forwards its calls to these functions.
  void close_stream(std::uint64_t stream);
  std::int64_t create(std::uint64_t stream, const WatchRequest& request);
  bool cancel(std::uint64_t stream, std::int64_t watch_id);
  void request_progress(std::uint64_t stream);
  bool request_progress(std::uint64_t stream, std::int64_t watch_id);
  Result<> find_previous(std::span<Event* const> events) { return source_->find_previous(events); }
  bool resume_replays(std::uint64_t stream);
  std::size_t stream_size(std::uint64_t stream) const;
  std::size_t stream_memory(std::uint64_t stream) const;

 private:
  using Lock = std::unique_lock<std::mutex>;
  Lock lock_for_writer();
  Lock lock_after_writers() const;

  // watch_hub.cc. These functions require the lock, unless they state that they take it.
  /// Returns the reason for rejecting `request`, or null if it is valid.
  const char* refusal(const WatchStreamState& stream, const WatchRequest& request) const;
  CoalescedWatch& add_watcher(WatchStreamState& stream, const WatchRequest& request);
  void remove_watcher(WatchStreamState& stream, std::int64_t id);
  /// Adds `watchers`, which may be negative, to the statistics for the coalesced watch's state.
  void count(const CoalescedWatch& coalesced, std::int64_t watchers);
  void set_state(CoalescedWatch& coalesced, WatchState state);
  void destroy(CoalescedWatch& coalesced);
  /// Makes the coalesced watch live, or queues it for a replay. It may instead be merged into an
  /// equivalent coalesced watch, which destroys it.
  void resume(CoalescedWatch& coalesced, std::int64_t current);
  /// Whether a watch may be notified that it has received everything up to the current revision.
  bool has_reached(bool is_live, std::int64_t start_revision) const;
  void schedule_cleanup();
  /// Frees a limited number of empty groups and of watchers of closed streams. Takes the lock.
  void clean_up();
  void clear_closed(WatchStreamState& stream, std::size_t& budget);
  /// Removes the first ID, and returns its stream, or null if that has been closed.
  WatchStreamState* pop_stream(std::deque<std::uint64_t>& ids);

  // watch_publish.cc. These functions require the lock.
  /// The groups that overlap too much to get their own copies of the last gathered revision.
  struct Overlap {
    std::vector<std::shared_ptr<WatchGroup>> groups;  ///< hidden in `live_`
    KeyRangeMap<bool> ranges;                         ///< of `groups`
    std::vector<std::uint32_t> gathered;  ///< like WatchGroup::gathered, but unordered and repeated
    bool wants_previous = false;
  };
  struct Gathered {
    std::vector<Event> events;
    std::vector<std::shared_ptr<WatchGroup>> groups;  ///< the groups that match any of the events
    std::size_t matches = 0;  ///< the number of matches of a group and an event
    std::size_t bytes = 0;
    std::unique_ptr<Overlap> overlap;  ///< usually null
  };
  void gather(const Change& change, std::int64_t revision, bool may_read);
  void add_to_overlap(const Event& event);
  /// Offers the gathered events to their groups. It must be called before a coalesced watch becomes
  /// live or receives a response with the current revision.
  void offer_gathered();
  struct Delivery {
    CoalescedWatch* coalesced;
    SizedEvents events;
    std::shared_ptr<const EventSelection> selection;
  };
  void list_overlap(const std::vector<Event>& all, Overlap& overlap);
  void list_deliveries(WatchGroup& group, const SizedEvents& events,
                       const std::shared_ptr<const EventSelection>& selection = nullptr);
  void offer_to_stream(std::span<const Delivery> deliveries);

  // watch_catch_up.cc. These functions require the lock, except for run_slice() and
  // retry_blocked().
  struct ReplayQueue {
    std::deque<std::uint64_t> streams;  ///< the streams that have coalesced watches in this queue
    std::unique_ptr<WatchReplay> replay;
    bool is_scheduled = false;
  };
  std::int64_t oldest_replayable() const;
  void fall_behind(CoalescedWatch& coalesced, std::int64_t current);
  void request_replays(WatchStreamState& stream);
  /// Sets the stream aside until its queue has room for a replay.
  void block(WatchStreamState& stream);
  void schedule_retry();
  /// Retries the first `streams` streams in `blocked_`.
  void retry_blocked(std::size_t streams);
  void schedule_slice(std::size_t number);
  void run_slice(std::size_t number);
  std::vector<CoalescedWatch*> pick(std::size_t number, std::int64_t current);
  WatchStreamState* pop_ready_stream(std::size_t number);
  void pick_unless_compacted(CoalescedWatch& coalesced, std::int64_t current,
                             std::vector<CoalescedWatch*>& picked);
  bool advance(ReplayQueue& replay_queue, Lock& lock, bool keeps_lock);
  void deliver(CoalescedWatch& coalesced, const WatchReplay::ReplayGroup& group,
               std::int64_t current);
  void cancel_compacted(CoalescedWatch& coalesced, std::int64_t compacted);
  void cancel_corrupt(CoalescedWatch& coalesced, const Error& error, std::int64_t current);

  WatchSource* source_;
  Executor& executor_;
  Clock& clock_;
  const Duration retry_delay_;

  std::atomic<int> waiting_writers_ = 0;
  mutable std::mutex mutex_;
  std::map<std::uint64_t, std::unique_ptr<WatchStreamState>> streams_;
  std::deque<std::unique_ptr<WatchStreamState>> closed_;  // their watchers are not freed yet
  WatchGroups live_;
  Gathered gathered_;                     // events that are published, but not offered yet
  std::vector<Delivery> deliveries_;      // reused by offer_gathered()
  std::vector<WatchResponse> responses_;  // reused by offer_to_stream()
  ReplayedValues replayed_values_;        // used only on `executor_`
  bool gathering_ = false;
  std::array<ReplayQueue, kReplayQueues> replay_queues_;
  absl::flat_hash_map<std::uint64_t, CoalescedWatch*> replaying_;  // by serial number
  std::deque<std::uint64_t> blocked_;                              // see block()
  std::uint64_t next_stream_ = 1;
  std::uint64_t next_serial_ = 1;
  std::array<std::int64_t, kWatchStates> watchers_in_{};
  std::uint64_t events_total_ = 0;
  std::uint64_t records_replayed_ = 0;
  bool retry_scheduled_ = false;
  bool cleanup_scheduled_ = false;
  bool down_ = false;  ///< shut_down() was called
};

}  // namespace truss::mvcc
