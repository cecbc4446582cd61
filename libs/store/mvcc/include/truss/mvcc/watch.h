#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/executor.h"
#include "truss/mvcc/kv.h"

namespace truss::mvcc {

class BurstBudget;
class Store;
class WatchHub;

/// A watch to create. Views live until create() returns.
struct WatchRequest {
  ByteView key{};                   ///< empty becomes "\0"
  ByteView range_end{};             ///< as in RangeRequest
  std::int64_t start_revision = 0;  ///< 0: from the next revision on; < 0 as etcd 3.4.23
  std::int64_t watch_id = 0;        ///< 0: the next id of the stream that is free, from 0
  bool no_put = false;              ///< filter NOPUT
  bool no_delete = false;           ///< filter NODELETE
  bool prev_kv = false;
  bool fragment = false;         ///< carried through to responses
  bool progress_notify = false;  ///< carried through to responses
};

/// What many responses share; never changed once made. Cheap to copy. Thread: a value.
template <class Item>
class SharedList {
 public:
  SharedList() = default;
  SharedList(std::vector<Item> items)  // NOLINT: a list of them
      : items_(std::make_shared<const std::vector<Item>>(std::move(items))) {}

  bool empty() const { return size() == 0; }
  std::size_t size() const { return items_ == nullptr ? 0 : items_->size(); }
  const Item& operator[](std::size_t index) const { return (*items_)[index]; }
  const Item& front() const { return items_->front(); }
  const Item& back() const { return items_->back(); }
  const Item* begin() const { return items_ == nullptr ? nullptr : items_->data(); }
  const Item* end() const { return begin() + size(); }
  /// True if both are copies of one list.
  bool shares(const SharedList& other) const { return items_ == other.items_; }
  std::vector<Item> copy() const { return {begin(), end()}; }

 private:
  std::shared_ptr<const std::vector<Item>> items_;
};

using EventList = SharedList<Event>;

/// One message of a watch stream, in etcd's terms; or the same one for several of its watches.
struct WatchResponse {
  std::int64_t watch_id = 0;
  SharedList<std::int64_t> others;  ///< further watches that get the same
  /// For the header. With events, it is below the revision of every later event of the watch. It is
  /// 0 in a compacted cancel, as in etcd.
  std::int64_t revision = 0;
  bool created = false;
  bool canceled = false;
  std::int64_t compact_revision = 0;
  std::string cancel_reason;
  bool corrupt = false;  ///< the watch was canceled because this member could not read its history
  EventList events;      ///< by (main, sub); a main revision is never split
  /// The total Event::size_bytes() when it was queued. If it is 0, WatchQueue::offer() computes it.
  std::size_t event_bytes = 0;

  bool prev_kv = false;          ///< of the watcher
  bool fragment = false;         ///< of the watcher: this response may be split
  bool progress_notify = false;  ///< of the watcher
  bool was_live = false;         ///< the watcher is live, or was and is only just behind
};

/// What waits to be sent on one client stream: at most `limit` responses, as in etcd, in addition
/// to forced ones. Those that are for several watches alike count once. Their events may take
/// `room()` bytes. Live watches may exceed that within a BurstBudget, because a
/// compaction cancels a watch whose events are not queued. Thread: any.
class WatchQueue {
 public:
  using Wake = std::function<void(std::size_t bytes)>;
  using Room = std::function<std::size_t()>;
  static constexpr std::size_t kLimit = 128;
  static constexpr std::size_t kRoom = 2u << 20;
  /// The most Event::size_bytes() in a response with several revisions. Such a response stays below
  /// the default message limit of gRPC clients, which is 4 MiB.
  static constexpr std::size_t kMaxResponseBytes = (4u << 20) - 1024;
  /// `wake` runs on the offering thread when the queue stops being empty, with the bytes of the
  /// events times the number of their watches; it must only post. `room` must not block.
  explicit WatchQueue(
      Wake wake, std::size_t limit = kLimit, Room room = [] { return kRoom; },
      std::shared_ptr<BurstBudget> bursts = nullptr)
      : wake_(std::move(wake)), limit_(limit), room_(std::move(room)), bursts_(std::move(bursts)) {}
  WatchQueue(const WatchQueue&) = delete;
  WatchQueue& operator=(const WatchQueue&) = delete;
  ~WatchQueue();
  /// Moves from the response and returns true; or, if the queue is full and it is not `forced`,
  /// leaves it untouched: the hub offers it again, in order. Acknowledgements of create and cancel
  /// are forced.
  bool offer(WatchResponse& response, bool forced);
  /// How many bytes of missed events one response may hold.
  std::size_t batch_bytes() const;
  /// The oldest response, nullopt if none. What several watches get alike comes once, with
  /// `others`.
  std::optional<WatchResponse> take();
  std::size_t size() const;

