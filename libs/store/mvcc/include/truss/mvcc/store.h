#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "truss/cluster/release.h"
#include "truss/cluster/slots.h"
#include "truss/common/clock.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/errors.h"
#include "truss/mvcc/kv.h"
#include "truss/mvcc/metrics.h"
#include "truss/mvcc/received_index.h"
#include "truss/mvcc/requests.h"
#include "truss/mvcc/watch.h"

namespace truss::mvcc {

class KeyEntry;

/// A reference to a key in the store's index, which saves a copy of the key. Thread: any.
class IndexedKey {
 public:
  explicit IndexedKey(const KeyEntry& entry) : entry_(&entry) {}
  const KeyEntry& entry() const { return *entry_; }
  ByteView view() const;

 private:
  const KeyEntry* entry_;
};

struct LeasedKey {
  IndexedKey key;
  LeaseId lease;
};

/// The keys of each lease; the lessor implements it. A key stays valid until it is detached, the
/// keys are replaced, the store gets other links, or the store is destroyed.
/// Thread: apply.
class LeaseLinks {
 public:
  virtual ~LeaseLinks() = default;
  virtual bool contains(LeaseId lease) const = 0;
  /// Nothing happens if there is no such lease: keys of a salvaged db may name a lost one.
  virtual void attach(LeaseId lease, IndexedKey key) = 0;
  virtual void detach(LeaseId lease, IndexedKey key) = 0;
  /// Detaches all keys and attaches `keys`, in one step. Returns those whose lease does not exist.
  virtual std::vector<LeasedKey> replace_keys(std::span<const LeasedKey> keys) = 0;
};

struct LoadedIndex;

struct StoreOptions {
  std::uint64_t compaction_batch_limit = 1000;  ///< deletions a commit; more under writes
  Duration compaction_pause = std::chrono::milliseconds(10);
  /// HashKV at the revisions of the last compactions answers what each found there (3.5 and later).
  bool keep_hashes = false;
  Duration watch_victim_retry = std::chrono::milliseconds(10);
  unsigned restore_threads = 1;      ///< to build the key index of a large database
  std::size_t lookup_slice = 1'000;  ///< keys read or deleted per acquisition of the lock
  /// The release whose answers it gives where releases differ.
  cluster::CompatLevel level = cluster::kDefaultLevel;
  /// Store::open() moves the keys out of this index, if it belongs to the database's present
  /// state. See checkpoint.h.
  LoadedIndex* loaded_index = nullptr;
};

/// Counts since open, for metrics.
struct StoreCounters {
  std::uint64_t ranges = 0;
  std::uint64_t puts = 0;
  std::uint64_t deletes = 0;  ///< delete requests, not keys
  std::uint64_t txns = 0;     ///< write transactions of more than one operation
  std::uint64_t put_bytes = 0;
};

struct HashKv {
  std::uint32_t hash = 0;
  std::int64_t hash_revision = 0;     ///< the revision hashed
  std::int64_t compact_revision = 0;  ///< -1: never compacted
  std::int64_t current_revision = 0;
};

/// How far a read of all records has come that finds the hashes of the slots.
struct SlotScan {
  explicit SlotScan(std::int64_t revision) { found.revision = revision; }

  cluster::SlotHashes found;
  Revision next{};
  std::uint64_t database = 0;  ///< that it reads
};

struct CompareOutcome {
  bool holds = false;
  std::int64_t keys_scanned = 0;
  std::int64_t values_fetched = 0;
};

/// A range request that is bound to the state that a write transaction had at one moment. It delays
/// later compactions while it lives. Thread: any.
class DeferredRange {
 public:
  DeferredRange(DeferredRange&&) noexcept;
  DeferredRange& operator=(DeferredRange&&) noexcept;
  ~DeferredRange();
  /// Returns what WriteTxn::range would have returned. The store must still be open.
  /// Errors: kCorruption; compacted if a snapshot has replaced the database and lacks that state.
  Result<RangeResult> read() const;

