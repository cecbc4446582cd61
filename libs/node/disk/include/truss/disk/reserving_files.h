#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "truss/common/executor.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/space_claims.h"
#include "truss/disk/volumes.h"
#include "truss/server/disk_reserve.h"

namespace truss::disk {

class BackgroundAllocator;
class GrowthReserve;
class SmallFileReserve;

/// A file system with a disk reserve. The database and the WAL grow into blocks that are allocated
/// in advance. An operation on another file that finds the disk full releases a part of a small
/// separate reserve and is retried. A failed sync is never retried.
///
/// Invariant: a write to the database or the WAL waits or fails for lack of space only after the
/// reserve that could help it is used up, and usage() reports each write that waits. A
/// copy-on-write volume needs free blocks even for an overwrite, so the reserve is freed for it.
/// The WAL may use the database's reserve, but the database never uses the WAL's.
///
/// Thread: any. This object must outlive the files that it opens.
class ReservingFiles final : public ForwardingFileSystem,
                             public SpaceClaims,
                             public SectorSizes,
                             public server::DiskReserve {
 public:
  /// `pause` blocks the calling thread for a moment. Without it, no write waits for space. With a
  /// `runtime`, which must use real threads, allocations run in the background after
  /// allow_waiting(true), and hold() waits only briefly for them. usage() never waits for them.
  ReservingFiles(FileSystem& files, Volumes& volumes, std::function<void()> pause = {},
                 Runtime* runtime = nullptr);
  ~ReservingFiles() override;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<> make_dir(const std::string& path, std::uint32_t mode) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;

  Result<> claim(const std::string& path, std::uint64_t end) override;
  Result<> permit_rewrite(const std::string& path) override;
  std::size_t sector_bytes(const std::string& dir) override { return volumes_.sector_bytes(dir); }

  Result<server::DiskUsage> usage(server::GrowingFile file, const std::string& dir) override;
  void hold(server::GrowingFile file, const std::string& dir,
            const server::ReserveTarget& target) override;
  void allow_waiting(bool allowed) override { may_wait_ = allowed; }

 private:
  class ReservingFile;
  /// What a file is, which determines what happens when the disk is full.
  enum class Kind : std::uint8_t {
    kDatabase,
    kSegment,
    kExpendable,  ///< a large file that the member can do without, so it gets no reserve
    kSmall,
  };

  /// The beginning of a file, up to the end of a write.
  struct Extent {
    const std::string& path;
    std::uint64_t end;
  };

  static Kind kind_of(std::string_view path);
  GrowthReserve* growth_of(Kind kind);
  template <class Operation>
  auto retry(Kind kind, Operation operation, const Extent* written = nullptr);
  /// Frees a part of the reserve for an operation that did not fit. Returns false if none is left.
  bool release_for(Kind kind, const Extent* written);
  CopyOnWrite copy_on_write(const std::string& path);

  Volumes& volumes_;
  const std::function<void()> pause_;
  const std::unique_ptr<GrowthReserve> database_;
  const std::unique_ptr<GrowthReserve> wal_;
  const std::unique_ptr<SmallFileReserve> small_files_;
  const std::unique_ptr<SmallFileReserve> small_wal_files_;
  std::atomic<bool> may_wait_{false};
  std::atomic<int> waiting_database_writes_{0};
  std::atomic<int> waiting_wal_writes_{0};
  // These come last, because their tasks use the reserves. They are null without a runtime.
  const std::unique_ptr<BackgroundAllocator> database_allocator_;
  const std::unique_ptr<BackgroundAllocator> wal_allocator_;
};

}  // namespace truss::disk
