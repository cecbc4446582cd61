#include <algorithm>

#include "checkpoint/loaded_index.h"
#include "truss/bolt/meta.h"
#include "truss/common/own_files.h"
#include "truss/mvcc/checkpoint.h"

/// The checkpoint is a saved copy of the key index. It consists of segment files. Each segment
/// describes some leaf pages of the bucket `key`, by storing their records without the values.
/// `catalog_` knows which leaves are described. The checkpoint is valid only while its empty marker
/// file exists.
/// A step walks the branch pages of the newest commit, and writes one segment for the leaves that
/// no segment describes yet. A timer polls the database, and runs a step if both of these hold:
/// - The lag, which is the bytes written since the last complete walk, is large, or the last step
///   is unfinished.
/// - The credit is not negative. Writes to the database earn credit, and segments spend it.
namespace truss::mvcc {
namespace {

/// The segments may take one byte for this many bytes of database pages and of puts in the WAL.
constexpr std::uint64_t kWriteBudgetDivisor = 20;
constexpr std::uint64_t kFileOverheadBytes = 4096;
/// A step is due when commits have written this fraction of the database.
constexpr std::uint64_t kLagDivisor = 128;
/// A step keeps a read transaction open, so it ends after this many bytes of leaves.
constexpr std::uint64_t kMinStepBytes = 128 << 20;

constexpr Duration kPauseAfterFailure = std::chrono::minutes(1);
constexpr Duration kBusyPoll = std::chrono::milliseconds(200);
constexpr Duration kIdlePoll = std::chrono::seconds(1);
constexpr Duration kMaxFinishTime = std::chrono::seconds(3);

/// Estimates how many bytes the current thread has read from the disk since this object's creation.
/// Some file systems do not count their reads, so each sleep also counts as one operation.
class DiskReadMeter {
 public:
  explicit DiskReadMeter(const Process& process) : process_(process), start_(process.thread_io()) {}

  /// Returns UINT64_MAX if the process has no counters.
  std::uint64_t bytes() const {
    const std::optional<ThreadIo> now = process_.thread_io();
    if (!start_ || !now) return UINT64_MAX;
    return std::max(now->bytes_read - start_->bytes_read,
                    (now->sleeps - start_->sleeps) * IoBudget::kOperationBytes);
  }

 private:
  const Process& process_;
  const std::optional<ThreadIo> start_;
};

/// Collects the leaves that the catalog lacks, and stops the walk when they fill a segment.
class NewLeaves final : public bolt::LeafVisitor {
 public:
  NewLeaves(SegmentCatalog& catalog, std::uint64_t max_bytes, const Process& process)
      : catalog_(catalog), max_bytes_(max_bytes), disk_reads_(process) {}

  std::uint64_t recognize(const bolt::LeafName& name) override {
    const SegmentCatalog::Place* place = catalog_.use(name);
    return place != nullptr ? place->pages : 0;
  }
  Result<> read(const bolt::LeafName& name, const bolt::PageRef& leaf) override {
    // kCanceled only stops the walk. describe_new_leaves() does not treat it as a failure.
    if (segment_.is_full() || bytes_ >= max_bytes_) return fail(Code::kCanceled, "");
    bytes_ += leaf.bytes;
    return segment_.add(name, leaf);
  }
  /// A few sleeps are usually waits for a lock.
  bool wants_read_ahead() override { return disk_reads_.bytes() > 4 * IoBudget::kOperationBytes; }

  const SegmentBuilder& segment() const { return segment_; }
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t uncached_bytes() const { return std::min(bytes_, disk_reads_.bytes()); }

 private:
  SegmentCatalog& catalog_;
  const std::uint64_t max_bytes_;
  const DiskReadMeter disk_reads_;
  SegmentBuilder segment_;
  std::uint64_t bytes_ = 0;
};

struct StepCost {
  std::uint64_t leaf_bytes = 0;
  std::uint64_t uncached_bytes = 0;  ///< the part of `leaf_bytes` that came from the disk
  std::uint64_t old_bytes = 0;       ///< the part of `leaf_bytes` that no recent commit has written
  std::uint64_t segment_bytes = 0;

  /// Returns the share of `whole` that corresponds to `bytes` of the leaves.
  std::uint64_t share(std::uint64_t whole, std::uint64_t bytes) const {
    if (leaf_bytes == 0) return 0;
    return static_cast<std::uint64_t>(static_cast<double>(whole) * static_cast<double>(bytes) /
                                      static_cast<double>(leaf_bytes));
  }
  Duration share(Duration whole, std::uint64_t bytes) const {
    return Duration(share(static_cast<std::uint64_t>(whole.count()), bytes));
  }
};

}  // namespace

class CheckpointWriter::Impl {
 public:
  Impl(Dependencies dependencies, LoadedIndex* loaded) : p_(std::move(dependencies)) {
    if (loaded != nullptr) {
      if (const auto pinned = p_.backend.committed()) file_ = pinned->readers().cached;
      catalog_ = std::move(loaded->catalog);
      catch_up(loaded->undescribed_bytes);
    }
    schedule({});
  }

