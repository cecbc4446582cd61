#include "gradual_removal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <utility>

namespace truss::member {

/// An open file; whatever is left of it goes with this.
class GradualRemoval::Remains {
 public:
  explicit Remains(const std::string& path)
      : fd_(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)) {}
  ~Remains() {
    if (fd_ >= 0) ::close(fd_);
  }
  Remains(const Remains&) = delete;
  Remains& operator=(const Remains&) = delete;

  /// False if there is no further step to take.
  bool step() {
    constexpr auto kStep = static_cast<off_t>(kStepBytes);
    struct stat info {};
    if (::fstat(fd_, &info) != 0 || info.st_nlink > 0 || info.st_size <= kStep) return false;
    if (!is_open_elsewhere()) return ::ftruncate(fd_, info.st_size - kStep) == 0;
    return ++waits_ < kMostWaits;
  }

 private:
  /// Who has removed it may keep it open for the sync of its folder.
  static constexpr int kMostWaits = 100;

  /// The kernel grants a write lease only on a file that nobody else has open or mapped.
  bool is_open_elsewhere() const {
    // Whoever opens it during the lease has a signal sent to us: one that is ignored.
    if (::fcntl(fd_, F_SETSIG, SIGURG) != 0 || ::fcntl(fd_, F_SETLEASE, F_WRLCK) != 0) return true;
    (void)::fcntl(fd_, F_SETLEASE, F_UNLCK);
    return false;
  }

  const int fd_;
  int waits_ = 0;
};

GradualRemoval::GradualRemoval(FileSystem& files, Runtime& runtime)
    : files_(files), clock_(runtime.clock()), executor_(runtime.make_executor("removal")) {}

Result<> GradualRemoval::remove(const std::string& path) {
  const Result<FileInfo> info = files_.stat(path);
  if (!info || info->size <= kStepBytes) return files_.remove(path);
  auto remains = std::make_unique<Remains>(path);
  TRUSS_TRY(files_.remove(path));
  step_soon(std::move(remains));
  return {};
}

void GradualRemoval::step_soon(std::unique_ptr<Remains> remains) {
  executor_->post_at(clock_.now() + kPause, [this, left = std::move(remains)]() mutable {
    if (left->step()) step_soon(std::move(left));
  });
}

}  // namespace truss::member
