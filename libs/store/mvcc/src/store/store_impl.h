#pragma once

#include <absl/container/inlined_vector.h>

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <span>
#include <string>
#include <vector>

#include "index/creation_orders.h"
#include "index/dropped_records.h"
#include "index/key_index.h"
#include "index/recent_counts.h"
#include "shared_mutex.h"
#include "store/kept_hashes.h"
#include "store/slots.h"
#include "truss/mvcc/keys_hash.h"
#include "truss/mvcc/received_index.h"
#include "truss/mvcc/store.h"
#include "truss/schema/revision.h"
#include "watch/watch_hub.h"

namespace truss::mvcc {

/// A requested compaction. Jobs run one at a time, in the order of their requests.
struct CompactionJob {
  std::int64_t revision = 0;   ///< -1: the job only notifies its waiters
  std::int64_t previous = -1;  ///< the compacted revision before this request
  /// The records differ from those that a finished compaction at `previous` leaves, because an
  /// earlier run has removed some, or because that compaction was merged into this one.
  bool irregular = false;
  struct Waiter {
    Result<> refusal;  ///< if this is an error, `done` receives it instead of the outcome
    Store::CompactionCallback done;
  };
  std::vector<Waiter> waiters{};
  bool urgent = false;  ///< The jobs before this one run at full speed.
};

/// How far a compaction has read the records, and what it has found.
struct CompactionSlice {
  Revision next;  ///< the first record that has not been scanned
  DroppedRecords dropped;
  KeysHash hash;              ///< the hash of the records before `next`
  cluster::SlotHashes slots;  ///< the slot hashes of the records that are kept
  bool with_slots = false;
  bool finished = false;                        ///< the scan has passed the last record to compact
  std::vector<schema::DecodedRevision> doomed;  ///< scanned records that must be deleted
  std::uint64_t limit = 0;                      ///< the most records to delete in one commit
  std::size_t fitting = SIZE_MAX;  ///< a lower limit, after a commit did not fit on the disk
  std::uint64_t puts_before = 0;   ///< the store's count of puts at the last commit
  /// An estimate of the bytes that the commit verifies or rewrites: the leaves that lose records
  /// and the leaves before them, without the large values that are removed unread.
  std::size_t affected_bytes = 0;
  std::size_t max_affected_bytes = 0;
  std::size_t neighbor_bytes = 0;  ///< the size of the last leaf, if it loses no record

  bool is_full() const { return doomed.size() >= limit || affected_bytes >= max_affected_bytes; }
};

/// The state behind Store, the multi-version key-value store. Each change of a key is a record in
/// the Backend, stored under its revision. The KeyIndex in memory maps each key to those revisions.
/// A read therefore finds revisions in the index, and then fetches their records from the backend.
///
/// States of a compaction, of which one runs at a time:
/// 1. Requested: `compacted` has been raised, so new reads of older revisions fail.
/// 2. Waiting: reads that began earlier still pin an older revision.
/// 3. Compacting the index, in slices of keys.
/// 4. Deleting the records, in slices with one database commit each. A restart resumes a compaction
///    whose request was committed.
///
/// Invariants:
/// - `compacted` never exceeds `current`.
/// - A write changes the index and the backend first, and raises `current` last. Concurrent reads
///   do not go beyond `current`, so they see all of a transaction or none of it.
/// - A reader that uses index entries after releasing `mutex` pins its revision in `readers`.
/// - `generation` increases whenever the database is replaced, so a reader can detect that.
/// - The WatchHub's lock is taken before `mutex`. The backend's lock, `readers_mutex` and
///   `jobs_mutex` are taken after it.
///
/// Executor: only the apply executor writes, and any thread may read. Compaction runs on
/// `background`, which is the server's watch executor. Its deletions, and the switch to another
/// database, run on the backend executor.
struct Store::Impl final : WatchSource, std::enable_shared_from_this<Store::Impl> {
  Impl(Backend& backend_, Executor& background_, Clock& clock_, Logger& logger_,
       StoreOptions options_)
      : backend(&backend_),
        background(background_),
        clock(clock_),
        logger(logger_),
        options(options_) {}

