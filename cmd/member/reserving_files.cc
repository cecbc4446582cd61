#include "reserving_files.h"

#include <sys/stat.h>

#include <cerrno>
#include <utility>

namespace truss::member {
namespace {

/// 0 if there is no such directory.
dev_t disk_of(const std::string& dir) {
  struct stat info {};
  return ::stat(dir.c_str(), &info) == 0 ? info.st_dev : 0;
}

bool is_want_of_space(const Error& error) {
  return error.sys_errno == ENOSPC || error.sys_errno == EDQUOT;
}

/// Among the files that are allocated in advance; the others are received databases.
bool is_segment(std::string_view path) { return path.ends_with(".wal") || path.ends_with(".tmp"); }

}  // namespace

/// A long write may need only a part of its length, so the reserve is released in parts.
template <class Call>
auto ReservingFiles::drawing(dev_t disk, std::uint64_t bytes, Call call) {
  if (auto first = call(); first || !is_want_of_space(first.error())) return first;
  const std::lock_guard alone(taking_);
  for (;;) {
    auto outcome = call();
    if (outcome || !is_want_of_space(outcome.error())) return outcome;
    if (!ballast_on(disk).release(bytes / 4)) return outcome;
  }
}

class ReservingFiles::DrawingFile final : public File {
 public:
  DrawingFile(ReservingFiles& owner, dev_t disk, std::string path, std::unique_ptr<File> file)
      : owner_(owner), disk_(disk), path_(std::move(path)), file_(std::move(file)) {}

  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return owner_.drawing(disk_, bytes.size(), [&] { return file_->pwrite(bytes, offset); });
  }
  Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t offset) override {
    std::uint64_t bytes = 0;
    for (const ByteView piece : pieces) bytes += piece.size();
    return owner_.drawing(disk_, bytes, [&] { return file_->pwritev(pieces, offset); });
  }
  Result<> truncate(std::uint64_t bytes) override {
    return owner_.drawing(disk_, 0, [&] { return file_->truncate(bytes); });
  }
  /// A new log segment is owed for as long as none can be had.
  Result<> allocate(std::uint64_t bytes) override {
    TRUSS_ASSIGN(const std::uint64_t present, file_->size());
    const std::lock_guard alone(owner_.taking_);
    if (present != 0 || !is_segment(path_)) {
      return owner_.drawing(disk_, bytes, [&] { return file_->allocate(bytes); });
    }
    Ballast& ballast = owner_.ballast_on(disk_);
    Result<> made = allocate_segment(ballast, bytes);
    ballast.owe(made || !is_want_of_space(made.error()) ? 0 : bytes);
    return made;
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
  /// An attempt that fails keeps all that was free, and the reserve too. So a segment that can't
  /// fit is not tried, and one that another program got ahead of is given back.
  Result<> allocate_segment(Ballast& ballast, std::uint64_t bytes) {
    if (!ballast.affords_segment(parent_path(path_), bytes)) {
      return fail_errno("allocate " + path_, ENOSPC);
    }
    Result<> made = owner_.drawing(disk_, bytes, [&] { return file_->allocate(bytes); });
    if (!made) static_cast<void>(file_->truncate(0));
    return made;
  }

  ReservingFiles& owner_;
  const dev_t disk_;
  const std::string path_;
  const std::unique_ptr<File> file_;
};

Result<std::unique_ptr<File>> ReservingFiles::open(const std::string& path, OpenOptions options) {
  if (!options.write) return files_.open(path, options);
  const dev_t disk = disk_of(parent_path(path));
  TRUSS_ASSIGN(auto file, drawing(disk, 0, [&] { return files_.open(path, options); }));
  return std::make_unique<DrawingFile>(*this, disk, path, std::move(file));
}

Result<> ReservingFiles::make_dir(const std::string& path, std::uint32_t mode) {
  return drawing(disk_of(parent_path(path)), 0, [&] { return files_.make_dir(path, mode); });
}

Result<> ReservingFiles::rename(const std::string& from, const std::string& to) {
  return drawing(disk_of(parent_path(to)), 0, [&] { return files_.rename(from, to); });
}

Result<server::DiskRoom> ReservingFiles::room(const std::string& dir) {
  return ballast_on(disk_of(dir)).room(dir);
}

void ReservingFiles::hold(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard alone(taking_);
  ballast_on(disk_of(dir)).hold(dir, bytes);
}

Ballast& ReservingFiles::ballast_on(dev_t disk) {
  const std::lock_guard lock(mutex_);
  return by_disk_[disk];
}

}  // namespace truss::member