  void discard(std::function<void(Result<>)> done) {
    p_.executor.post([this, done = std::move(done)] {
      file_.reset();  // The next poll then starts over.
      const Result<> cleared = clear();
      done(cleared && exists(p_.fs, p_.dir) ? p_.fs.sync_dir(p_.dir) : cleared);
    });
  }

  void finish() {
    const MonoTime deadline = p_.clock.now() + kMaxFinishTime;
    count_writes();
    unfinished_ = unfinished_ || lag_bytes_ > 0;
    while (unfinished_ && p_.clock.now() < deadline) {
      if (!step()) return;
    }
  }

 private:
  void schedule(Duration after) {
    p_.executor.post_at(p_.clock.now() + after, [this] { poll(); });
  }

  void poll() {
    const bool busy = count_writes();
    const std::uint64_t max_lag =
        std::max(p_.min_database_bytes / 4, p_.backend.size_bytes() / kLagDivisor);
    // A step also removes the checkpoint of a database that has become too small for one.
    const bool due = (unfinished_ || lag_bytes_ > max_lag) && credit_bytes_ >= 0;
    if (!due && !(is_too_small() && !catalog_.empty())) {
      return schedule(busy ? kBusyPoll : kIdlePoll);
    }
    const MonoTime start = p_.clock.now();
    if (!step()) return schedule(kPauseAfterFailure);
    schedule(pause_after_step(start, p_.clock.now()));
  }

  /// Recently written leaves are usually in the page cache, and reading them cannot delay the WAL.
  /// The I/O budget is therefore charged only with the share of the step that used the disk. The
  /// work for new leaves is proportional to the writers' own, and must keep up with it. Only the
  /// old leaves are thus charged for their share of the segment and of the CPU time.
  Duration pause_after_step(MonoTime start, MonoTime end) {
    const StepCost cost = std::exchange(step_cost_, {});
    const std::uint64_t disk_bytes = std::min(
        cost.leaf_bytes, cost.uncached_bytes + cost.share(cost.segment_bytes, cost.old_bytes));
    const Duration took = end - start;
    const Duration on_disk = disk_bytes == cost.leaf_bytes ? took : cost.share(took, disk_bytes);
    const MonoTime next = p_.backend.io_budget().charge(IoBudget::Priority::kPrompt,
                                                        {1, disk_bytes}, end - on_disk, end);
    return std::max(cost.share(took, cost.old_bytes), next - end);
  }

  bool is_too_small() const { return p_.backend.size_bytes() < p_.min_database_bytes; }

  /// Adds the writes since the last call to the lag and the credit, and returns whether there were
  /// any. Starts over if the database file has been replaced.
  bool count_writes() {
    auto pinned = p_.backend.committed();
    if (!pinned) return false;
    if (file_.lock() != pinned->readers().cached) {
      file_ = pinned->readers().cached;
      catalog_ = {};
      (void)p_.fs.remove(checkpoint_marker(p_.dir));
      catch_up(pinned->size_bytes());
      unfinished_ = true;
    }
    const std::uint64_t pages = p_.backend.stats().pages_written;
    page_size_ = bolt::meta_of(pinned->tx()).page_size;
    const std::uint64_t written = (pages - std::min(pages, pages_written_)) * page_size_;
    const std::uint64_t put_bytes = p_.store.counters().put_bytes;
    lag_bytes_ += written;
    credit_bytes_ +=
        static_cast<std::int64_t>((written + put_bytes - put_bytes_) / kWriteBudgetDivisor);
    pages_written_ = pages;
    put_bytes_ = put_bytes;
    return written > 0;
  }

  /// Grants enough credit to describe the leaves that a new or newly opened database already has.
  /// Otherwise, a member that only serves reads would never get a checkpoint.
  void catch_up(std::uint64_t undescribed_bytes) {
    lag_bytes_ = old_leaf_bytes_ = undescribed_bytes;
    credit_bytes_ = grant_bytes_ = static_cast<std::int64_t>(undescribed_bytes);
  }

  /// Returns false after a failure.
  bool step() {
    const Result<bool> more = update();
    if (!more) {
      p_.logger.warn("failed to update the checkpoint of the key index; a start may take longer",
                     {{"error", more.error().message}});
    }
    unfinished_ = more.value_or(true);
    if (unfinished_) return more.has_value();
    lag_bytes_ = 0;
    credit_bytes_ -= std::exchange(grant_bytes_, 0);
    return true;
  }

  /// Returns whether leaves remain to be described.
  Result<bool> update() {
    if (is_too_small()) return clear().transform([] { return false; });
    // Only a complete walk prunes the catalog, and under heavy writes no walk may complete.
    if (catalog_.file_bytes() > p_.backend.size_bytes()) TRUSS_TRY(clear());
    if (!exists(p_.fs, checkpoint_marker(p_.dir))) TRUSS_TRY(start_over());
    TRUSS_ASSIGN(const bool complete, describe_new_leaves());
    if (!complete) return true;
    // prune() drops segments from the catalog. If the tree still uses some of their leaves, the
    // files stay until the next complete walk has described those leaves again.
    TRUSS_TRY(remove_forgotten());
    old_leaf_bytes_ = catalog_.prune() * page_size_;
    if (old_leaf_bytes_ > 0) return true;
    return remove_forgotten().transform([] { return false; });
  }