  static Impl& of(const Store& store) { return *store.impl_; }

  // Loading the index from a database (restore.cc).
  struct Restored {
    KeyIndex index;
    std::vector<LeasedKey> leases;  ///< the live keys of `index` that have a lease
    std::int64_t newest = 1;
    std::int64_t scheduled = -1;  ///< the revision of the last requested compaction
    std::int64_t finished = -1;   ///< the revision of the last finished compaction
  };
  /// Builds the index from `records`. `noted` is what was indexed while the database was being
  /// received, or null. Errors: kResourceExhausted once `has_room`, if it is given, returns false.
  Result<Restored> read_index(ReadView& records, const schema::Meta& meta, ReceivedIndex* noted,
                              const ReceivedIndex::HasRoom& has_room = nullptr) const;
  Result<Restored> read_records(ReadView& records, std::int64_t finished,
                                const ReceivedIndex::HasRoom& has_room) const;
  static Result<Restored> read_received(ReadView& records, ReceivedIndex& noted,
                                        const ReceivedIndex::HasRoom& has_room);
  /// Makes `restored` the state of the store. Requires the exclusive lock.
  void take(Restored& restored);
  Result<> restore();
  /// Switches to another database. Builds its index, and then calls `adopt`, which switches the
  /// backend, under the exclusive lock. If two indexes do not fit into the memory, it frees the old
  /// one first, and holds the lock throughout.
  Result<> switch_to(ReadView records, const schema::Meta& meta, ReceivedIndex* noted,
                     const std::function<void()>& adopt);
  void attach_restored_leases();

  // Reading (range.cc).
  using ReadLock = std::shared_lock<SharedMutex>;
  /// While a Pin exists, compactions that are requested later wait before they remove its revision.
  class Pin;
  /// Returns the revision to read at, which is `now` unless `wanted` is positive. Requires the
  /// lock. Errors: compacted, future_revision.
  Result<std::int64_t> read_revision_locked(std::int64_t wanted, std::int64_t now) const;
  enum class Values : std::uint8_t { kOwned, kInPlace };
  /// Reads a range. `now` is the revision that the caller treats as current, or 0 for `current`.
  Result<RangeResult> range(const RangeRequest& request, std::int64_t now,
                            Values values = Values::kOwned);
  Result<CompareOutcome> compare(const Compare& compare, std::int64_t at);

  // Compaction (compaction.cc and compaction_scan.cc).
  Result<> compact(std::int64_t revision, CompactionCallback done);
  void reject_compaction(bool past, const Result<>& why, CompactionCallback done);
  void enqueue_compaction(CompactionJob job, CompactionJob::Waiter waiter = {});
  /// Requires the lock. Errors: compacted, future_revision.
  Result<> check_compaction(std::int64_t revision) const;
  std::int64_t running_compaction();
  std::int64_t previous_compaction();
  bool compaction_overdue();
  void forget_compactions();
  void run_compaction();
  void retry_compaction(Duration after);
  void compact_index();
  void compact_records();
  void continue_compaction(Duration after);
  Result<> find_doomed(std::int64_t at);
  void commit_doomed(MonoTime slice_started);
  Result<> remove_doomed(bolt::Tx& tx);
  void doomed_removed(MonoTime slice_started);
  void pace_compaction(Duration slice_took);
  void compaction_failed(Error error);
  void keep_hashes(CompactionSlice slice);
  void compaction_finished(const Result<>& outcome = {});
  bool reader_before(std::int64_t revision);

  // Hashes of slots, the partitions of the keys that members compare (slots.cc).
  /// Requires the lock. Errors: compacted, future_revision.
  Result<> check_readable(std::int64_t revision) const;
  /// Whether a read of `key` at the revision `at` returns the put at `revision`. Takes the lock.
  bool is_live(ByteView key, Revision revision, std::int64_t at) const;
  Result<ReadView> view_for(SlotScan& scan) const;
  Result<bool> scan_slots(SlotScan& scan);
  /// Adds the keys of `slots` to `out`, and returns the revisions of their records without reading
  /// those records.
  Result<std::vector<Revision>> find_slot_keys(std::int64_t at,
                                               std::span<const std::uint32_t> slots,
                                               std::size_t most, cluster::SlotKeys& out) const;

