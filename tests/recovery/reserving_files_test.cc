#include "truss/recovery/reserving_files.h"

#include <doctest/doctest.h>

#include <cerrno>

#include "truss/common/testing/sim_file_system.h"

using namespace truss;
using namespace truss::recovery;

namespace {

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kVolumeBytes = 16 * kMiB;

/// One simulated volume. All its files, including the reserve, are in the root directory.
class SimVolume final : public Volumes {
 public:
  VolumeId volume_of(const std::string&) override { return 1; }
  Result<VolumeSpace> space(const std::string&) override {
    std::uint64_t used = 0;
    TRUSS_ASSIGN(const auto names, disk.list("/"));
    for (const std::string& name : names) used += disk.stat("/" + name)->size;
    return VolumeSpace{kVolumeBytes, kVolumeBytes - used};
  }
  Result<std::unique_ptr<ReserveFile>> create_reserve_file(const std::string&) override {
    TRUSS_ASSIGN(auto file, disk.open("/reserve", {.write = true, .create = true}));
    return std::make_unique<Reserve>(std::move(file));
  }

  /// Takes all free space, as another program would.
  void fill() {
    REQUIRE(
        (*disk.open("/filler", {.write = true, .create = true}))->allocate(space("/")->free_bytes));
  }

  truss::testing::SimFileSystem disk{{.capacity_bytes = kVolumeBytes}};

 private:
  struct Reserve final : ReserveFile {
    explicit Reserve(std::unique_ptr<File> opened) : file(std::move(opened)) {}
    Result<> allocate(std::uint64_t offset, std::uint64_t bytes) override {
      return file->allocate(offset + bytes);
    }
    Result<> truncate(std::uint64_t bytes) override { return file->truncate(bytes); }
    Result<std::uint64_t> allocated_bytes() override { return file->size(); }
    std::unique_ptr<File> file;
  };
};

struct ReservedVolume {
  ReservedVolume() { files.hold("/", 4 * kMiB); }
  std::unique_ptr<File> create(const std::string& path) {
    return files.open(path, {.write = true, .create = true}).value();
  }
  server::DiskUsage usage() { return files.usage("/").value(); }

  SimVolume volume;
  ReservingFiles files{volume.disk, volume};
};

}  // namespace

TEST_CASE_FIXTURE(ReservedVolume, "writes on a full disk use the reserve until it is empty") {
  CHECK(usage().held_bytes == 4 * kMiB);
  volume.fill();
  const auto file = create("/db");
  const std::string chunk(kMiB, 'x');
  for (std::uint64_t i = 0; i < 4; ++i) CHECK(file->pwrite(chunk, i * kMiB));
  CHECK(usage().held_bytes == 0);
  const auto rejected = file->pwrite(chunk, 4 * kMiB);
  REQUIRE_FALSE(rejected);
  CHECK(rejected.error().sys_errno == ENOSPC);
}

TEST_CASE_FIXTURE(ReservedVolume, "a sync that finds the disk full is not retried") {
  const auto file = create("/db");
  int syncs = 0;
  volume.disk.inject(
      [&](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
        if (!is_sync(op.kind)) return std::nullopt;
        ++syncs;
        return truss::testing::SimFault::error(ENOSPC);
      });
  CHECK_FALSE(file->sync_data());
  CHECK(syncs == 1);
  CHECK(usage().held_bytes == 4 * kMiB);
}

TEST_CASE_FIXTURE(ReservedVolume, "a WAL segment that does not fit is reported until it fits") {
  volume.fill();
  const auto segment = create("/0.tmp");
  CHECK_FALSE(segment->allocate(4 * kMiB));
  CHECK(usage().missing_segment_bytes == 4 * kMiB);
  CHECK(usage().held_bytes == 4 * kMiB);
  REQUIRE(volume.disk.remove("/filler"));
  CHECK(segment->allocate(4 * kMiB));
  CHECK(usage().missing_segment_bytes == 0);
}

TEST_CASE_FIXTURE(ReservedVolume, "the reserve never fills the disk itself, and can shrink") {
  files.hold("/", kVolumeBytes);
  CHECK(usage().free_bytes == kVolumeBytes / 8);
  files.hold("/", kMiB);
  CHECK(usage().held_bytes == kMiB);
}