  /// Returns whether the walk has reached the end of the bucket.
  Result<bool> describe_new_leaves() {
    TRUSS_ASSIGN(auto pinned, p_.backend.committed());
    NewLeaves leaves(catalog_, std::max(kMinStepBytes, pinned.size_bytes() / kLagDivisor),
                     p_.process);
    catalog_.begin_walk();
    const Result<> walked = bolt::survey_bucket(
        pinned.tx(), *pinned.readers().cached, schema::bucket_name(schema::BucketId::kKey), leaves);
    if (!walked && walked.error().code != Code::kCanceled) return Unexpected(walked.error());
    const std::uint64_t txid = bolt::meta_of(pinned.tx()).txid;
    pinned.tx().rollback();
    step_cost_ = {.leaf_bytes = leaves.bytes(),
                  .uncached_bytes = leaves.uncached_bytes(),
                  .old_bytes = std::min(old_leaf_bytes_, leaves.bytes())};
    old_leaf_bytes_ -= step_cost_.old_bytes;
    if (!leaves.segment().leaves().empty()) TRUSS_TRY(write(leaves.segment(), txid));
    return walked.has_value();
  }

  Result<> write(const SegmentBuilder& segment, std::uint64_t txid) {
    TRUSS_ASSIGN(const auto numbers, list_checkpoint_segments(p_.fs, p_.dir));
    last_number_ = std::max(last_number_, numbers.empty() ? 0 : numbers.front()) + 1;
    const std::string path = checkpoint_segment_path(p_.dir, last_number_);
    const std::string bytes = segment.encode(txid);
    credit_bytes_ -= static_cast<std::int64_t>(bytes.size() + kFileOverheadBytes);
    grant_bytes_ = std::clamp<std::int64_t>(credit_bytes_, 0, grant_bytes_);
    step_cost_.segment_bytes = bytes.size();
    Result<> written =
        create_anew(p_.fs, path).and_then([&](const auto& file) { return file->pwrite(bytes, 0); });
    if (!written) {
      (void)clear();  // The database may need the space.
      return written;
    }
    catalog_.add(last_number_, bytes.size(), segment.leaves());
    return {};
  }

  /// Begins an empty checkpoint. The marker is created only after all old segments are deleted, so
  /// that every leaf is read and verified again.
  Result<> start_over() {
    old_leaf_bytes_ = p_.backend.size_bytes();
    TRUSS_TRY(clear());
    if (!exists(p_.fs, p_.dir)) TRUSS_TRY(p_.fs.make_dir(p_.dir));
    return create_anew(p_.fs, checkpoint_marker(p_.dir)).transform([](const auto&) {});
  }

  Result<> clear() {
    catalog_ = {};
    if (!exists(p_.fs, p_.dir)) return {};
    (void)p_.fs.remove(checkpoint_marker(p_.dir));
    return remove_forgotten();
  }

  Result<> remove_forgotten() {
    TRUSS_ASSIGN(const auto numbers, list_checkpoint_segments(p_.fs, p_.dir));
    for (const std::uint64_t number : numbers) {
      if (!catalog_.contains(number))
        TRUSS_TRY(p_.fs.remove(checkpoint_segment_path(p_.dir, number)));
    }
    return {};
  }

  const Dependencies p_;
  std::weak_ptr<File> file_;  ///< of the database that the catalog describes
  SegmentCatalog catalog_;
  std::uint64_t last_number_ = 0;
  bool unfinished_ = false;        ///< The last step has left leaves for the next one.
  std::uint64_t lag_bytes_ = 0;    ///< written to the database since the last complete walk
  std::int64_t credit_bytes_ = 0;  ///< A step may overdraw it by one segment.
  /// The part of the credit from catch_up(). It is spent last, and expires when the walk completes.
  std::int64_t grant_bytes_ = 0;
  /// The leaves that remain to be described although no recent commit has written them.
  std::uint64_t old_leaf_bytes_ = 0;
  StepCost step_cost_;  ///< of the last step
  std::uint64_t page_size_ = 0;
  std::uint64_t pages_written_ = 0;
  std::uint64_t put_bytes_ = 0;
};

CheckpointWriter::CheckpointWriter(Dependencies dependencies, LoadedIndex* loaded)
    : impl_(std::make_unique<Impl>(std::move(dependencies), loaded)) {}
CheckpointWriter::~CheckpointWriter() = default;

void CheckpointWriter::discard(std::function<void(Result<>)> done) {
  impl_->discard(std::move(done));
}

void CheckpointWriter::finish() { impl_->finish(); }

}  // namespace truss::mvcc
