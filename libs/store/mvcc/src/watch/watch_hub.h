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
#include "watch/watch_broadcast.h"
#include "watch/watch_group.h"
#include "watch/watch_replay.h"

namespace truss::mvcc {

/// What the hub needs of the store.
class WatchSource {
 public:
  virtual std::int64_t current_revision() const = 0;
  virtual std::int64_t compact_revision() const = 0;
  virtual Result<ReadView> view(Revision oldest) = 0;
  /// Gives each event the value that its key had before, unless that is compacted.
  virtual Result<> find_previous(std::span<Event* const> events) = 0;
  virtual std::optional<KeyValue> record_at(Revision revision) = 0;

 protected:
  ~WatchSource() = default;
};

/// What a write did to one key.
struct Change {
  SharedBytes record;
  bool tombstone = false;
  std::optional<Revision> previous;  ///< of the record that it replaced
};

/// All watches of a store. Its lock is taken before the store's and held while a revision is
/// published, so that a watch sees each revision either live or in its replay, never both or none.
/// All other work under the lock is done in short slices, and lets a waiting writer go first.
///
/// Thread: any. Offers run under the lock.
class WatchHub : public std::enable_shared_from_this<WatchHub> {
 public:
  WatchHub(WatchSource& source, Executor& executor, Clock& clock, Duration victim_retry)
      : source_(&source), executor_(executor), clock_(clock), victim_retry_(victim_retry) {}

  std::unique_ptr<WatchStream> open_stream(std::shared_ptr<WatchQueue> queue);
  /// Makes a revision visible by `make_visible`, then tells its `changes` to the synced watchers.
  void publish(const std::function<void()>& make_visible, std::span<const Change> changes,
               std::int64_t revision);
  /// See Store::gather_events().
  void set_gathering(bool on);
  /// The store goes over to another database by `replace`: synced watchers replay.
  void start_over(const std::function<void()>& replace);
  /// The store goes away: nothing is offered any more.
  void shut_down();
  WatchStats stats() const;

  // For WatchStream.
  void close_stream(std::uint64_t stream);
  std::int64_t create(std::uint64_t stream, const WatchRequest& request);
  bool cancel(std::uint64_t stream, std::int64_t watch_id);
  void request_progress(std::uint64_t stream);
  bool request_progress(std::uint64_t stream, std::int64_t watch_id);
  Result<> find_previous(std::span<Event* const> events) { return source_->find_previous(events); }
  std::size_t stream_size(std::uint64_t stream) const;

 private:
  using Lock = std::unique_lock<std::mutex>;
  Lock lock_for_writer();
  Lock lock_after_writers() const;

  // watch_hub.cc; all need the lock.
  const char* refusal(const WatchStreamState& stream, const WatchRequest& request) const;
  WatchBroadcast& add_watcher(WatchStreamState& stream, const WatchRequest& request);
  void remove_watcher(WatchStreamState& stream, std::int64_t id);
  /// Adds `watchers`, which may be negative, to the statistics for the broadcast's state.
  void count(const WatchBroadcast& broadcast, std::int64_t watchers);
  void set_state(WatchBroadcast& broadcast, WatchState state);
  void destroy(WatchBroadcast& broadcast);
  /// Makes the broadcast live, or queues it for a replay. It may join another and be destroyed.
  void resume(WatchBroadcast& broadcast, std::int64_t current);
  bool has_reached(bool is_live, std::int64_t start_revision) const;
  /// Returns false if the stream's queue is full.
  bool offer(WatchBroadcast& broadcast, const SizedEvents& events, std::int64_t revision);
  /// A broadcast without room becomes a victim that holds what it was not given.
  void hold(WatchBroadcast& broadcast, const SizedEvents& events, std::int64_t revision);
  void arm_victims();
  /// Takes the lock. Retries the first `streams` of `blocked_`.
  void retry_victims(std::size_t streams);
  bool retry_victims_of(WatchStreamState& stream, std::size_t& budget);
  void schedule_cleanup();
  /// Takes the lock.
  void clean_up();
  void clear_closed(WatchStreamState& stream, std::size_t& budget);
  /// Removes the first ID, and returns its stream, or null if that has been closed.
  WatchStreamState* pop_stream(std::deque<std::uint64_t>& ids);

  // watch_publish.cc; all need the lock.
  struct Gathered {
    std::vector<Event> events;
    std::vector<std::shared_ptr<WatchGroup>> groups;  ///< that want some of them
    std::size_t matches = 0;                          ///< pairs of a group and an event
    std::size_t bytes = 0;
  };
  void gather(const Change& change, std::int64_t revision, bool may_read);
  void leave_to_replay(const Event& event);
  /// Invariant: called before a broadcast becomes live or is told the current revision.
  void offer_gathered();
  void offer_to_group(WatchGroup& group, const SizedEvents& events);

  // watch_catch_up.cc; all but run_slice() need the lock.
  struct Lane {
    std::deque<std::uint64_t> streams;  ///< that have broadcasts in this lane
    std::unique_ptr<WatchReplay> replay;
    bool is_scheduled = false;
  };
  std::int64_t oldest_replayable() const;
  void fall_behind(WatchBroadcast& broadcast, std::int64_t current);
  void request_replays(WatchStreamState& stream);
  void schedule_slice(std::size_t lane);
  void run_slice(std::size_t number);
  std::vector<WatchBroadcast*> pick(std::size_t lane, std::int64_t current);
  bool advance(WatchReplay& replay, Lock& lock, bool keeps_lock);
  void deliver(WatchBroadcast& broadcast, const WatchReplay::Target& target, std::int64_t current);
  void cancel_compacted(WatchBroadcast& broadcast, std::int64_t compacted);
  void cancel_corrupt(WatchBroadcast& broadcast, const Error& error, std::int64_t current);

  WatchSource* source_;
  Executor& executor_;
  Clock& clock_;
  const Duration victim_retry_;

  std::atomic<int> waiting_writers_ = 0;
  mutable std::mutex mutex_;
  std::map<std::uint64_t, std::unique_ptr<WatchStreamState>> streams_;
  std::deque<std::unique_ptr<WatchStreamState>> closed_;  // whose watchers are still to be freed
  WatchGroups live_;
  Gathered gathered_;  // published, and not offered yet
  bool gathering_ = false;
  std::array<Lane, kReplayLanes> lanes_;
  absl::flat_hash_map<std::uint64_t, WatchBroadcast*> replaying_;  // by serial
  std::deque<std::uint64_t> blocked_;                              // streams with victims
  std::uint64_t next_stream_ = 1;
  std::uint64_t next_serial_ = 1;
  std::array<std::int64_t, kWatchStates> watchers_in_{};
  std::int64_t pending_events_ = 0;
  std::uint64_t events_total_ = 0;
  std::uint64_t records_replayed_ = 0;
  bool victims_armed_ = false;
  bool cleanup_scheduled_ = false;
  bool down_ = false;
};

}  // namespace truss::mvcc
