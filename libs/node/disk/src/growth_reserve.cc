#include "growth_reserve.h"

#include <algorithm>

#include "truss/common/space_claims.h"

/// The database and the last WAL segment each grow into preallocated blocks, so that they can still
/// be written when the disk is full. `next_segments_` counts the blocks of future WAL segments.
/// The reserve is the range of allocated blocks between `contents_end_` and `blocks_end_`. claim()
/// moves the first bound as the file grows, hold() moves the second bound up to the target, and
/// release() lowers it again for a write that needs free blocks. See
/// docs/decisions/0016-full-disk.md.
namespace truss::disk {
namespace {

/// Writes to the file wait for an allocation, so a large one is made in steps.
constexpr std::uint64_t kGrowthStepBytes = 4 << 20;
/// A member needs inodes for the next segment, a `.snap` file and a received database.
constexpr std::uint64_t kNeededInodes = 4;
/// The steps are small, because another program may take what the waiting write does not use.
constexpr std::uint64_t kReleaseStepBytes = 256 << 10;

/// Lowers `end` toward `kept_bytes` until some blocks have been freed. Returns whether they were.
/// `& -kDirectAlign` rounds down to a whole block.
bool release_last_blocks(FileBlocks& blocks, std::uint64_t kept_bytes, std::uint64_t& end) {
  kept_bytes = (kept_bytes + kDirectAlign - 1) & -kDirectAlign;
  const std::uint64_t before = blocks.allocated_bytes().value_or(0);
  while (end > kept_bytes) {
    const bool is_last = end - kept_bytes < 2 * kReleaseStepBytes;
    const std::uint64_t start = is_last ? kept_bytes : (end - kReleaseStepBytes) & -kDirectAlign;
    // The range extends past `end`, which is only a lower bound for the end of the blocks, because
    // btrfs frees an extent only when no part of it is left.
    const std::uint64_t beyond = (end + kReleaseStepBytes + end / 2048) & -kDirectAlign;
    if (!blocks.release(start, beyond - start)) return false;
    end = start;
    if (blocks.allocated_bytes().value_or(before) < before) return true;
  }
  return false;
}

}  // namespace

/// Locks `mutex_`. On destruction, publish() copies the state to the atomics that need no lock.
class GrowthReserve::Update {
 public:
  explicit Update(GrowthReserve& reserve) : reserve_(reserve), lock_(reserve.mutex_) {}
  ~Update() { reserve_.publish(); }
  Update(const Update&) = delete;
  Update& operator=(const Update&) = delete;

