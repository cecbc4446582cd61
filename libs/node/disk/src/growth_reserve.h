#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>

#include "truss/common/file_system.h"
#include "truss/disk/volumes.h"
#include "truss/server/disk_reserve.h"

namespace truss::disk {

/// The blocks that are allocated past the contents of one growing file, which is the database or
/// the last WAL segment. If the file system cannot preallocate, nothing is held. Thread: any.
class GrowthReserve {
 public:
  explicit GrowthReserve(Volumes& volumes) : volumes_(volumes) {}

  /// See SpaceClaims::claim(). The reserve follows the file that was claimed last.
  Result<> claim(const std::string& path, std::uint64_t end);
  /// Does not wait for an allocation.
  Result<server::DiskUsage> usage(const std::string& dir);
  /// Extends the reserve to the target. An allocation would wait for a write or a sync of the file,
  /// which may hang, so in that case the reserve is extended when the last of them ends.
  void hold(const server::ReserveTarget& target);
  /// Whether hold() would allocate nothing for an unchanged target. Does not block.
  bool is_complete() const { return complete_; }
  /// Each write and each sync of a file of this reserve must run through this function.
  template <class Operation>
  Result<> run_io(Operation operation) {
    begin_io();
    Result<> outcome = operation();
    end_io();
    return outcome;
  }
  /// Preallocates the empty file that will be the next WAL segment. Only its beginning gets blocks
  /// if space is short or the target defers the rest. Errors: is_out_of_space() if not even that
  /// fits.
  Result<> allocate_segment(File& file, const std::string& path, std::uint64_t bytes);
  /// Allocates the remaining blocks of a segment that has become the tail, if they can be spared.
  /// The tail then grows without further allocations.
  void complete_segment(const std::string& path, std::uint64_t bytes);
  /// Counts the blocks of a next segment that an earlier process preallocated.
  Result<> adopt_segment(const std::string& path);

  /// Must be held during each write to a file of this reserve, so that release() frees no data.
  [[nodiscard]] std::shared_lock<std::shared_mutex> lock_for_write() {
    return std::shared_lock(writes_);
  }
  /// Frees the last few held blocks if they are on `volume`. Returns false if there are none.
  bool release(VolumeId volume);
  /// Frees the last few unused blocks after `kept_bytes` of a file that has not been claimed, such
  /// as the next segment. Returns false if there are none.
  bool release_unclaimed(const std::string& path, std::uint64_t kept_bytes);
  /// Whether `free_bytes` are too few for optional overwrites, because the file's blocks are
  /// shared.
  bool rewrite_needs_reserve(std::uint64_t free_bytes);

  /// Must be called after a truncation that did not extend the file, because that frees blocks.
  void truncated(const std::string& path);
  /// Must be called when the file at `path` was removed, renamed or replaced.
  void forget(const std::string& path);

 private:
  /// Holds `mutex_`, and publishes the state when it ends.
  class Update;

  Result<> allocate_blocks(File& file, const std::string& path, std::uint64_t size,
                           std::uint64_t bytes);
  void begin_io();
  void end_io();
  // These functions require `mutex_`.
  void publish();
  bool needs_growth() const;
  void grow_while_idle(std::unique_lock<std::mutex>& lock);
  void follow(const std::string& path, std::uint64_t end);
  Result<> extend_to(std::uint64_t end);
  /// Extends the reserve by one step. Returns whether another step is needed.
  bool grow();

  Volumes& volumes_;
  std::shared_mutex writes_;  ///< is locked before `mutex_`
  std::mutex mutex_;          ///< guards the members below
  server::ReserveTarget target_;
  std::string path_;
  std::unique_ptr<FileBlocks> blocks_;  ///< of `path_`; null if it cannot be preallocated
  std::uint64_t contents_end_ = 0;      ///< the end of the claimed bytes of `path_`
  std::uint64_t blocks_end_ = 0;        ///< the end of its allocated blocks
  std::map<std::string, std::uint64_t> next_segments_;  ///< their allocated bytes, by path
  bool over_quota_ = false;  ///< the last allocation failed although the volume reported free space
  int running_io_ = 0;       ///< the number of writes and syncs in progress
  bool growth_due_ = false;  ///< grow() must run when no write or sync is in progress

  // These copies are read without `mutex_`, which is held during allocations that may hang.
  std::atomic<std::uint64_t> reported_held_bytes_{0};
  std::atomic<bool> reported_over_quota_{false};
  std::atomic<bool> complete_{true};
};

}  // namespace truss::disk