  /// Adds to the time that reading history has taken for this stream.
  void add_replay_time(Duration time) { replay_time_ += time.count(); }
  /// Returns the time that was added since the last call.
  Duration take_replay_time() { return Duration(replay_time_.exchange(0)); }

 private:
  struct Entry {
    WatchResponse response;
    bool forced = false;
    bool in_burst = false;  ///< its events count toward `bursts_` instead of `bytes_`
  };

  Wake wake_;
  const std::size_t limit_;
  const Room room_;
  const std::shared_ptr<BurstBudget> bursts_;
  std::atomic<Duration::rep> replay_time_{0};
  mutable std::mutex mutex_;
  std::deque<Entry> queue_;
  std::size_t forced_ = 0;
  std::size_t bytes_ = 0;  ///< of the events in it
};

/// The watches of one client stream.
///
/// Every response with events has all events of each of its main revisions (never splits one).
/// Live: one response for the revisions that were applied together. Replay from history: up to 1000
/// distinct revisions a response. A watch whose queue is full becomes a victim: nothing is lost, it
/// is offered again every 10 ms, and then caught up from history. Thread: any, one at a time (the
/// queue is called from others).
class WatchStream {
 public:
  WatchStream(std::shared_ptr<WatchHub> hub, std::uint64_t id) : hub_(std::move(hub)), id_(id) {}
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;
  /// Cancels every watch, silently: no offer() is running or comes after.
  ~WatchStream();

  /// Sends the `created` response and then events. Returns the watch id; after a refusal (range
  /// empty, id in use) -1: then the response also has `canceled` and etcd's reason. A start below
  /// the compact revision is answered by a second response with `canceled`, `compact_revision`;
  /// such a watch keeps its id, and the stream from progress, until cancel().
  std::int64_t create(const WatchRequest& request);
  /// Forgets the watch and sends `canceled`. False, and nothing sent, for an unknown id.
  bool cancel(std::int64_t watch_id);
  /// Sends one empty response with watch_id -1 if every watch of the stream is synced and has
  /// reached its start; else nothing.
  void request_progress();
  /// Sends an empty response for that watch if it is synced (the periodic progress_notify).
  /// Returns whether it was sent.
  bool request_progress(std::int64_t watch_id);
  /// Prepares `response` for sending. It keeps as many whole revisions as fit in `max_bytes` with
  /// the previous values that its watch asked for, and at least one. Returns the other revisions,
  /// if any, which must be sent next. It reads bolt, and omits previous values that are compacted.
  /// Errors: kCorruption.
  Result<std::optional<WatchResponse>> fill_and_split(
      WatchResponse& response, std::size_t max_bytes = WatchQueue::kMaxResponseBytes);
  std::size_t size() const;

 private:
  std::shared_ptr<WatchHub> hub_;
  std::uint64_t id_;
};

/// Counters for metrics.
struct WatchStats {
  std::uint64_t streams = 0;
  std::uint64_t watchers = 0;
  std::uint64_t slow_watchers = 0;     ///< unsynced and victims
  std::uint64_t events_total = 0;      ///< offered and taken
  std::uint64_t pending_events = 0;    ///< in victims
  std::uint64_t records_replayed = 0;  ///< read for watchers that were behind
};

}  // namespace truss::mvcc
