#include "truss/disk/gradual_removal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <utility>

namespace truss::disk {

/// Keeps a removed file open. The destructor frees the blocks that are left.
class GradualRemoval::UnlinkedFile {
 public:
  explicit UnlinkedFile(const std::string& path)
      : fd_(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)) {}
  ~UnlinkedFile() {
    if (fd_ >= 0) ::close(fd_);
  }
  UnlinkedFile(const UnlinkedFile&) = delete;
  UnlinkedFile& operator=(const UnlinkedFile&) = delete;

  /// Frees some blocks if that is safe. Returns false if no further step is needed.
  bool step() {
    constexpr auto kStep = static_cast<off_t>(kStepBytes);
    struct stat info {};
    if (::fstat(fd_, &info) != 0 || info.st_nlink > 0 || info.st_size <= kStep) return false;
    if (!is_open_elsewhere()) return ::ftruncate(fd_, info.st_size - kStep) == 0;
    return ++waits_ < kMaxWaits;
  }

 private:
  /// The caller of remove() may keep the file open briefly, while it syncs the directory.
  static constexpr int kMaxWaits = 100;

  /// The kernel grants a write lease only on a file that is not open or mapped elsewhere.
  bool is_open_elsewhere() const {
    // Opening the file during the lease sends this process a signal. SIGURG is ignored by default.
    if (::fcntl(fd_, F_SETSIG, SIGURG) != 0 || ::fcntl(fd_, F_SETLEASE, F_WRLCK) != 0) return true;
    (void)::fcntl(fd_, F_SETLEASE, F_UNLCK);
    return false;
  }

  const int fd_;
  int waits_ = 0;
};

GradualRemoval::GradualRemoval(PosixFileSystem& files, Runtime& runtime)
    : ForwardingFileSystem(files),
      clock_(runtime.clock()),
      executor_(runtime.make_executor("removal")) {}

Result<> GradualRemoval::remove(const std::string& path) {
  const Result<FileInfo> info = files_.stat(path);
  if (!info || info->size <= kStepBytes) return files_.remove(path);
  auto file = std::make_unique<UnlinkedFile>(path);
  TRUSS_TRY(files_.remove(path));
  schedule_step(std::move(file));
  return {};
}

void GradualRemoval::schedule_step(std::unique_ptr<UnlinkedFile> file) {
  executor_->post_at(clock_.now() + kPause, [this, unlinked = std::move(file)]() mutable {
    if (unlinked->step()) schedule_step(std::move(unlinked));
  });
}

}  // namespace truss::disk
