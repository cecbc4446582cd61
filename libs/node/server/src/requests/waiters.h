#pragma once

#include <absl/container/flat_hash_map.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "requests/shared_keys.h"
#include "truss/common/clock.h"
#include "truss/server/server.h"

namespace truss::server {

/// Callbacks of requests on their way through the log, by request id. Each runs exactly once:
/// answered, failed, expired or stopped. Callbacks never run under a lock.
///
/// A request that has failed may still be applied. The origins of the latest such requests are
/// therefore kept if there is a change log. An origin is never dropped while it needs the outcome,
/// so its owner must bound the number of such origins. Thread: any.
class Waiters {
 public:
  using Callback = Server::ApplyCallback;

  /// Registers a request made at `now`. False once stopped: the callback was then answered.
  bool add(std::uint64_t id, MonoTime now, Callback done,
           std::shared_ptr<RequestOrigin> origin = nullptr);
  /// Answers the request; false if nobody waits here (another member's, or expired).
  bool answer(std::uint64_t id, Result<ApplyResponse> response);
  /// Takes out a request that has been applied. `done` is null if the request has already failed,
  /// and both fields are null if it is unknown.
  struct Applied {
    Callback done;
    std::shared_ptr<RequestOrigin> origin;
  };
  Applied take_applied(std::uint64_t id);
  bool waiting(std::uint64_t id) const;
  /// Returns the IDs of the requests that have not been applied yet, in ascending order.
  std::vector<std::uint64_t> unapplied() const;
  /// The request is applied and only takes its time: it doesn't expire any more.
  void keep(std::uint64_t id);

  struct Expired {
    MonoTime since;
    Callback done;
  };
  /// Takes out the requests made at or before `limit`.
  std::vector<Expired> take_older_than(MonoTime limit);
  /// Fails all, and every later one, with `etcdserver: server stopped`.
  void stop();
  std::size_t size() const;

  /// Call it at most once.
  void set_change_log(std::shared_ptr<ChangeLog> log);
  /// Returns null if there is no change log. The pointer is valid as long as this object.
  ChangeLog* change_log() const { return change_log_.load(std::memory_order_acquire); }
  /// Whether a request is waiting, or has failed and may still be applied.
  bool has_undecided() const;
  /// Returns the known origins of those requests.
  std::vector<std::shared_ptr<RequestOrigin>> undecided_origins() const;

  SharedKeys& shared_keys() { return shared_keys_; }

 private:
  struct Waiter {
    MonoTime since;
    Callback done;
    std::shared_ptr<RequestOrigin> origin;
    bool kept = false;  ///< doesn't expire
  };
  /// Requests spread over shards by id, which counts up: neighbours don't share a lock.
  struct Shard {
    mutable std::mutex mutex;
    absl::flat_hash_map<std::uint64_t, Waiter> waiting;
    std::deque<std::pair<MonoTime, std::uint64_t>> by_age;  ///< ids already answered stay till old
    std::map<std::uint64_t, std::shared_ptr<RequestOrigin>> failed;
    bool stopped = false;

    void drop_answered() {
      while (!by_age.empty() && !waiting.contains(by_age.front().second)) by_age.pop_front();
    }
  };
  static constexpr std::size_t kShards = 16;
  static constexpr std::size_t kMaxFailedPerShard = 512;
  void remember_failed(Shard& s, std::uint64_t id, std::shared_ptr<RequestOrigin> origin) const;
  Shard& shard(std::uint64_t id) { return shards_[id % kShards]; }
  const Shard& shard(std::uint64_t id) const { return shards_[id % kShards]; }

  std::array<Shard, kShards> shards_;
  SharedKeys shared_keys_;
  std::shared_ptr<ChangeLog> change_log_owner_;
  std::atomic<ChangeLog*> change_log_{nullptr};
};

}  // namespace truss::server
