// A file system that keeps disk space in reserve. The database and the WAL each have a
// GrowthReserve, which is preallocated blocks after the file's contents, and a SmallFileReserve,
// which is a few unnamed files. When an operation finds the disk full, retry() releases a part of a
// reserve and repeats the operation. An expendable file is one that the member can do without; it
// gets no reserve.

#include "truss/disk/reserving_files.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "growth_reserve.h"
#include "truss/common/executor.h"
#include "truss/disk/volumes.h"
#include "truss/server/disk_reserve.h"

namespace truss::disk {
namespace {

constexpr std::size_t kReserveFiles = 4;
/// The reserve must not be the reason why the member runs out of inodes.
constexpr std::uint64_t kInodesLeftFree = 8;

/// Adds one to a counter for its lifetime.
class ScopedCount {
 public:
  explicit ScopedCount(std::atomic<int>& count) : count_(count) { ++count_; }
  ~ScopedCount() { --count_; }
  ScopedCount(const ScopedCount&) = delete;
  ScopedCount& operator=(const ScopedCount&) = delete;

 private:
  std::atomic<int>& count_;
};

}  // namespace

/// A few files without names, which hold blocks and inodes for a member's small files, such as
/// `.snap` files and markers. No copy or snapshot shares these blocks, but they are lost when the
/// process ends. Thread: any.
class SmallFileReserve {
 public:
  explicit SmallFileReserve(Volumes& volumes) : volumes_(volumes) {}

  /// Holds up to `bytes` on the volume of `dir`, but leaves `leave_free_bytes` free.
  void hold(const std::string& dir, std::uint64_t bytes, std::uint64_t leave_free_bytes) {
    const std::lock_guard lock(mutex_);
    file_bytes_ = bytes / kReserveFiles;
    if (bytes == 0) files_.clear();
    count_missing();
    while (missing_bytes_ > 0 && !unsupported_ && add(dir, file_bytes_, leave_free_bytes)) {
      count_missing();
    }
  }

  /// Frees one of the files. Returns false if there is none.
  bool release() {
    const std::lock_guard lock(mutex_);
    if (files_.empty()) return false;
    files_.pop_back();
    count_missing();
    return true;
  }

  /// How much less it holds than it was last asked to. Does not block.
  std::uint64_t missing_bytes() const { return missing_bytes_; }

 private:
  void count_missing() { missing_bytes_ = (kReserveFiles - files_.size()) * file_bytes_; }

  /// Adds one file of `bytes`. Returns false if space or inodes are short, or the allocation fails.
  bool add(const std::string& dir, std::uint64_t bytes, std::uint64_t leave_free_bytes) {
    const auto space = volumes_.space(dir);
    if (!space || space->free_bytes < bytes + leave_free_bytes) return false;
    if (space->free_inodes <= kInodesLeftFree) return false;
    auto file = volumes_.create_unnamed(dir);
    if (!file) return false;
    const Result<> allocated = (*file)->allocate(0, bytes);
    if (allocated) files_.push_back(*std::move(file));
    unsupported_ = !allocated && allocated.error().code == Code::kUnimplemented;
    return allocated.has_value();
  }

  Volumes& volumes_;
  std::atomic<std::uint64_t> missing_bytes_{0};
  std::mutex mutex_;  ///< guards the members below
  std::vector<std::unique_ptr<FileBlocks>> files_;
  std::uint64_t file_bytes_ = 0;
  bool unsupported_ = false;
};

/// Runs the allocations for one disk reserve on a dedicated executor, one at a time, so that the
/// space monitor continues while a call of fallocate hangs. Thread: any that may block.
class BackgroundAllocator {
 public:
  explicit BackgroundAllocator(Runtime& runtime)
      : executor_(runtime.make_executor("disk-reserve")) {}
  ~BackgroundAllocator() { executor_->stop(); }
  BackgroundAllocator(const BackgroundAllocator&) = delete;
  BackgroundAllocator& operator=(const BackgroundAllocator&) = delete;

  /// Runs `allocate`, and waits a short time for it. Does nothing if the previous allocation is
  /// still running, or if the reserve `is_complete` and its target has not changed.
  void run(const server::ReserveTarget& target, bool is_complete, Task allocate) {
    const std::lock_guard lock(mutex_);
    if (running_.valid() && running_.wait_for(Duration::zero()) != std::future_status::ready)
      return;
    const Target wanted{target.held_bytes, target.small_file_bytes, target.leave_free_bytes,
                        target.defers_next_segment};
    if (std::exchange(target_, wanted) == wanted && is_complete) return;
    std::packaged_task<void()> task(std::move(allocate));
    running_ = task.get_future();
    executor_->post(std::move(task));
    (void)running_.wait_for(kWait);
  }

 private:
  using Target = std::tuple<std::uint64_t, std::uint64_t, std::uint64_t, bool>;
  static constexpr Duration kWait = std::chrono::milliseconds(250);

