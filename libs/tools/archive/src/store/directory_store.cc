#include <sys/stat.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "truss/archive/store.h"
#include "truss/common/host_paths.h"

namespace truss::archive {
namespace {

std::string unfinished_path(const std::string& path) {
  return path + std::string(kUnfinishedSuffix);
}

/// Describes a directory entry without following a link. A simulated disk has no links.
std::optional<struct stat> entry_status(FileSystem& fs, const std::string& path) {
  struct stat info {};
  if (!uses_host_paths(fs) || ::lstat(path.c_str(), &info) != 0) return std::nullopt;
  return info;
}

/// Returns whether `path` exists with another type than `type`, which is S_IFREG or S_IFDIR.
/// The store never creates links, so such an entry belongs to the operator.
bool is_foreign_entry(FileSystem& fs, const std::string& path, mode_t type) {
  const auto info = entry_status(fs, path);
  return info && (info->st_mode & S_IFMT) != type;
}

/// Writes NAME.part and renames it. The lock on that file keeps other writers away from NAME.
class FileUpload final : public Upload {
 public:
  FileUpload(FileSystem& fs, std::string path, std::unique_ptr<File> file)
      : fs_(fs), path_(std::move(path)), file_(std::move(file)) {}
  FileUpload(const FileUpload&) = delete;
  FileUpload& operator=(const FileUpload&) = delete;
  ~FileUpload() override {
    if (!named_) (void)fs_.remove(unfinished_path(path_));
  }

  Result<> begin() {
    if (!exists(fs_, path_) && !entry_status(fs_, path_)) return file_->truncate(0);
    TRUSS_TRY(
        fs_.sync_dir(parent_path(path_)));  // The process that renamed it may not have synced.
    return fail(Code::kAlreadyExists, path_ + " already exists");
  }
  Result<> append(ByteView bytes) override {
    TRUSS_TRY(file_->pwrite(bytes, size_));
    const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
    return file_->begin_write_back(offset, bytes.size());  // A member's WAL may share the disk.
  }
  Result<> commit() override {
    TRUSS_TRY(file_->sync());
    TRUSS_TRY(fs_.rename(unfinished_path(path_), path_));
    named_ = true;
    return fs_.sync_dir(parent_path(path_));
  }

 private:
  FileSystem& fs_;
  const std::string path_;
  const std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
  bool named_ = false;  ///< commit() has renamed the file to its final name.
};

class DirectoryStore final : public Store {
 public:
  DirectoryStore(FileSystem& fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  const std::string& address() const override { return path_; }
  bool remote() const override { return false; }

  Result<> list(const std::string& directory, const NameSink& sink) override {
    const auto names = fs_.list(directory.empty() ? path_ : join_path(path_, directory));
    if (!names && names.error().code == Code::kNotFound) return {};
    if (!names) return Unexpected(names.error());
    for (const std::string& name : *names) sink(name);
    return {};
  }

  Result<std::string> read(const std::string& name, std::uint64_t offset,
                           std::uint64_t size) override {
    TRUSS_ASSIGN(const auto file, fs_.open(join_path(path_, name), {}));
    TRUSS_ASSIGN(const std::uint64_t all, file->size());
    std::string bytes(std::min(size, all - std::min(all, offset)), '\0');
    TRUSS_ASSIGN(const std::size_t got, file->pread(bytes, offset));
    bytes.resize(got);
    return bytes;
  }

  Result<std::unique_ptr<Upload>> create(const std::string& name) override {
    const std::string path = join_path(path_, name);
    TRUSS_TRY(make_durably(parent_path(path)));
    // Writing through a link would change another file.
    if (const auto left = entry_status(fs_, unfinished_path(path));
        left && (S_ISLNK(left->st_mode) || (S_ISREG(left->st_mode) && left->st_nlink > 1)))
      TRUSS_TRY(fs_.remove(unfinished_path(path)));
    TRUSS_ASSIGN(auto file, fs_.open(unfinished_path(path), {.write = true, .create = true}));
    // A file system without locks is accepted, because a single archiver needs none.
    const auto locked = file->try_lock(LockKind::kFlock, true);
    if (!locked && locked.error().code == Code::kUnavailable) return Unexpected(locked.error());
    auto upload = std::make_unique<FileUpload>(fs_, path, std::move(file));
    TRUSS_TRY(upload->begin());
    return upload;
  }

  Result<> remove(const std::string& name) override {
    const std::string path = join_path(path_, name);
    if (is_foreign_entry(fs_, path, S_IFREG)) return {};
    auto removed = fs_.remove(path);
    if (!removed && removed.error().code != Code::kNotFound) return removed;
    // This succeeds only if the directory is now empty.
    if (!is_foreign_entry(fs_, parent_path(path), S_IFDIR)) (void)fs_.remove(parent_path(path));
    return {};
  }

  /// create() is exclusive if file locks work, so that a second lock on one file fails.
  Result<bool> test_exclusive_create(const std::string& name, ByteView) override {
    const std::string path = join_path(path_, name);
    TRUSS_ASSIGN(const auto first, fs_.open(path, {.write = true}));
    TRUSS_ASSIGN(const auto second, fs_.open(path, {.write = true}));
    const auto locked = first->try_lock(LockKind::kFlock, true);
    if (!locked) return locked.error().code == Code::kUnavailable;
    return !second->try_lock(LockKind::kFlock, true).has_value();
  }

 private:
  Result<> make_durably(const std::string& directory) {
    const std::string parent = parent_path(directory);
    if (parent == directory || exists(fs_, directory)) return {};
    TRUSS_TRY(make_durably(parent));
    TRUSS_TRY(make_dirs(fs_, directory));
    return fs_.sync_dir(parent);
  }

  FileSystem& fs_;
  const std::string path_;
};

}  // namespace

std::unique_ptr<Store> directory_store(FileSystem& fs, std::string path) {
  return std::make_unique<DirectoryStore>(fs, std::move(path));
}

}  // namespace truss::archive
