#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "truss/bolt/corruption.h"
#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/duration_counts.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/common/strong.h"

/// The B+tree file of etcd (bbolt's format): one writer, many readers, copy-on-write pages.
namespace truss::bolt {

using PageId = Strong<struct PageIdTag>;
using TxId = Strong<struct TxIdTag>;

enum class FreelistType { kArray, kHashMap };

/// How long the phases of commits took. Thread: any.
struct CommitTimes {
  DurationCounts rebalance;  ///< merging small pages
  DurationCounts spill;      ///< building page images, the list of free pages included
  DurationCounts write;      ///< pages, meta page and their syncs
};

struct Options {
  bool read_only = false;
  bool no_freelist_sync = true;  ///< don't write the list of free pages; rebuild it when opening
  FreelistType freelist_type = FreelistType::kHashMap;
  bool map_populate = false;            ///< MAP_POPULATE
  std::uint64_t initial_mmap_size = 0;  ///< bytes; readers never wait for a remap below it
  std::uint32_t page_size = 0;  ///< of a new file, a power of two in [1024, 65536]; 0 = 4096
  bool no_sync = false;         ///< Caution: no fdatasync at commit; see DB::sync()
  bool no_grow_sync = false;    ///< don't extend the file ahead (in steps of up to 16 MiB)
  /// Walks over the whole file (check(), the search for free pages when opening) keep no more than
  /// some tens of MB of the mapping resident. For tools; it costs a little time.
  bool low_memory = false;
  unsigned walk_threads = 1;  ///< for walks over the whole file, if it is large (see low_memory)
  std::uint64_t max_size_bytes = 0;  ///< refuse commits that would grow the file past it; 0 = none
  /// Which files get page checksums, which every read then verifies. By default, a file that open()
  /// creates gets them. With false, it does not. With true, an existing file also gets them in the
  /// next commit, even if that commit changes nothing else. A file that has checksums always keeps
  /// them, until bbolt writes to it.
  std::optional<bool> page_checksums{};
  /// Read the root of this transaction, which may be the older of the two; 0: the newest. With
  /// read_only. Errors of open(): kNotFound.
  std::uint64_t txid = 0;
  /// Pages that one commit may move from the end of the file into free space before it, until the
  /// end is free and is cut off; 0: none. See DB::defragment().
  std::uint64_t defragment_pages = 0;
  /// That begins when so much is free, and a fifth of the file.
  std::uint64_t defragment_free_bytes = 16 << 20;
  bool strict = false;  ///< check the whole file after each commit; die of a fault
  std::uint32_t mode = 0600;
  /// How long open() waits for the file's lock while somebody else has it. 0: not at all (bbolt's
  /// Timeout waits for ever then).
  Duration lock_timeout{};
  std::function<void(Duration)> sleep{};  ///< how it waits; empty: the thread sleeps
  /// With a clock, a large commit passes its pages to the device in steps, so that a WAL on the
  /// same device does not wait for all of them. The clock and `times` must outlive the DB.
  Clock* clock = nullptr;
  CommitTimes* times = nullptr;  ///< counts the durations of commits, by `clock` if set
  /// Called whenever a transaction fails because of a corrupt page, on that transaction's thread.
  /// The listener cannot change or commit that transaction, and its own reads do not call it again.
  CorruptionListener on_corruption{};
  /// If false, only DB::defragment() moves pages, so that the caller can choose the pace.
  bool defragment_in_commits = true;
  /// Keep the memory that a write transaction used, up to 32 MiB, for the next one. That avoids
  /// page faults with an allocator that returns memory to the kernel early. low_memory disables it.
  bool reuse_memory = false;
};

/// Is called when a write or a sync fails, even for lack of space. It should end the process.
/// If it returns or is absent, a commit that found no space before its meta page returns an error,
/// and any other failure aborts the process.
using FatalHandler = std::function<void(std::string_view why)>;

struct Stats {
  std::uint64_t free_pages = 0;     ///< free for the next write
  std::uint64_t pending_pages = 0;  ///< freed, still visible to open readers
  std::uint64_t open_readers = 0;
  std::uint64_t size_bytes = 0;    ///< high-water mark times page size
  std::uint64_t in_use_bytes = 0;  ///< size_bytes minus free and pending pages
  bool to_defragment = false;      ///< the next commits would go on making the file smaller
  std::uint64_t commits = 0;
  std::uint64_t syncs = 0;
  std::uint64_t pages_written = 0;
  bool damaged_meta = false;  ///< one of the two meta pages was unreadable at open; the next
                              ///< commit heals it
  bool old_reader = false;    ///< a reader is several commits behind, so the file cannot shrink
};

struct KeyValue {
  ByteView key;
  ByteView value;          ///< empty for a nested bucket
  bool is_bucket = false;  ///< the key names a nested bucket
};

class Tx;
class Bucket;

/// Walks one bucket in key order. A fresh cursor is before the first pair; next() past the last
/// pair leaves it after all, from where prev() gives the last one. It survives any change of its
/// bucket: next() then gives the first key after the last one it gave, prev() the one before. After
/// an error only first(), last() or seek() give it a place again. Views live until the transaction
/// ends. Thread: the transaction's.
class Cursor {
 public:
  Cursor(Cursor&&) noexcept;
  Cursor& operator=(Cursor&&) noexcept;
  ~Cursor();
  /// Each moves and returns the pair there, nullopt past either end.
  /// Errors: kCorruption naming file, page and offset.
  [[nodiscard]] Result<std::optional<KeyValue>> first();
  [[nodiscard]] Result<std::optional<KeyValue>> last();
  [[nodiscard]] Result<std::optional<KeyValue>> next();
  [[nodiscard]] Result<std::optional<KeyValue>> prev();
  /// To the first key >= `key`.
  [[nodiscard]] Result<std::optional<KeyValue>> seek(ByteView key);
  /// Deletes the pair under the cursor; the next next() gives the pair after it.
  [[nodiscard]] Result<> remove();

