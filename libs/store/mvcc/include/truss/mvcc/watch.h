#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/executor.h"
#include "truss/mvcc/kv.h"

namespace truss::mvcc {

class BurstBudget;
class Store;
class WatchHub;
struct EventSelection;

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
      : size_(items.size()) {
    const auto all = std::make_shared<const std::vector<Item>>(std::move(items));
    first_ = std::shared_ptr<const Item>(all, all->data());
  }

  bool empty() const { return size() == 0; }
  std::size_t size() const { return first_ == nullptr ? 0 : size_; }
  const Item& operator[](std::size_t index) const { return begin()[index]; }
  const Item& front() const { return *begin(); }
  const Item& back() const { return begin()[size_ - 1]; }
  const Item* begin() const { return first_.get(); }
  const Item* end() const { return begin() + size(); }
  std::vector<Item> copy() const { return {begin(), end()}; }
  /// Returns `count` items from the index `first` on, without copying them.
  SharedList slice(std::size_t first, std::size_t count) const {
    SharedList part;
    part.first_ = item(first);
    part.size_ = count;
    return part;
  }
  /// Returns a pointer that keeps the whole list alive.
  std::shared_ptr<const Item> item(std::size_t index) const { return {first_, begin() + index}; }

 private:
  std::shared_ptr<const Item> first_;
  std::size_t size_ = 0;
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
  std::size_t event_bytes = 0;  ///< the total Event::size_bytes()
  /// If it is set, `events` is one revision that many overlapping watches share, and only the
  /// selected events may be sent. See apply_selection().
  std::shared_ptr<const EventSelection> selection;
  bool is_replayed = false;  ///< the events were read from history

  bool prev_kv = false;          ///< of the watcher
  bool fragment = false;         ///< of the watcher: this response may be split
  bool progress_notify = false;  ///< of the watcher
};

/// Reduces the response's events to its selection, if it has one. This may copy the events, so call
/// it only when the response can be sent. WatchStream::fill_and_split() calls it.
void apply_selection(WatchResponse& response);

/// Lets the sender of a stream decide when its watches may read history. The hub calls these
/// functions under its lock, so they must not block.
class WatchPacer {
 public:
  virtual ~WatchPacer() = default;
  /// Whether the client takes what is sent to it, and there is memory to send more.
  virtual bool keeps_up() const = 0;
  /// Returns how many bytes of history may be read ahead of the client.
  virtual std::size_t replay_window() const = 0;
  /// Whether another response may be read. `has_replayed` says that an earlier one is still queued.
  virtual bool may_replay(bool has_replayed) = 0;
  /// Whether the stream has memory for `bytes` of events that a replay has read, which may be 0.
  /// Earlier replays hold `queued` bytes. If not, may_replay() must be false until it has.
  virtual bool accepts_replay(std::size_t bytes, std::size_t queued) = 0;
  /// Reports live events. They take `bytes` in the queue, in addition to what all streams share.
  virtual void on_live(std::size_t bytes) = 0;
};

/// What waits to be sent on one client stream: about `limit` batches, in addition to forced
/// responses. A batch is a replayed response, or the live events of revisions that were applied
/// together. Live and replayed events may each take `room()` bytes. Live ones may exceed that
/// within a BurstBudget, because a compaction cancels a watch whose events are not queued. Thread:
/// any.
class WatchQueue {
 public:
  using Wake = std::function<void(std::size_t bytes)>;
  using Predicate = std::function<bool(const WatchResponse&)>;
  using Room = std::function<std::size_t()>;
  static constexpr std::size_t kLimit = 128;
  static constexpr std::size_t kRoom = 2u << 20;
  /// The most Event::size_bytes() in a response with several revisions. Such a response stays below
  /// the default message limit of gRPC clients, which is 4 MiB.
  static constexpr std::size_t kMaxResponseBytes = (4u << 20) - 1024;
  /// `wake` runs on the offering thread when the queue stops being empty, with the bytes of the
  /// events times the number of their watches; it must only post. `room` must not block. `pacer`
  /// may be null, and must outlive the WatchStream.
  explicit WatchQueue(
      Wake wake, std::size_t limit = kLimit, Room room = [] { return kRoom; },
      std::shared_ptr<BurstBudget> bursts = nullptr, WatchPacer* pacer = nullptr)
      : wake_(std::move(wake)),
        limit_(limit),
        room_(std::move(room)),
        bursts_(std::move(bursts)),
        pacer_(pacer) {}
  WatchQueue(const WatchQueue&) = delete;
  WatchQueue& operator=(const WatchQueue&) = delete;
  ~WatchQueue();