 private:
  friend class WriteTxn;
  struct Impl;
  explicit DeferredRange(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// A consistent view of all keys at the revision current when it was made. Delays the key index's
/// compaction, nothing else; keep it short.
/// Thread: one.
class ReadTxn {
 public:
  ReadTxn(ReadTxn&&) noexcept;
  ReadTxn& operator=(ReadTxn&&) noexcept;
  ~ReadTxn();
  std::int64_t revision() const;
  std::int64_t compact_revision() const;
  /// Errors: compacted, future_revision, kCorruption.
  Result<RangeResult> range(const RangeRequest& request);
  /// Evaluates one compare of a transaction. Errors: kCorruption.
  Result<CompareOutcome> compare(const Compare& compare);

 private:
  friend class Store;
  struct Impl;
  explicit ReadTxn(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// A write transaction: all its changes share the main revision `begin_revision() + 1`; readers see
/// none of them before it ends, all of them after. Ended by end() or the destructor; it cannot be
/// undone, so check first.
/// Thread: apply, one at a time.
class WriteTxn {
 public:
  WriteTxn(WriteTxn&&) noexcept;
  WriteTxn& operator=(WriteTxn&&) = delete;
  ~WriteTxn();

  std::int64_t begin_revision() const;
  std::int64_t compact_revision() const;
  /// begin_revision() plus one if anything was changed: what a response header says.
  std::int64_t revision() const;
  /// Sees the transaction's own writes. Errors: as ReadTxn::range, with revision() as current.
  Result<RangeResult> range(const RangeRequest& request);
  /// Leaves range() for later. The request's revision must be one that range() accepts.
  DeferredRange defer_range(const RangeRequest& request);
  /// Counts a range request that is not executed as an operation of this transaction.
  void skip_range();
  /// Evaluates one compare of a transaction. Errors: kCorruption.
  Result<CompareOutcome> compare(const Compare& compare);
  /// Writes one key, attaching it to `lease` (which exists) and detaching it from another.
  void put(ByteView key, ByteView value, LeaseId lease);
  /// Deletes the keys in range; each becomes one sub revision, in key order. Returns their number.
  std::int64_t delete_range(ByteView key, ByteView range_end);
  /// Deletes those of the distinct `keys` that exist, like one delete_range() for each.
  void delete_keys(std::span<const ByteView> keys);
  bool contains(ByteView key) const;
  /// Publishes the changes and notifies watchers.
  void end();

 private:
  friend class Store;
  struct Impl;
  explicit WriteTxn(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// The versioned key space: revisions, key index, compaction, HashKV, watches, over a Backend.
///
/// Thread: write(), compact() and install() on the apply thread; all else from any thread. Index
/// look-ups take a short shared lock; values are read without one.
class Store {
 public:
  /// Builds the index from the db (kCorruption names the revision), resumes an unfinished
  /// compaction. `background` runs compaction and watch replay; it must not be the backend
  /// executor's own thread of blocking work only if the caller wants replay beside commits.
  /// All references outlive the store. Blocking.
  static Result<std::unique_ptr<Store>> open(Backend& backend, Executor& background, Clock& clock,
                                             Logger& logger, StoreOptions options);
  /// Stop `background` first, or be on it.
  ~Store();

  /// Keys with their leases as the db has them go to links (each lease must be known to it; others
  /// are skipped); later puts and deletes too. Before the first write. Null: leases are ignored.
  void set_lease_links(LeaseLinks* links);
  LeaseLinks* lease_links() const;

  cluster::CompatLevel level() const;
  std::int64_t current_revision() const;
  /// -1: never compacted. The revision last asked for, even if its slices still run.
  std::int64_t compact_revision() const;

  /// Answers at the current revision, or the one asked for.
  Result<RangeResult> range(const RangeRequest& request);
  ReadTxn read();
  WriteTxn write();
  /// A hint: the next write transactions will compare or put these keys, one each, in this order.
  /// They are looked up together, which is faster. Thread: apply.
  void expect(std::span<const ByteView> keys);

  /// How a compaction ended. Runs on the background or the backend executor, or within the call.
  using CompactionCallback = absl::AnyInvocable<void(Result<>)>;
  /// Drops history below `revision`. Reads below it fail at once; the schedule is committed; the
  /// deletion runs in slices, and `done` hears when it is finished and committed. It also hears
  /// of a refusal: that of a revision compacted already after all compactions asked for before.
  /// Errors: compacted, future_revision; `done` also those of the deletion.
  Result<> compact(std::int64_t revision, CompactionCallback done = {});

  /// CRC of all keys up to `revision` (0: current) as disk-formats §7.1 has it. At the revision of
  /// one of the last compactions it is what that one found, if they are kept.
  /// Errors: compacted, future_revision, kCorruption.
  Result<HashKv> hash_kv(std::int64_t revision);
  /// What the last compactions above `revision` found at their revisions, in order (with
  /// StoreOptions::keep_hashes).
  std::vector<HashKv> compaction_hashes(std::int64_t revision) const;

  /// Whether compactions find the hashes of the slots on their way, for other members to compare;
  /// off at first.
  void hash_slots(bool on);
  /// What one of the last compactions found of the slots at its revision, or a scan. Null: unknown.
  std::shared_ptr<const cluster::SlotHashes> slot_hashes(std::int64_t revision) const;
  /// Some compaction hasn't ended yet.
  bool compacting() const;
  /// Runs the compactions that have been accepted at full speed, and then `done`. Thread: any.
  void finish_compactions(std::function<void()> done);
  /// Reads on for one slice, of a thousand records or a MiB. True: done, slot_hashes() has them.
  /// Errors: compacted (which found them as well), future_revision, kCorruption.
  Result<bool> scan_slots(SlotScan& scan);
  /// The keys of some slots as they are stored at `revision`; reads only these. Errors: as above.
  Result<cluster::SlotKeys> slot_keys(std::int64_t revision, std::span<const std::uint32_t> slots,
                                      std::size_t most) const;

  /// Whether `revision` is the last change of `key` up to the revision `at`, so that a compaction
  /// at `at` would not find it superseded. Reads only the index. Errors: kAborted if the store is
  /// compacted beyond `at`.
  Result<bool> is_newest_at(ByteView key, Revision revision, std::int64_t at) const;

  /// Goes over to the database file `received` (see Backend::replace) and an index built from it,
  /// both at once for every reader; then runs `done` on the backend executor. Watches replay what
  /// they lack, or are cancelled if it was compacted; unfinished compactions are taken up as the
  /// new database has them. Leases: restore the lessor in `done`'s wake, then set_lease_links()
  /// again. No write between the call and `done`. `noted`, if there is one, saw the file come in,
  /// so that most of it needn't be read now. Thread: apply.
  void install(std::string received, Task done, std::shared_ptr<ReceivedIndex> noted = nullptr);

  std::unique_ptr<WatchStream> watch_stream(std::shared_ptr<WatchQueue> queue);
  /// While on, events of several revisions may wait to reach a watch in one response; turning it
  /// off sends them. Thread: apply.
  void gather_events(bool on);
  WatchStats watch_stats() const;
  StoreCounters counters() const;
  /// Lives as long as the store.
  const StoreMetrics& metrics() const;
  /// Number of keys in the index, deleted ones with history included. For metrics.
  std::uint64_t index_size() const;
  /// Number of keys of a range that are not deleted, told without a look at them. No request of a
  /// client, which range() counts.
  std::int64_t live_keys(ByteView key, ByteView range_end) const;
  /// Number of keys that are not deleted. For metrics.
  std::uint64_t live_keys() const;

  struct Impl;

 private:
  explicit Store(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::mvcc