 private:
  friend class Bucket;
  struct Impl;
  explicit Cursor(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// A collection of pairs and nested buckets (64 deep at most). It is a light handle. After its
/// transaction has ended, its methods and cursors fail with kFailedPrecondition. A bucket that was
/// removed reads as empty and refuses changes. Views it gives live until the transaction ends.
class Bucket {
 public:
  // A move copies the handle, so the source stays usable.
  Bucket(const Bucket&) = default;
  Bucket& operator=(const Bucket&) = default;

  /// nullopt if absent, or if the key names a bucket. Errors: kCorruption.
  [[nodiscard]] Result<std::optional<ByteView>> get(ByteView key) const;
  /// Errors: kInvalidArgument for an empty key, a key over 32768 or a value over 2^31-2 bytes,
  /// or a key that names a bucket; kFailedPrecondition in a read transaction.
  [[nodiscard]] Result<> put(ByteView key, ByteView value);
  /// Absent is fine. Errors: kInvalidArgument if the key names a bucket.
  [[nodiscard]] Result<> remove(ByteView key);
  /// Removes `keys`, which must exist and ascend. The large values of a leaf that loses all its
  /// records are not read. Errors: those of remove().
  [[nodiscard]] Result<> remove_all(std::span<const ByteView> keys);
  Cursor cursor() const;

  [[nodiscard]] Result<std::optional<Bucket>> bucket(ByteView name) const;
  /// Errors: kAlreadyExists; kInvalidArgument for a bad name, one that holds a value, or too deep.
  [[nodiscard]] Result<Bucket> create_bucket(ByteView name);
  [[nodiscard]] Result<Bucket> create_bucket_if_absent(ByteView name);
  /// Frees it and all that is in it. Errors: kNotFound; kInvalidArgument if the name holds a value.
  [[nodiscard]] Result<> remove_bucket(ByteView name);
  /// Moves the bucket `name` with all in it from here into `to`, under the same name. Open handles
  /// follow it. Reads all of it, to see how deep it nests. Errors: kNotFound; kAlreadyExists;
  /// kInvalidArgument if a name holds a value, `to` is this bucket, lies inside the one moved or
  /// belongs to another transaction, or the buckets would nest too deep.
  [[nodiscard]] Result<> move_bucket(ByteView name, Bucket to);

  std::uint64_t sequence() const;
  [[nodiscard]] Result<> set_sequence(std::uint64_t value);
  [[nodiscard]] Result<std::uint64_t> next_sequence();
  /// Share of a page that a split fills, [0.1, 1.0]; 0.5 by default, not stored.
  void set_fill_percent(double fill);
  /// In this transaction, gives each value of 64 KiB or more its own leaf, and does not merge large
  /// leaves. Removing a record then rewrites no such value. It costs half a page for each value.
  void isolate_large_values();

  struct Impl;  ///< internal, like the constructor
  explicit Bucket(Impl* impl);

 private:
  std::shared_ptr<Impl> impl_;  // shares the memory of the transaction, but does not keep it open
};

/// A transaction; its top level is a bucket of buckets. Rolled back by the destructor unless
/// committed. A reader pins its pages until it ends, so keep it short. A Tx that was moved from
/// behaves like one that has ended.
///
/// Thread: a transaction lives on one thread at a time; readers may run on any number of threads
/// beside the one writer.
class Tx {
 public:
  Tx(Tx&&) noexcept;
  Tx& operator=(Tx&&) noexcept;
  ~Tx();

  TxId id() const;
  bool writable() const;
  /// High-water mark times page size: the bytes of a copy of this view.
  std::uint64_t size_bytes() const;

  [[nodiscard]] Result<std::optional<Bucket>> bucket(ByteView name);
  [[nodiscard]] Result<Bucket> create_bucket(ByteView name);
  [[nodiscard]] Result<Bucket> create_bucket_if_absent(ByteView name);
  [[nodiscard]] Result<> remove_bucket(ByteView name);
  /// The top level itself, to move buckets to and from; it takes no pairs.
  Bucket top();
  Cursor cursor();

  /// Ends the transaction. One that changed nothing writes nothing and takes no txid.
  /// Durability: everything is on disk when it returns (unless no_sync). A failed write or sync
  /// calls the FatalHandler. Errors, after which nothing is committed and the database is usable:
  /// kCorruption; kResourceExhausted (the disk is full, or the file would pass max_size_bytes or
  /// can't be mapped). A commit that lacks space makes the pages that the previous commit freed
  /// reusable, so repeating the transaction once can succeed.
  [[nodiscard]] Result<> commit();
  void rollback();
  /// Has `then` called if commit() succeeds, when the state is visible and the next writer may
  /// begin: on the thread of commit(), in the order given. Source: bbolt Tx.OnCommit.
  void on_commit(std::function<void()> then);

  /// Feeds a consistent image of the file to `sink`: as its first piece both meta pages, pointing
  /// at this view (txid and txid-1, no freelist), then pages [2, high-water mark) in pieces of at
  /// most 64 KiB. Errors: kCorruption, before the last byte of a corrupt page; those of `sink`.
  [[nodiscard]] Result<> write_to(const std::function<Result<>(ByteView piece)>& sink);
  /// Gives the pages read so far back to the kernel (see Mapping::drop_resident): for long walks in
  /// little memory. All views stay valid.
  void drop_resident() const;

  struct Impl;  ///< internal, like the constructor
  explicit Tx(std::shared_ptr<Impl> impl);

 private:
  Impl& impl() const;
  mutable std::shared_ptr<Impl> impl_;
};

/// One open bolt file, held by flock: exclusive, or shared when read-only.
class DB {
 public:
  /// Opens the file, or creates a database in place if the file is absent or empty. It follows
  /// symbolic links, and completes a creation that a crash has interrupted.
  /// Errors: kUnavailable if locked (see lock_timeout); kCorruption with file, page and offset;
  /// kInvalidArgument for a bad page size; with read_only, kNotFound for a file that is absent,
  /// empty or not completely created.
  /// Durability: a new file and its directory entry are on disk when it returns.
  [[nodiscard]] static Result<std::unique_ptr<DB>> open(FileSystem& fs, const std::string& path,
                                                        const Options& options,
                                                        FatalHandler fatal = {});
  /// Transactions that are still open can read, but not commit. The file stays locked until they
  /// end.
  virtual ~DB() = default;

  /// Thread: any.
  [[nodiscard]] virtual Result<Tx> begin_read() = 0;
  /// Waits for the present writer to end. Thread: any.
  /// Errors: kFailedPrecondition if a write transaction is open and the process has never had a
  /// second thread. In other programs, a thread that waits for its own transaction deadlocks.
  /// The same applies to check(), sync() and the methods below that commit.
  [[nodiscard]] virtual Result<Tx> begin_write() = 0;

  virtual const std::string& path() const = 0;
  virtual std::uint32_t page_size() const = 0;
  virtual Stats stats() const = 0;
  /// Checks the whole file: every page reachable exactly once or free, types, key order, bounds.
  /// Calls `report` with each fault; returns their number. Waits for the present writer to end,
  /// and then checks that state as a reader.
  [[nodiscard]] virtual Result<std::uint64_t> check(
      const std::function<void(const std::string&)>& report) = 0;
  /// Commits once if the file stores its free pages and no_freelist_sync says not to, or the other
  /// way round. Durability: as a commit.
  [[nodiscard]] virtual Result<> rewrite_freelist() = 0;
  /// Commits twice without a change, which replaces both meta pages. Durability: as a commit.
  [[nodiscard]] virtual Result<> rewrite_meta_pages() = 0;
  /// Makes the file smaller, a step in a transaction of its own: writes up to `pages` pages from
  /// its end anew in free space before it, joins leaves that are half empty, and cuts the end off
  /// once it is free on disk and no reader sees it. Readers and other writers go on between the
  /// steps, and the file is whole after each. Pages of buckets inside buckets stay where they are.
  /// \param from_start  begin a pass over the whole file, else go on with the present one or with
  /// what Options::defragment_pages asks for. Returns whether the pass goes on. Errors, durability:
  /// as a commit.
  [[nodiscard]] virtual Result<bool> defragment(std::uint64_t pages, bool from_start) = 0;
  /// Puts on the disk what commits with no_sync have left to the kernel; until then a power cut may
  /// damage the file. Waits for the present writer to end. A failed sync calls the fatal handler.
  /// Errors: kFailedPrecondition if opened read-only. Durability: all that was committed before is
  /// on disk when it returns. Source: bbolt DB.Sync.
  [[nodiscard]] virtual Result<> sync() = 0;
};

}  // namespace truss::bolt