  /// Moves from the response and returns true, unless the queue is full and the response is not
  /// `forced`. Acknowledgments of create and cancel are forced, and so are replayed events.
  bool offer(WatchResponse& response, bool forced);
  /// Adds one batch of live events, and moves from the responses. Returns false, and adds none of
  /// them, if they do not fit. The empty queue of a client that keeps up takes any batch.
  bool offer_live(std::span<WatchResponse> responses);
  /// Whether the hub may read history for this stream now.
  bool may_replay();
  /// Whether may_replay() has last returned false; see WatchStream::resume_replays().
  bool is_held_back() const { return is_held_back_; }
  void clear_held_back() { is_held_back_ = false; }
  /// How many bytes of missed events one response may hold.
  std::size_t batch_bytes() const;
  /// Reports that reading history has found `bytes` of events for this stream, and has taken
  /// `time`. Returns false if the events must be discarded, and read again later.
  bool end_replay(std::size_t bytes, Duration time);
  /// Returns the time of the replays since the last call.
  Duration take_replay_time() { return Duration(replay_time_.exchange(0)); }

  /// Returns the oldest response, or nullopt if there is none. A live response has one revision,
  /// and live responses come in the order of their revisions. What several watches get alike comes
  /// once, with `others`. The response may have a `selection`, which the caller must apply.
  ///
  /// If a live batch is one response with several revisions, `caller_splits` is asked under the
  /// queue's lock. If it returns true, the caller gets that whole response.
  std::optional<WatchResponse> take(const Predicate& caller_splits = nullptr);
  /// Returns the number of entries, each of which is at least one response.
  std::size_t size() const;
  /// Returns the number of forced responses without events.
  std::size_t acknowledgments() const;
  /// Returns the number of events, each counted once for each of its watches.
  std::size_t events() const;

 private:
  enum class Source : std::uint8_t { kForced, kLive, kBurst, kReplay };
  struct Entry {
    WatchResponse response;
    const void* events;  ///< its key in `bursts_`
    std::size_t bytes;
    std::uint64_t order;
    Source source;
    bool ends_batch = false;
  };

  // These functions require `mutex_`.
  std::size_t& bytes_of(Source source) { return bytes_[static_cast<std::size_t>(source)]; }
  bool is_full() const;
  std::size_t replay_room() const;
  bool hold_burst(std::span<const WatchResponse> responses);
  void push(WatchResponse& response, Source source, std::size_t bytes);
  void release(const Entry& entry);
  WatchResponse take_from_queue(const Predicate& caller_splits);
  WatchResponse take_next_revision();
  static bool is_later(const Entry& a, const Entry& b);

  Wake wake_;
  const std::size_t limit_;
  const Room room_;
  const std::shared_ptr<BurstBudget> bursts_;
  WatchPacer* const pacer_;
  std::atomic<Duration::rep> replay_time_{0};
  std::atomic<bool> is_held_back_{false};
  mutable std::mutex mutex_;
  std::deque<Entry> queue_;
  std::vector<Entry> merging_;          ///< a heap of the live batch that is being taken
  std::array<std::size_t, 4> bytes_{};  ///< by Source
  std::size_t batches_ = 0;
  std::size_t events_ = 0;
  std::uint64_t next_order_ = 0;
};

/// The watches of one client stream.
///
/// A response with events has all events of each of its revisions. A live watch gets one response
/// per revision, in revision order with the other live watches. A
/// watch whose events do not fit into the queue falls behind and loses nothing: it catches up from
/// history, with up to 1000 revisions in a response, once the queue has room.
/// Thread: any, one at a time (the queue is called from others).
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
  /// Prepares `response` for sending. It applies the selection, and keeps as many whole revisions
  /// as fit in `max_bytes` with the previous values that its watch asked for, and at least one.
  /// Returns the other revisions, if any, which must be sent next. It reads bolt, and omits
  /// previous values that are compacted.
  /// Errors: kCorruption.
  Result<std::optional<WatchResponse>> fill_and_split(
      WatchResponse& response, std::size_t max_bytes = WatchQueue::kMaxResponseBytes);
  /// Continues the replays that the queue has held back, which the hub otherwise retries every 10
  /// ms. Returns whether any watch of the stream is behind.
  bool resume_replays();
  std::size_t size() const;
  /// Returns the memory of the stream's watches, in bytes.
  std::size_t memory_bytes() const;
  /// Returns the most that a watch for `request` adds to memory_bytes().
  static std::size_t memory_bytes_of(const WatchRequest& request);

 private:
  std::shared_ptr<WatchHub> hub_;
  std::uint64_t id_;
};

/// Counters for metrics.
struct WatchStats {
  std::uint64_t streams = 0;
  std::uint64_t watchers = 0;
  std::uint64_t slow_watchers = 0;     ///< that are behind
  std::uint64_t events_total = 0;      ///< offered and taken
  std::uint64_t pending_events = 0;    ///< queued for the streams that are full
  std::uint64_t records_replayed = 0;  ///< read for watchers that were behind
};

}  // namespace truss::mvcc
