#pragma once

#include <atomic>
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
#include "watch/watcher.h"
#include "watch/watcher_set.h"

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

/// A record of bucket `key` as an event.
Result<Event> make_event(const ReadView::Record& record);

/// All watches of a store. Its lock is taken before the store's and held while a revision is
/// published, so that a watch sees each revision either live or in its replay, never both or none.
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
  Result<> fill_prev_kv(WatchResponse& response);
  std::size_t stream_size(std::uint64_t stream) const;

 private:
  // watch_hub.cc; all need the lock.
  const char* refusal(const WatchStreamState& stream, const WatchRequest& request) const;
  Watcher& add_watcher(WatchStreamState& stream, const WatchRequest& request);
  void place_new(Watcher& watcher, std::int64_t current);
  void add_synced(Watcher& watcher, std::int64_t current);
  void forget(Watcher& watcher);
  bool is_synced(const Watcher& watcher) const { return watcher.set == &synced_; }
  bool reached(const Watcher& watcher) const;
  /// A watcher without room becomes a victim that holds what it was not given.
  void hold(Watcher& watcher, const EventList& events, std::int64_t revision);
  void add_unsynced(Watcher& watcher);
  void arm_victims();
  void retry_victims();

  // watch_publish.cc; all need the lock.
  /// An event that a broadcast wants.
  struct Hit {
    WatchBroadcast* broadcast;
    std::size_t event;
  };
  struct Gathered {
    std::vector<Event> events;
    std::vector<Hit> hits;
    std::size_t bytes = 0;
  };
  void gather(const Change& change, std::int64_t revision, bool may_read);
  /// Invariant: called before the synced set changes or a watcher is told the current revision.
  void offer_gathered();
  void offer(WatchBroadcast& broadcast, const EventList& events);

  // watch_replay.cc
  struct Replay;
  void schedule_sync();
  void sync();
  std::vector<Watcher*> pick_unsynced(std::int64_t current, std::int64_t compacted);
  bool cancel_compacted(Watcher& watcher, std::int64_t compacted);
  /// The records couldn't be read: tells those watchers so and forgets them.
  void cancel_damaged(const Replay& replay, const Error& error);
  void cancel_damaged(Watcher& watcher, const Error& error);
  /// Replays from a view. `lock` is let go meanwhile, unless what is missing is `near` and little.
  void replay(const std::vector<Watcher*>& picked, std::int64_t current,
              std::unique_lock<std::mutex>& lock, bool near);
  Result<> run_replay(Replay& replay, std::unique_lock<std::mutex>& lock, bool near);
  void apply_replay(Replay& replay, std::int64_t current);
  /// Moves it to the synced ones, if nothing is left to replay.
  void caught_up(Watcher& watcher, std::int64_t current);

  WatchSource* source_;
  Executor& executor_;
  Clock& clock_;
  const Duration victim_retry_;

  mutable std::mutex mutex_;
  std::map<std::uint64_t, std::unique_ptr<WatchStreamState>> streams_;
  std::map<std::uint64_t, Watcher*> watchers_;  // by serial
  WatcherSet synced_;
  Gathered gathered_;  // published, and not offered yet
  bool gathering_ = false;
  std::map<std::uint64_t, Watcher*> unsynced_;  // by serial
  std::map<std::uint64_t, Watcher*> victims_;   // by serial
  std::uint64_t next_stream_ = 1;
  std::uint64_t next_serial_ = 1;
  std::uint64_t resume_after_ = 0;  // serial of the unsynced watcher last picked
  std::uint64_t events_total_ = 0;
  std::uint64_t records_replayed_ = 0;
  bool sync_scheduled_ = false;
  bool victims_armed_ = false;
  bool down_ = false;
};

}  // namespace truss::mvcc
