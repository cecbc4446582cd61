#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/store.h"

namespace truss::lease {

using mvcc::kNoLease;
using mvcc::LeaseId;

/// Largest TTL, seconds.
inline constexpr std::int64_t kMaxTtl = 9'000'000'000;
/// How often the leader's loop should call take_expired and due_checkpoints.
inline constexpr Duration kTick = std::chrono::milliseconds(500);
/// Most leases handed out for revocation at a time.
inline constexpr std::size_t kExpiredPerTick = 500;
/// Most checkpoints of one raft entry.
inline constexpr std::size_t kCheckpointBatch = 1000;

struct LessorOptions {
  std::int64_t min_ttl = 2;  ///< seconds: ceil(1.5 election timeouts)
  Duration checkpoint_interval = std::chrono::minutes(5);
  bool checkpoints = false;          ///< hand out due checkpoints (feature LeaseCheckpoint)
  bool persist_checkpoints = false;  ///< write remaining TTLs to the db, whoever asks
  Duration expired_retry = std::chrono::seconds(3);  ///< hand an unrevoked lease out again after
  /// A new leader spreads expiries out to so many a second; etcd to three quarters of what it
  /// revokes.
  std::int64_t expiries_per_second = 750;
};

struct LeaseInfo {
  LeaseId id = kNoLease;
  std::int64_t granted_ttl = 0;    ///< seconds
  std::int64_t remaining_ttl = 0;  ///< whole seconds, rounded down; huge on a member not primary
  bool expired = false;            ///< its revocation has begun
  std::vector<std::string> keys;   ///< sorted
};

/// The smallest range of keys that contains all keys of a lease.
struct KeySpan {
  std::string key;
  std::string range_end;
};

struct Renewal {
  std::int64_t ttl = 0;
  /// The lease had a checkpoint: propose one with remaining TTL 0 before answering.
  bool clear_checkpoint = false;
};

struct Checkpoint {
  LeaseId id = kNoLease;
  std::int64_t remaining_ttl = 0;  ///< seconds
};

/// The time until a lease expires, unless it is renewed.
struct TimeLeft {
  LeaseId id = kNoLease;
  Duration time{};
};

/// Counts since start, for metrics.
struct LeaseCounters {
  std::uint64_t granted = 0;
  std::uint64_t revoked = 0;
  std::uint64_t renewed = 0;
  DurationCounts::Sample ttls;  ///< of the granted; first bound 1 s, 24 bounds
};

/// The leases. Every member keeps the records (they change through raft only); the primary (the
/// leader) alone counts time and hands out the expired for revocation through raft.
///
/// Thread: apply for grant, revoke, checkpoint, attach, detach, restore; any for the rest.
/// Durability: with the backend's batch of the apply that made the change.
class Lessor final : public mvcc::LeaseLinks {
 public:
  /// References outlive the lessor. Not primary at first.
  Lessor(mvcc::Backend& backend, Clock& clock, LessorOptions options);
  ~Lessor() override;

  /// Reads bucket `lease`, forgetting what it knew. Then Store::set_lease_links attaches the keys.
  /// At start and when the backend went over to another database. Who waits with when_gone() is
  /// told. Errors: kCorruption.
  Result<> restore();

  /// Errors: lease_not_found for id 0, lease_ttl_too_large, lease_exists. Returns the effective
  /// TTL (raised to the minimum).
  Result<std::int64_t> grant(LeaseId id, std::int64_t ttl);
  /// Deletes the lease and its keys, sorted, in one revision of `store`. Errors: lease_not_found.
  Result<> revoke(LeaseId id, mvcc::Store& store);
  /// Starts the lease's time anew. Errors: lease_not_found; not_primary_lessor; kAborted if
  /// take_expired() has returned it: wait with when_gone, then see whether it still exists.
  Result<Renewal> renew(LeaseId id);
  /// renew() where that is all: the TTL, seconds; nullopt, and nothing done, where renew() would
  /// fail, wait for another thread or ask for more.
  std::optional<std::int64_t> renew_simply(LeaseId id);
  /// Restarts the lease's time for a renewal that has arrived but cannot be confirmed yet. Does
  /// nothing if that would block or if renew() would fail.
  void note_renewal(LeaseId id);
  /// Gives every lease back `time` in which it could not be renewed, up to its full TTL from now.
  /// Leases whose last grant or renewal was before `renewed_since` get nothing.
  void credit(Duration time, MonoTime renewed_since = {});
  /// Runs `task` on the thread that revokes the lease or demotes the lessor; at once if neither is
  /// to come. `task` must only post.
  void when_gone(LeaseId id, Task task);
  /// Sets the remaining TTL, seconds, if the lease is still there; `persist`: in the db, too.
  void checkpoint(const Checkpoint& checkpoint, bool persist);

  /// Becomes primary: every lease gets its full (or checkpointed) time and `extend`; more than
  /// `expiries_per_second` are spread out.
  void promote(Duration extend);
  void demote();
  /// Like demote(), but also returns the time that each lease had left. Empty unless primary.
  std::vector<TimeLeft> hand_over();
  /// Shortens leases to the times that the previous primary had left, but not below `least`, and
  /// not below the TTL since their last grant or renewal here. Does nothing unless primary.
  void shorten(std::span<const TimeLeft> times, Duration least);
  bool is_primary() const;

  /// Whether take_expired() would return a lease for `cutoff`, which must not be in the future.
  bool has_expired(MonoTime cutoff);
  /// Returns at most `limit` leases whose time is up and was up at `cutoff`. From then on they
  /// cannot be renewed, and each is returned again after expired_retry if it still exists. Empty
  /// unless primary.
  std::vector<LeaseId> take_expired(std::size_t limit = kExpiredPerTick,
                                    MonoTime cutoff = MonoTime::max());
  /// Checkpoints that are due, at most `limit`. Empty unless primary and enabled.
  std::vector<Checkpoint> due_checkpoints(std::size_t limit = kCheckpointBatch);

  /// The keys are read in slices, so a key that is attached or detached meanwhile may be missing.
  /// Errors: lease_not_found.
  Result<LeaseInfo> time_to_live(LeaseId id, bool with_keys) const;
  /// Returns the number of keys that are attached to a lease, or 0 if it does not exist.
  std::size_t key_count(LeaseId id) const;
  /// Returns nullopt if the lease has no keys or does not exist.
  std::optional<KeySpan> key_span(LeaseId id) const;
  /// Returns the lease's lowest key that is not below `from`, or nullopt if there is none.
  std::optional<std::string> first_key_from(LeaseId id, ByteView from) const;
  std::size_t lease_count() const;
  /// By expiry, soonest first. A lease that is granted or revoked meanwhile may be missing.
  std::vector<LeaseId> leases() const;
  LeaseCounters counters() const;

  bool contains(LeaseId lease) const override;
  void attach(LeaseId lease, mvcc::IndexedKey key) override;
  void detach(LeaseId lease, mvcc::IndexedKey key) override;
  std::vector<mvcc::LeasedKey> replace_keys(std::span<const mvcc::LeasedKey> keys) override;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::lease