  const std::unique_ptr<Executor> executor_;
  std::mutex mutex_;  ///< guards the members below
  std::optional<Target> target_;
  std::future<void> running_;
};

ReservingFiles::ReservingFiles(FileSystem& files, Volumes& volumes, std::function<void()> pause,
                               Runtime* runtime)
    : ForwardingFileSystem(files),
      volumes_(volumes),
      pause_(std::move(pause)),
      database_(std::make_unique<GrowthReserve>(volumes)),
      wal_(std::make_unique<GrowthReserve>(volumes)),
      small_files_(std::make_unique<SmallFileReserve>(volumes)),
      small_wal_files_(std::make_unique<SmallFileReserve>(volumes)),
      database_allocator_(runtime ? std::make_unique<BackgroundAllocator>(*runtime) : nullptr),
      wal_allocator_(runtime ? std::make_unique<BackgroundAllocator>(*runtime) : nullptr) {}

ReservingFiles::~ReservingFiles() = default;

/// A new database is opened as `db.tmp`, a new segment as `N.tmp`, and a database that is being
/// received as `tmpN`. The checkpoint of the key index is only a cache.
ReservingFiles::Kind ReservingFiles::kind_of(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  if (name == "db" || name == "db.tmp") return Kind::kDatabase;
  if (name.ends_with(".wal") || name == "0.tmp" || name == "1.tmp") return Kind::kSegment;
  const bool expendable = name.starts_with("tmp") || name.starts_with("db.tmp.") ||
                          name.ends_with(".broken") || name.ends_with(".index") ||
                          name == "checkpoint";
  return expendable ? Kind::kExpendable : Kind::kSmall;
}

GrowthReserve* ReservingFiles::growth_of(Kind kind) {
  if (kind == Kind::kDatabase) return database_.get();
  return kind == Kind::kSegment ? wal_.get() : nullptr;
}

CopyOnWrite ReservingFiles::copy_on_write(const std::string& path) {
  return volumes_.space(parent_path(path)).value_or(VolumeSpace()).copy_on_write;
}

/// Frees a part of a reserve, and returns false if none is left. The least valuable reserve goes
/// first: the unnamed files, which a restart would lose anyway. On a copy-on-write volume, where
/// even an overwrite needs free blocks, the database's blocks follow, then those of the next WAL
/// segment, and last those of the current segment. release_unclaimed() also covers a repair at
/// startup, which writes to files that claim() has not seen yet.
bool ReservingFiles::release_for(Kind kind, const Extent* written) {
  if ((kind == Kind::kSegment && small_wal_files_->release()) || small_files_->release())
    return true;
  if (written == nullptr || copy_on_write(written->path) == CopyOnWrite::kNever) return false;
  const std::string dir(parent_path(written->path));
  const VolumeId volume = volumes_.volume_of(dir);
  if (database_->release(volume)) return true;
  if (kind == Kind::kDatabase) return database_->release_unclaimed(written->path, written->end);
  return wal_->release_unclaimed(join_path(dir, "0.tmp"), 0) ||
         wal_->release_unclaimed(join_path(dir, "1.tmp"), 0) || wal_->release(volume) ||
         wal_->release_unclaimed(written->path, written->end);
}

/// Runs `operation` until it no longer fails for lack of space. Each failure releases a part of the
/// reserve. When none is left, a write to the database or the WAL waits, and others fail.
template <class Operation>
auto ReservingFiles::retry(Kind kind, Operation operation, const Extent* written) {
  std::optional<ScopedCount> waiting;
  for (;;) {
    auto outcome = operation();
    if (outcome || !is_out_of_space(outcome.error()) || kind == Kind::kExpendable) return outcome;
    if (release_for(kind, written)) continue;
    if (kind == Kind::kSmall || !may_wait_ || !pause_) return outcome;
    if (!waiting)
      waiting.emplace(kind == Kind::kSegment ? waiting_wal_writes_ : waiting_database_writes_);
    pause_();
  }
}

class ReservingFiles::ReservingFile final : public ForwardingFile {
 public:
  ReservingFile(ReservingFiles& owner, std::string path, std::unique_ptr<File> file)
      : ForwardingFile(std::move(file)),
        owner_(owner),
        kind_(kind_of(path)),
        path_(std::move(path)) {}

  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return write(offset + bytes.size(), [&] { return file_->pwrite(bytes, offset); });
  }
  Result<> pwritev(std::span<const ByteView> chunks, std::uint64_t offset) override {
    std::uint64_t end = offset;
    for (const ByteView chunk : chunks) end += chunk.size();
    return write(end, [&] { return file_->pwritev(chunks, offset); });
  }
  Result<> sync_data() override { return run_sync(&File::sync_data); }
  Result<> sync() override { return run_sync(&File::sync); }
  Result<> truncate(std::uint64_t bytes) override {
    TRUSS_ASSIGN(const std::uint64_t before, file_->size());
    return write(std::min(before, bytes), [&] {
      Result<> outcome = file_->truncate(bytes);
      GrowthReserve* const growth = owner_.growth_of(kind_);
      if (outcome && growth != nullptr && bytes <= before) growth->truncated(path_);
      return outcome;
    });
  }
  Result<> allocate(std::uint64_t bytes) override {
    if (kind_ != Kind::kSegment) return file_->allocate(bytes);
    TRUSS_ASSIGN(const std::uint64_t present, file_->size());
    if (present == 0) return owner_.wal_->allocate_segment(*file_, path_, bytes);
    if (present == bytes && path_.ends_with(".tmp")) return owner_.wal_->adopt_segment(path_);
    return file_->allocate(bytes);
  }

