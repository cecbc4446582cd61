#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "arena.h"
#include "bucket_impl.h"
#include "defragmentation.h"
#include "dirty_page.h"
#include "freelist.h"
#include "truss/bolt/meta.h"

namespace truss::bolt {

class Database;

/// What only a write transaction has; owned by the database, used under the writer lock.
struct Writer {
  Writer(const Options& options, std::uint64_t page_size, std::uint64_t high_water)
      : freelist(options.freelist_type, high_water),
        defragmentation(options.defragment_pages, options.defragment_free_bytes / page_size) {}
  Freelist freelist;
  Defragmentation defragmentation;
  Arena objects;  ///< nodes, item arrays, page images
  Arena bytes;    ///< keys and values put
};

/// Counts the phases of one commit into Options::times, if that is set.
class PhaseTimer {
 public:
  explicit PhaseTimer(const Options& options);
  /// What was done since the last phase ended, or since construction.
  void phase(DurationCounts CommitTimes::*counts);

 private:
  SystemClock system_clock_;
  Clock* clock_;
  CommitTimes* times_;
  MonoTime start_;
};

/// Buckets and cursors share it with the Tx, so that they can see that it has ended.
struct Tx::Impl : std::enable_shared_from_this<Impl> {
  /// Protects an operation that calls the application. While a Pin exists, the transaction rejects
  /// changes, and keeps its pages even if the application ends or destroys it.
  class Pin {
   public:
    explicit Pin(const Impl& tx);
    Pin(const Pin&) = delete;
    ~Pin();

   private:
    const std::shared_ptr<Impl> tx_;
  };

  /// Makes an ended transaction without a database, for a Tx that was moved from.
  Impl();
  Impl(Database& database, const Meta& state, int state_slot, View file_view, Writer* own_writer);
  /// Makes a read transaction without a database, for read_mapped_state().
  Impl(const Meta& state, View file_view);
  ~Impl();

  static Impl& of(const Tx& tx) { return tx.impl(); }

  bool writable() const { return writer != nullptr; }
  /// Errors: kFailedPrecondition if the transaction has ended.
  Result<> check_open() const;
  /// Errors: kFailedPrecondition also in a read transaction, and inside a callback.
  Result<> check_writable() const;
  Result<> commit();
  /// Ends the transaction and gives up its place among readers, or the writer lock.
  void finish();
  /// Frees pages in this write transaction. Errors: kCorruption if the file refers to them twice.
  Result<> free(Run run);
  /// Room for `pages` pages from `id` on, to be filled and written at commit.
  char* new_page(std::uint64_t id, std::uint64_t pages);
  Result<std::string> image_head() const;
  /// Returns the error for page `id`, which failed to load, and tells Options::on_corruption.
  Error corrupt_page(std::uint64_t id) const;
  /// Whether this write transaction writes checksums.
  bool writes_checksums() const;
  /// Notes a verified page whose bytes the commit will copy.
  void will_copy(const PageRef& page, PageChecksum checksum) {
    copied_.push_back({page.id(), checksum});
    copies_trailers_ = copies_trailers_ || page.has_trailer();
  }
  /// Whether pages can be encoded while they are written, because no checksum depends on the copy.
  bool encodes_late() const { return !copies_trailers_ && !writes_checksums(); }

  const std::shared_ptr<Database> db;
  Meta meta;
  int slot = 0;
  View view;
  Writer* writer = nullptr;
  Bucket::Impl root;
  bool done = false;
  bool force = false;           ///< commit even if nothing changed
  bool reclaims = false;        ///< see Database::reclaim_pending_pages()
  std::uint64_t moves = 0;      ///< pages that the commit may move to make the file smaller
  std::optional<Error> broken;  ///< half-done change: commit must fail
  std::vector<std::unique_ptr<Bucket::Impl>> removed;  ///< keeps stale handles harmless
  std::vector<DirtyPage> dirty;
  std::vector<std::function<void()>> on_commit;

 private:
  void release();
  Result<> write_changes();
  Result<Meta> build(PhaseTimer& timer);
  Result<> store_freelist(Meta& next);
  Result<> verify_copied() const;

  std::vector<std::pair<std::uint64_t, PageChecksum>> copied_;
  bool copies_trailers_ = false;
  std::atomic<unsigned> pins_{0};
};

}  // namespace truss::bolt
