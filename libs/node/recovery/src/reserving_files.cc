#include "truss/recovery/reserving_files.h"

#include <cerrno>
#include <utility>

#include "volume_reserve.h"

namespace truss::recovery {
namespace {

/// Tells WAL segments from the other preallocated files, which are received databases.
bool is_segment(std::string_view path) { return path.ends_with(".wal") || path.ends_with(".tmp"); }

}  // namespace

ReservingFiles::ReservingFiles(FileSystem& files, Volumes& volumes)
    : files_(files), volumes_(volumes) {}

ReservingFiles::~ReservingFiles() = default;

/// A long write may need new blocks for only a part of its length, so the reserve is released in
/// quarters of that length.
template <class Operation>
auto ReservingFiles::retry_with(VolumeReserve& reserve, std::uint64_t bytes, Operation operation) {
  if (auto first = operation(); first || !is_out_of_space(first.error())) return first;
  const std::lock_guard lock(allocation_mutex_);
  for (;;) {
    auto outcome = operation();
    if (outcome || !is_out_of_space(outcome.error())) return outcome;
    if (!reserve.release(bytes / 4)) return outcome;
  }
}

class ReservingFiles::ReservingFile final : public File {
 public:
  ReservingFile(ReservingFiles& owner, VolumeReserve& reserve, std::string path,
                std::unique_ptr<File> file)
      : owner_(owner), reserve_(reserve), path_(std::move(path)), file_(std::move(file)) {}

  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return owner_.retry_with(reserve_, bytes.size(), [&] { return file_->pwrite(bytes, offset); });
  }
  Result<> pwritev(std::span<const ByteView> chunks, std::uint64_t offset) override {
    std::uint64_t bytes = 0;
    for (const ByteView chunk : chunks) bytes += chunk.size();
    return owner_.retry_with(reserve_, bytes, [&] { return file_->pwritev(chunks, offset); });
  }
  Result<> truncate(std::uint64_t bytes) override {
    return owner_.retry_with(reserve_, 0, [&] { return file_->truncate(bytes); });
  }
  /// A WAL segment that cannot be allocated is reported as missing until an allocation succeeds.
  Result<> allocate(std::uint64_t bytes) override {
    TRUSS_ASSIGN(const std::uint64_t present, file_->size());
    const std::lock_guard lock(owner_.allocation_mutex_);
    if (present != 0 || !is_segment(path_)) {
      return owner_.retry_with(reserve_, bytes, [&] { return file_->allocate(bytes); });
    }
    Result<> allocated = allocate_segment(bytes);
    reserve_.set_missing_segment(allocated || !is_out_of_space(allocated.error()) ? 0 : bytes);
    return allocated;
  }

  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    return file_->pread(dst, offset);
  }
  Result<> sync_data() override { return file_->sync_data(); }
  Result<> sync() override { return file_->sync(); }
  Result<> begin_write_back(std::uint64_t offset, std::uint64_t length) override {
    return file_->begin_write_back(offset, length);
  }
  Result<> await_write_back(std::uint64_t offset, std::uint64_t length) override {
    return file_->await_write_back(offset, length);
  }
  void read_ahead(std::uint64_t offset, std::uint64_t length) override {
    file_->read_ahead(offset, length);
  }
  Result<std::uint64_t> size() override { return file_->size(); }
  Result<> try_lock(LockKind kind, bool exclusive) override {
    return file_->try_lock(kind, exclusive);
  }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
    return file_->map(length, options);
  }

 private:
  /// A failed allocation keeps all the space that it got, including the reserve. Therefore a
  /// segment that cannot fit is not attempted, and a partial one is truncated.
  Result<> allocate_segment(std::uint64_t bytes) {
    if (!reserve_.segment_fits(parent_path(path_), bytes)) {
      return fail_errno("allocate " + path_, ENOSPC);
    }
    Result<> allocated = owner_.retry_with(reserve_, bytes, [&] { return file_->allocate(bytes); });
    if (!allocated) static_cast<void>(file_->truncate(0));
    return allocated;
  }

  ReservingFiles& owner_;
  VolumeReserve& reserve_;
  const std::string path_;
  const std::unique_ptr<File> file_;
};

Result<std::unique_ptr<File>> ReservingFiles::open(const std::string& path, OpenOptions options) {
  if (!options.write) return files_.open(path, options);
  VolumeReserve& reserve = reserve_of(parent_path(path));
  TRUSS_ASSIGN(auto file, retry_with(reserve, 0, [&] { return files_.open(path, options); }));
  return std::make_unique<ReservingFile>(*this, reserve, path, std::move(file));
}

Result<> ReservingFiles::make_dir(const std::string& path, std::uint32_t mode) {
  return retry_with(reserve_of(parent_path(path)), 0, [&] { return files_.make_dir(path, mode); });
}

Result<> ReservingFiles::rename(const std::string& from, const std::string& to) {
  return retry_with(reserve_of(parent_path(to)), 0, [&] { return files_.rename(from, to); });
}

Result<server::DiskUsage> ReservingFiles::usage(const std::string& dir) {
  return reserve_of(dir).usage(dir);
}

void ReservingFiles::hold(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard lock(allocation_mutex_);
  reserve_of(dir).hold(dir, bytes);
}

VolumeReserve& ReservingFiles::reserve_of(const std::string& dir) {
  const VolumeId volume = volumes_.volume_of(dir);
  const std::lock_guard lock(mutex_);
  std::unique_ptr<VolumeReserve>& reserve = reserves_[volume];
  if (!reserve) reserve = std::make_unique<VolumeReserve>(volumes_);
  return *reserve;
}

}  // namespace truss::recovery
