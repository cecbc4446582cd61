#pragma once

#include <deque>
#include <optional>

#include "codec.h"
#include "router.h"
#include "truss/client/watch.h"

namespace truss::client {

/// Keeps one watch stream open on some member, and queues its events for the application.
///
/// Every stream begins with a linearizable read. That read finds a member with a quorum, renews the
/// token, and shows whether the cluster's revision has gone back.
///
/// A full queue ends the stream, and the next one starts when the application has caught up.
/// Pausing the stream instead would stall every stream that shares a proxy's connection with it.
///
/// Thread: any for the public functions, and the loop for the private ones.
class Watcher final : public net::ClientStreamHandler,
                      public std::enable_shared_from_this<Watcher> {
 public:
  struct Batch {
    std::vector<Event> events;
    bool is_listing = false;  ///< The events are all existing keys.
    std::size_t bytes = 0;
  };
  /// With `lists`, the watcher queues a listing before each stream.
  Watcher(Router& router, Keys keys, WatchOptions options, bool lists);

  void start();
  Result<> wait_until_created();
  Result<Batch> take(Duration timeout);
  std::int64_t compact_revision();
  void cancel();

 private:
  void read();
  void on_read(const Router::Reply& reply);
  void open(Router::Target& target);
  void open_at_compaction(Router::Target& target);
  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata&) override;
  void on_events(const pb::WatchResponse& response, std::size_t bytes);
  void on_canceled(const pb::WatchResponse& response);
  void lose_history(Error why, std::int64_t compacted_at);
  void retry_after(const Error& error);
  void drop_stream();
  void push(Batch batch);
  std::size_t queue_limit() const;
  void end(Error why);

  Router& router_;
  const Keys keys_;
  const WatchOptions options_;
  const bool lists_;
  std::int64_t lowest_start_;       ///< Earlier revisions may have been compacted before the watch.
  std::int64_t next_revision_;      ///< The first revision that is not queued yet; 0 if unknown.
  std::int64_t seen_revision_ = 0;  ///< The cluster has reached at least this revision.
  std::int64_t known_compaction_ = 0;
  bool resuming_ = false;     ///< An earlier stream has covered the preceding revisions.
  net::ClientStream stream_;  ///< Null once the stream's messages no longer matter.
  Router::Target* target_ = nullptr;
  net::Channel* channel_ = nullptr;
  std::uint64_t hold_ = 0;
  std::uint64_t failures_ = 0;
  int rejections_ = 0;
  bool read_deferred_ = false;  ///< The next stream waits for space in the queue.

  std::mutex mutex_;  ///< Guards the members below.
  std::condition_variable_any changed_;
  std::deque<Batch> queue_;
  std::size_t queued_bytes_ = 0;
  bool full_ = false;
  bool created_ = false;
  std::string interruption_;  ///< Why the watch has no stream, or empty.
  std::optional<Error> end_;
  std::int64_t compact_revision_ = 0;
};

}  // namespace truss::client