 private:
  Result<> run_sync(Result<> (File::*call)()) {
    const auto operation = [&] { return (*file_.*call)(); };
    GrowthReserve* const growth = owner_.growth_of(kind_);
    return growth == nullptr ? operation() : growth->run_io(operation);
  }

  template <class Operation>
  Result<> write(std::uint64_t end, Operation operation) {
    GrowthReserve* const growth = owner_.growth_of(kind_);
    if (growth == nullptr) return owner_.retry(kind_, operation);
    const auto locked = [&] {
      const auto lock = growth->lock_for_write();
      return growth->run_io(operation);
    };
    const Extent written{path_, end};
    return owner_.retry(kind_, locked, &written);
  }

  ReservingFiles& owner_;
  const Kind kind_;
  const std::string path_;
};

/// The WAL can postpone a new segment, so its creation neither uses the reserve nor waits.
Result<std::unique_ptr<File>> ReservingFiles::open(const std::string& path, OpenOptions options) {
  if (!options.write) return files_.open(path, options);
  const Kind kind = kind_of(path) == Kind::kSegment ? Kind::kExpendable : kind_of(path);
  TRUSS_ASSIGN(auto file, retry(kind, [&] { return files_.open(path, options); }));
  return std::make_unique<ReservingFile>(*this, path, std::move(file));
}

Result<> ReservingFiles::make_dir(const std::string& path, std::uint32_t mode) {
  return retry(kind_of(path) == Kind::kExpendable ? Kind::kExpendable : Kind::kSmall,
               [&] { return files_.make_dir(path, mode); });
}

Result<> ReservingFiles::rename(const std::string& from, const std::string& to) {
  TRUSS_TRY(retry(kind_of(to), [&] { return files_.rename(from, to); }));
  for (const std::string* path : {&from, &to}) {
    if (GrowthReserve* const growth = growth_of(kind_of(*path))) growth->forget(*path);
  }
  if (to.ends_with(".wal")) wal_->complete_segment(to, files_.stat(to).value_or(FileInfo()).size);
  return {};
}

Result<> ReservingFiles::remove(const std::string& path) {
  if (GrowthReserve* const growth = growth_of(kind_of(path))) growth->forget(path);
  return files_.remove(path);
}

/// Allocates the blocks of a growing file up to `end`. If that fails for the database on a volume
/// that always copies on write, the unnamed files are released one by one.
Result<> ReservingFiles::claim(const std::string& path, std::uint64_t end) {
  GrowthReserve* const growth = growth_of(kind_of(path));
  if (growth == nullptr) return {};
  for (;;) {
    Result<> claimed = growth->claim(path, end);
    if (claimed || growth != database_.get()) return claimed;
    if (copy_on_write(path) != CopyOnWrite::kAlways || !small_files_->release()) return claimed;
  }
}

Result<> ReservingFiles::permit_rewrite(const std::string& path) {
  const auto space = usage(server::GrowingFile::kDatabase, std::string(parent_path(path)));
  if (!space || !database_->rewrite_needs_reserve(space->free_bytes)) return {};
  return fail_errno("rewrite " + path + ", whose blocks are shared with a copy or a snapshot",
                    ENOSPC);
}

Result<server::DiskUsage> ReservingFiles::usage(server::GrowingFile file, const std::string& dir) {
  const bool wal = file == server::GrowingFile::kWal;
  TRUSS_ASSIGN(server::DiskUsage out, (wal ? wal_ : database_)->usage(dir));
  out.write_waits = (wal ? waiting_wal_writes_ : waiting_database_writes_) > 0;
  // On a volume with snapshots, the unnamed files are large. The space that they have released is
  // not reported as free, so that puts do not use it.
  if (out.supports_snapshots && !wal)
    out.free_bytes -= std::min(out.free_bytes, small_files_->missing_bytes());
  return out;
}

void ReservingFiles::hold(server::GrowingFile file, const std::string& dir,
                          const server::ReserveTarget& target) {
  const bool wal = file == server::GrowingFile::kWal;
  SmallFileReserve& small = *(wal ? small_wal_files_ : small_files_);
  GrowthReserve& growth = *(wal ? wal_ : database_);
  const auto allocate = [&small, &growth, dir, target] {
    small.hold(dir, target.small_file_bytes, target.leave_free_bytes / 2);
    growth.hold(target);
  };
  const auto& allocator = wal ? wal_allocator_ : database_allocator_;
  if (allocator == nullptr || !may_wait_) return allocate();
  allocator->run(target, small.missing_bytes() == 0 && growth.is_complete(), allocate);
}

}  // namespace truss::disk
