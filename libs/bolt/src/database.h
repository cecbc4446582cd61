#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <vector>

#include "truss/bolt/open_hints.h"
#include "tx_impl.h"
#include "write_back_pace.h"

namespace truss::bolt {

/// A committed state and the mapping that shows it.
struct State {
  Meta meta;
  int slot = 0;
  std::shared_ptr<Mapping> map;
  std::uint64_t file_pages = 0;  ///< whole pages the file has
};

/// The open file. Thread: any; `mutex_` guards the state, the readers and the writer's turn, and
/// whoever has the writer's turn owns `writer_` and the writing side of the file.
/// The OpenDatabase and the transactions share it, so they can be destroyed in any order.
class Database final : public std::enable_shared_from_this<Database> {
 public:
  Database(FileSystem& fs, std::string path, const Options& options, FatalHandler fatal);

  // -- open.cc
  Result<> open(const OpenHints& hints);

  // -- db.cc
  /// Rejects further commits. The file is closed as soon as no transaction is open.
  void close();
  bool closed() const { return closed_.load(); }
  /// Makes the pages that the last commit freed reusable, if no other writer is active.
  void reclaim_pending_pages();
  Result<Tx> begin_read();
  Result<Tx> begin_write();
  Result<> rewrite_freelist();
  Result<> rewrite_meta_pages();
  const std::string& path() const { return path_; }
  std::uint32_t page_size() const { return page_size_; }
  Stats stats() const;
  /// See File::read_ahead().
  void read_ahead(std::uint64_t offset, std::uint64_t length) const {
    file_->read_ahead(offset, length);
  }
  void end_read(std::uint64_t txid);
  void end_write();
  /// States that readers are on, ascending.
  std::vector<std::uint64_t> readers() const;
  Result<bool> defragment(std::uint64_t pages, bool from_start);

  /// See pack_below() and join_gaps(). The caller must have the writer's turn.
  void begin_packing(std::uint64_t limit) {
    writer_->defragmentation.begin_packing(writer_->freelist, limit);
  }
  bool begin_evacuation() { return writer_->defragmentation.begin_evacuation(writer_->freelist); }

  // -- check.cc
  Result<std::uint64_t> check(const std::function<void(const std::string&)>& report);

  /// Dies of a fault in the state just committed. The writer's turn is the caller's.
  void check_committed();

  // -- unused_space.cc
  /// The caller must have the writer's turn.
  const Freelist& freelist() const { return writer_->freelist; }
  /// Zeroes some free pages from `next` on, and advances `next`. Returns whether more remain.
  Result<bool> erase_free_pages(std::uint64_t& next);

  // -- commit.cc
  Result<> sync();
  /// Errors: kResourceExhausted if the file would pass max_size_bytes.
  Result<> fits(std::uint64_t high_water) const;
  /// Maps more of the file if `high_water` pages pass the present mapping. Writes nothing.
  /// Errors: kResourceExhausted.
  Result<std::shared_ptr<Mapping>> mapping_for(std::uint64_t high_water);
  /// Durability: pages, then the meta page, are on disk if it succeeds. Errors: kResourceExhausted
  /// if the pages find no space. The same holds for a meta page that only `repeats` the state.
  Result<> write(std::vector<DirtyPage>& pages, const Meta& next, bool repeats);
  void publish(const Meta& next, std::shared_ptr<Mapping> map);
  const Options& options() const { return options_; }

 private:
  struct Reader {
    std::uint64_t txid;
    std::uint64_t high_water;
    std::uint64_t count;
  };
  Result<> open_file();
  Result<> await_file();
  Result<> load_state();
  Result<> choose_state(MetaChoice& choice) const;
  std::vector<Run> pages_of_older(const PageSet& used) const;
  void load_gap(Run run, const std::vector<Run>& held);
  Result<> load_freelist(const View& view, const OpenHints& hints);
  unsigned walk_threads(const Meta& meta) const;
  Result<> store_missing_freelist();
  Result<std::shared_ptr<Mapping>> map(std::uint64_t wanted_bytes);
  View view_of(State state) const;
  Result<> take_turn();
  /// The caller must have the writer's turn, which passes to the transaction.
  std::shared_ptr<Tx::Impl> new_writer();
  void close_if_unused_locked();
  void count_pages();
  std::uint64_t size_for(std::uint64_t bytes) const;
  Result<> grow(std::uint64_t bytes);
  void cut(const Meta& next);
  /// The highest high-water mark of a state that a reader is on.
  std::uint64_t highest_read() const;
  MonoTime now() const { return options_.clock != nullptr ? options_.clock->now() : MonoTime{}; }
  /// Returns the bytes that the device has not received yet.
  Result<std::uint64_t> write_pages(std::vector<DirtyPage>& pages);
  void write_back(std::uint64_t offset, std::uint64_t length, std::uint64_t dirty_bytes);
  Result<> write_meta(const Meta& next);
  void sync_commit(const char* what);
  void sync_data(const char* what);
  /// Returns only if a write failed for lack of space.
  Unexpected write_failed(const std::string& what, const Error& error);
  std::string call_fatal_handler(const std::string& what, const Error& error);
  [[noreturn]] void die(const std::string& what, const Error& error);

  FileSystem& fs_;
  const std::string path_;
  const Options options_;
  const FatalHandler fatal_;
  std::unique_ptr<File> file_;
  std::uint32_t page_size_ = 0;

  mutable std::mutex mutex_;
  std::condition_variable writer_left_;
  bool writing_ = false;  // guarded by mutex_, as the rest of this block
  bool dead_ = false;     // a write failed; no more of them
  bool damaged_meta_ = false;
  State state_;
  std::optional<Meta> older_;    // the other root as found by open()
  std::vector<Reader> readers_;  // ascending

  std::unique_ptr<Writer> writer_;
  WriteBackPace pace_;
  std::uint64_t file_bytes_ = 0;
  bool to_cut_ = false;   ///< the high-water mark came down, the file's end not yet
  bool cutting_ = false;  ///< the next commit cuts off more of it

  std::atomic<bool> closed_{false};
  std::atomic<std::uint64_t> free_pages_{0}, pending_pages_{0};
  std::atomic<bool> to_defragment_{false}, defragmenting_{false};
  std::atomic<std::uint64_t> commits_{0}, syncs_{0}, pages_written_{0};
};

/// Opens and locks the file for writing. Makes it an empty database if it holds none yet.
/// Durability: a new database and its directory entry are on disk when it returns.
Result<std::unique_ptr<File>> open_or_create(FileSystem& fs, const std::string& path,
                                             const Options& options);

/// Opens and locks the file for reading. Errors: kNotFound, with ENODATA if its creation is
/// unfinished.
Result<std::unique_ptr<File>> open_existing(FileSystem& fs, const std::string& path,
                                            const Options& options);

/// `open PATH: locked by another process` for a failed try_lock.
Result<> lock_file(File& file, const std::string& path, bool exclusive);

}  // namespace truss::bolt