 private:
  GrowthReserve& reserve_;
  const std::lock_guard<std::mutex> lock_;
};

void GrowthReserve::publish() {
  std::uint64_t held = blocks_end_ - contents_end_;
  for (const auto& [path, bytes] : next_segments_) held += bytes;
  reported_held_bytes_ = blocks_ ? held : 0;
  reported_over_quota_ = over_quota_;
  complete_ = !needs_growth();
}

/// Small deficits are tolerated, so that the file grows in large extents.
bool GrowthReserve::needs_growth() const {
  const std::uint64_t enough = target_.held_bytes - target_.held_bytes / 16;
  return blocks_end_ - contents_end_ < enough || over_quota_;
}

Result<> GrowthReserve::claim(const std::string& path, std::uint64_t end) {
  const Update update(*this);
  if (path != path_) follow(path, end);
  if (end > blocks_end_ && target_.held_bytes > 0) TRUSS_TRY(extend_to(end));
  contents_end_ = end;
  blocks_end_ = std::max(blocks_end_, end);
  return {};
}

/// Moves the reserve to the file at `path`. `blocks_` is null if its blocks cannot be allocated.
void GrowthReserve::follow(const std::string& path, std::uint64_t end) {
  path_ = path;
  blocks_ = volumes_.open_blocks(path).value_or(nullptr);
  blocks_end_ = std::max(end, blocks_ ? blocks_->allocated_bytes().value_or(0) : 0);
}

/// Other errors than a full disk are left for the write itself to report.
Result<> GrowthReserve::extend_to(std::uint64_t end) {
  if (!blocks_) return {};
  // Whole blocks are allocated, because a failure on tmpfs frees every block that it touched.
  end = (end + kDirectAlign - 1) / kDirectAlign * kDirectAlign;
  Result<> allocated = blocks_->allocate(blocks_end_, end - blocks_end_);
  if (allocated) {
    blocks_end_ = end;
  } else if (is_out_of_space(allocated.error())) {
    return allocated;
  } else {
    blocks_.reset();
  }
  return {};
}

Result<server::DiskUsage> GrowthReserve::usage(const std::string& dir) {
  // This is read first, so that a concurrent allocation does not count as both held and free.
  const std::uint64_t held_bytes = reported_held_bytes_;
  TRUSS_ASSIGN(const VolumeSpace space, volumes_.space(dir));
  return server::DiskUsage{.volume = volumes_.volume_of(dir),
                           .size_bytes = space.size_bytes,
                           .free_bytes = space.free_bytes,
                           .held_bytes = held_bytes,
                           .lacks_inodes = space.free_inodes < kNeededInodes,
                           .over_quota = reported_over_quota_,
                           .supports_snapshots = space.copy_on_write == CopyOnWrite::kAlways};
}

void GrowthReserve::hold(const server::ReserveTarget& target) {
  std::unique_lock lock(mutex_);
  target_ = target;
  growth_due_ = needs_growth();
  publish();
  grow_while_idle(lock);
}

void GrowthReserve::begin_io() {
  const std::lock_guard lock(mutex_);
  ++running_io_;
}

void GrowthReserve::end_io() {
  std::unique_lock lock(mutex_);
  --running_io_;
  grow_while_idle(lock);
}

void GrowthReserve::grow_while_idle(std::unique_lock<std::mutex>& lock) {
  while (growth_due_ && running_io_ == 0) {
    growth_due_ = grow();
    publish();
    // Lets a waiting write begin between two steps.
    lock.unlock();
    lock.lock();
  }
}

/// Extends the reserve by one step, and returns whether to try another. `over_quota_` records that
/// the allocation failed although the volume reported free space.
bool GrowthReserve::grow() {
  over_quota_ = false;
  const std::uint64_t wanted_end = contents_end_ + target_.held_bytes;
  if (!blocks_ || blocks_end_ >= wanted_end) return false;
  const auto space = volumes_.space(parent_path(path_));
  if (!space) return false;
  if (space->free_bytes < target_.leave_free_bytes + kDirectAlign) return false;
  const std::uint64_t spare = (space->free_bytes - target_.leave_free_bytes) & -kDirectAlign;
  const std::uint64_t step = std::min({wanted_end - blocks_end_, spare, kGrowthStepBytes});
  over_quota_ = !extend_to(blocks_end_ + step);
  return !over_quota_;
}

bool GrowthReserve::release(VolumeId volume) {
  const std::lock_guard no_writes(writes_);
  const Update update(*this);
  return blocks_ && target_.held_bytes > 0 && volumes_.volume_of(parent_path(path_)) == volume &&
         release_last_blocks(*blocks_, contents_end_, blocks_end_);
}

bool GrowthReserve::release_unclaimed(const std::string& path, std::uint64_t kept_bytes) {
  const std::lock_guard no_writes(writes_);
  const Update update(*this);
  if (path == path_ || target_.held_bytes == 0) return false;
  const auto blocks = volumes_.open_blocks(path);
  if (!blocks) return false;
  std::uint64_t end = (*blocks)->allocated_bytes().value_or(0);
  const bool released = release_last_blocks(**blocks, kept_bytes, end);
  if (const auto next = next_segments_.find(path); next != next_segments_.end()) next->second = end;
  return released;
}

bool GrowthReserve::rewrite_needs_reserve(std::uint64_t free_bytes) {
  const std::lock_guard lock(mutex_);
  return blocks_ && free_bytes < 2 * target_.leave_free_bytes && blocks_->is_shared();
}

/// A truncation frees the reserve. When space is short, the database's blocks are allocated again
/// immediately, before another program can take them.
void GrowthReserve::truncated(const std::string& path) {
  const Update update(*this);
  next_segments_.erase(path);
  if (!blocks_) return;
  const std::uint64_t before = std::min(blocks_end_, contents_end_ + target_.held_bytes);
  blocks_end_ = std::clamp(blocks_->allocated_bytes().value_or(0), contents_end_, blocks_end_);
  if (blocks_end_ >= before || !path_.ends_with("/db")) return;
  const auto space = volumes_.space(parent_path(path_));
  if (space && space->free_bytes < 4 * target_.held_bytes) (void)extend_to(before);
}

void GrowthReserve::forget(const std::string& path) {
  std::unique_ptr<FileBlocks> closed;  // Closing a removed file is slow, so the lock ends first.
  const Update update(*this);
  next_segments_.erase(path);
  if (path != path_) return;
  path_.clear();
  closed = std::move(blocks_);
}

/// Preallocates the next WAL segment, whose size is `bytes`. If the target defers it or space is
/// short, only the first `held_bytes` get blocks, and complete_segment() adds the rest later.
Result<> GrowthReserve::allocate_segment(File& file, const std::string& path, std::uint64_t bytes) {
  std::unique_lock lock(mutex_);
  const server::ReserveTarget target = target_;
  lock.unlock();
  const auto space = volumes_.space(parent_path(path));
  if (!space || target.held_bytes == 0) return file.allocate(bytes);
  std::uint64_t allocated = std::max(bytes, target.held_bytes);
  if (target.defers_next_segment || space->free_bytes < allocated + target.leave_free_bytes ||
      !allocate_blocks(file, path, bytes, allocated)) {
    allocated = target.held_bytes;
    if (space->free_bytes < allocated) return fail_errno("allocate " + path, ENOSPC);
    TRUSS_TRY(allocate_blocks(file, path, bytes, allocated));
  }
  const Update update(*this);
  if (path.ends_with(".tmp")) next_segments_[path] = allocated;
  return {};
}

void GrowthReserve::complete_segment(const std::string& path, std::uint64_t bytes) {
  const auto space = volumes_.space(parent_path(path));
  if (!space || space->free_bytes < server::kAmpleFreeBytes / 2) return;
  if (const auto blocks = volumes_.open_blocks(path)) (void)(*blocks)->allocate(0, bytes);
}

/// Counts the blocks of a next segment that an earlier process has preallocated.
Result<> GrowthReserve::adopt_segment(const std::string& path) {
  TRUSS_ASSIGN(const auto blocks, volumes_.open_blocks(path));
  TRUSS_ASSIGN(std::uint64_t allocated, blocks->allocated_bytes());
  const Update update(*this);
  // The earlier process may have died before it allocated them.
  if (allocated < target_.held_bytes / 2) {
    Result<> added = blocks->allocate(0, target_.held_bytes);
    if (!added && is_out_of_space(added.error())) return added;
    allocated = target_.held_bytes;
  }
  next_segments_[path] = allocated;
  return {};
}

/// Gives the file `size` bytes, and blocks for the first `bytes`. A failure leaves it empty.
Result<> GrowthReserve::allocate_blocks(File& file, const std::string& path, std::uint64_t size,
                                        std::uint64_t bytes) {
  const auto attempt = [&]() -> Result<> {
    if (bytes == size) return file.allocate(size);
    TRUSS_TRY(file.truncate(size));
    TRUSS_ASSIGN(const auto blocks, volumes_.open_blocks(path));
    Result<> allocated = blocks->allocate(0, bytes);
    return allocated || allocated.error().code == Code::kUnimplemented ? Result<>() : allocated;
  };
  Result<> outcome = attempt();
  if (!outcome) (void)file.truncate(0);
  return outcome;
}

}  // namespace truss::disk
