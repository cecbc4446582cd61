#include "preallocator.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "segment_files.h"
#include "truss/common/own_files.h"
#include "truss/common/space_claims.h"

namespace truss::wal {
namespace {

/// Whether the files' blocks are a disk reserve, which a restart must not give away.
bool keeps_blocks(FileSystem& fs) { return dynamic_cast<SpaceClaims*>(&fs) != nullptr; }

/// Overwrites a leftover file's first records with zeros. A file gets entries only after it has
/// been renamed, so there are no others. Returns false if the file cannot be reused in this way.
Result<bool> clear_in_place(File& file, std::uint64_t bytes) {
  constexpr std::uint64_t kCheckedBytes = 4 * kDirectAlign;
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  if (size != bytes) return false;
  std::string head(std::min(size, kCheckedBytes), '\0');
  TRUSS_TRY(file.pread(head, 0));
  const std::size_t used = head.find_last_not_of('\0') + 1;
  if (used > kDirectAlign) return false;
  TRUSS_TRY(write_zeros(file, 0, used));
  return true;
}

/// Opens and locks an empty file. A predecessor that died while it cut may have left records in it.
Result<std::unique_ptr<File>> open_empty(FileSystem& fs, const std::string& path,
                                         std::uint64_t bytes) {
  auto leftover = fs.open(path, {.write = true});
  if (leftover) {
    TRUSS_TRY((*leftover)->try_lock(LockKind::kOfd, true));
    TRUSS_ASSIGN(const bool reused,
                 keeps_blocks(fs) ? clear_in_place(**leftover, bytes) : Result<bool>(false));
    if (reused) return leftover;
    leftover->reset();
  } else if (leftover.error().code != Code::kNotFound) {
    return leftover;
  }
  TRUSS_ASSIGN(auto file, create_anew(fs, path));
  TRUSS_TRY(file->try_lock(LockKind::kOfd, true));
  return file;
}

/// Creates, locks and preallocates a file.
Result<Preallocator::Ready> make_file(FileSystem& fs, const std::string& path,
                                      std::uint64_t bytes) {
  TRUSS_ASSIGN(auto file, open_empty(fs, path, bytes));
  TRUSS_TRY(file->allocate(bytes));
  return Preallocator::Ready{path, std::move(file)};
}

}  // namespace

/// What both threads touch.
struct Preallocator::Shared {
  std::mutex mutex;
  std::string busy;        ///< path a queued or running task makes, empty if none
  bool abandoned = false;  ///< nobody will take the file
  bool discard = false;    ///< ... and it is to be removed
  std::optional<Ready> ready;
};

Preallocator::Preallocator(FileSystem& fs, std::string dir, std::uint64_t bytes, Executor* executor)
    : fs_(fs),
      dir_(std::move(dir)),
      bytes_(bytes),
      executor_(executor),
      shared_(std::make_shared<Shared>()) {
  // Begin with the file that a predecessor left.
  if (keeps_blocks(fs_) && fs_.stat(join_path(dir_, "1.tmp")).value_or(FileInfo()).size == bytes_)
    count_ = 1;
}

Preallocator::~Preallocator() {
  const std::lock_guard lock(shared_->mutex);
  shared_->abandoned = true;
}

std::string Preallocator::next_path() {
  return join_path(dir_, std::to_string(count_++ % 2) + ".tmp");
}

/// For take(): never the file that the task is making, however often take() overtakes it.
std::string Preallocator::free_path() {
  const std::lock_guard lock(shared_->mutex);
  std::string path = next_path();
  return path == shared_->busy ? next_path() : path;
}

void Preallocator::prepare() {
  if (executor_ == nullptr) return;
  std::string path;
  {
    const std::lock_guard lock(shared_->mutex);
    if (!shared_->busy.empty() || shared_->ready) return;
    path = shared_->busy = next_path();
  }
  executor_->post([&fs = fs_, path = std::move(path), bytes = bytes_, shared = shared_] {
    {
      const std::lock_guard lock(shared->mutex);
      if (shared->abandoned) return;
    }
    auto made = make_file(fs, path, bytes);
    const std::lock_guard lock(shared->mutex);
    shared->busy.clear();
    if (!made) return;  // take() tries again itself, and reports
    if (shared->discard) {
      static_cast<void>(fs.remove(path));
    } else if (!shared->abandoned) {
      shared->ready = *std::move(made);
    }
  });
}

Result<Preallocator::Ready> Preallocator::take() {
  {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->ready) return std::move(*std::exchange(shared_->ready, std::nullopt));
  }
  return make_file(fs_, free_path(), bytes_);
}

void Preallocator::discard() {
  const std::lock_guard lock(shared_->mutex);
  shared_->abandoned = shared_->discard = true;
  shared_->ready.reset();
  for (int i = 0; i < 2; ++i) static_cast<void>(fs_.remove(next_path()));
}

}  // namespace truss::wal