  // WatchSource
  std::int64_t current_revision() const override {
    std::shared_lock lock(mutex);
    return current;
  }
  std::int64_t compact_revision() const override {
    std::shared_lock lock(mutex);
    return compacted;
  }
  void read_key_index(absl::FunctionRef<void(const KeyIndex&)> read) const override {
    const std::shared_lock lock(mutex);
    read(index);
  }
  Result<ReadView> view(Revision oldest) override;
  Result<> find_previous(std::span<Event* const> events) override;
  std::optional<KeyValue> record_at(Revision revision) override;

  /// Pins `revision`, as a Pin does, until drop_reader(). Requires the lock.
  void add_reader_locked(std::int64_t revision);
  void drop_reader(std::int64_t revision);

  struct Counters {
    std::atomic<std::uint64_t> ranges{0};
    std::atomic<std::uint64_t> puts{0};
    std::atomic<std::uint64_t> deletes{0};
    std::atomic<std::uint64_t> txns{0};
    std::atomic<std::uint64_t> put_bytes{0};
  };
  Counters counters;
  StoreMetrics metrics;
  Backend* const backend;
  Executor& background;
  Clock& clock;
  Logger& logger;
  const StoreOptions options;

  mutable SharedMutex mutex;  // "the lock"; guards the next four fields
  KeyIndex index;
  std::int64_t current = 1;  // the newest revision that readers see
  std::int64_t compacted = -1;
  std::uint64_t generation = 0;  // counts the databases that were loaded

  // These two describe `index`, and are used with the lock.
  RecentCounts recent_counts;
  CreationOrders creation_orders;

  std::mutex readers_mutex;  // guards `readers`
  std::multiset<std::int64_t> readers;

  mutable std::mutex jobs_mutex;
  std::deque<CompactionJob> jobs;  // the first job is running
  // The progress of the running job. Its tasks run one after another, so they need no lock.
  std::string compaction_key;
  CompactionSlice compaction_slice;
  MonoTime compaction_started{};
  /// A compaction has dropped records from the index, and has not removed them all from the file.
  bool has_unindexed_records = false;

  KeptHashes kept_hashes;
  KeptSlots kept_slots;
  std::atomic<bool> hash_slots{false};

  LeaseLinks* links = nullptr;
  std::atomic<std::uint64_t> link_changes{0};             ///< odd while `links` may lack the keys
  std::optional<std::vector<LeasedKey>> restored_leases;  ///< kept until `links` receives them
  std::vector<KeyIndex> replaced_indexes;                 ///< `links` may still refer to their keys
  std::shared_ptr<WatchHub> hub;
};

class Store::Impl::Pin {
 public:
  /// Requires the store's lock.
  Pin(Impl& store, std::int64_t revision) : store_(store), revision_(revision) {
    store_.add_reader_locked(revision_);
  }
  Pin(const Pin&) = delete;
  Pin& operator=(const Pin&) = delete;
  ~Pin() { store_.drop_reader(revision_); }

 private:
  Impl& store_;
  const std::int64_t revision_;
};

struct DeferredRange::Impl {
  /// Requires the store's lock.
  Impl(std::shared_ptr<Store::Impl> owner, const RangeRequest& asked, Revision state,
       std::int64_t now);

  const std::shared_ptr<Store::Impl> store;
  const std::string key;
  const std::string range_end;
  RangeRequest request;
  const Revision at;
  const std::int64_t revision;  ///< for the header of the result
  const std::int64_t oldest;    ///< a compaction beyond this revision would break the read
  const std::uint64_t database;
  const Store::Impl::Pin pin;
};

}  // namespace truss::mvcc
