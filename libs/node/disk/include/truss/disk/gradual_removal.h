#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/common/executor.h"
#include "truss/common/file_system.h"

namespace truss::disk {

/// The kernel's file system, except that removing a large file does not delay the WAL. Every sync
/// on a file system waits while blocks are freed, which takes about 35 ms for a WAL segment with
/// the `discard` mount option. Therefore remove() unlinks the file immediately and frees its blocks
/// in small steps. It never truncates a file that is still open or has another name.
///
/// Thread: any.
class GradualRemoval final : public FileSystem {
 public:
  static constexpr std::uint64_t kStepBytes = 2 << 20;
  static constexpr Duration kPause = std::chrono::milliseconds(4);

  GradualRemoval(PosixFileSystem& files, Runtime& runtime);

  Result<> remove(const std::string& path) override;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    return files_.open(path, options);
  }
  Result<FileInfo> stat(const std::string& path) override { return files_.stat(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return files_.list(path);
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override {
    return files_.make_dir(path, mode);
  }
  Result<> rename(const std::string& from, const std::string& to) override {
    return files_.rename(from, to);
  }
  Result<> sync_dir(const std::string& path) override { return files_.sync_dir(path); }

 private:
  class UnlinkedFile;
  void schedule_step(std::unique_ptr<UnlinkedFile> file);

  PosixFileSystem& files_;
  Clock& clock_;
  const std::unique_ptr<Executor> executor_;
};

}  // namespace truss::disk
