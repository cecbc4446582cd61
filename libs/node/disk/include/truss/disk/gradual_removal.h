#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/common/executor.h"
#include "truss/common/forwarding_files.h"

namespace truss::disk {

/// The kernel's file system, except that removing a large file does not delay the WAL. Every sync
/// on a file system waits while blocks are freed, which takes about 35 ms for a WAL segment with
/// the `discard` mount option. Therefore remove() unlinks the file immediately and frees its blocks
/// in small steps. It never truncates a file that is still open or has another name.
///
/// Thread: any.
class GradualRemoval final : public ForwardingFileSystem {
 public:
  static constexpr std::uint64_t kStepBytes = 2 << 20;
  static constexpr Duration kPause = std::chrono::milliseconds(4);

  GradualRemoval(PosixFileSystem& files, Runtime& runtime);

  Result<> remove(const std::string& path) override;

 private:
  class UnlinkedFile;
  void schedule_step(std::unique_ptr<UnlinkedFile> file);

  Clock& clock_;
  const std::unique_ptr<Executor> executor_;
};

}  // namespace truss::disk
