#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include "truss/common/file_system.h"

namespace truss::member {

/// An operator may run a member once as root, for example to repair it. This wrapper then gives new
/// files the owner of the existing data, so that the usual user can still open them. Thread: any.
class KeptOwner final : public FileSystem {
 public:
  /// `files` is borrowed, and must use the kernel's paths. `like` need not exist.
  KeptOwner(FileSystem& files, const std::string& like)
      : files_(files),
        active_(::geteuid() == 0 && ::stat(like.c_str(), &like_) == 0 && like_.st_uid != 0) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    auto file = files_.open(path, options);
    if (file && options.create) give_away(path);
    return file;
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override {
    return files_.make_dir(path, mode).map([&] { give_away(path); });
  }
  Result<FileInfo> stat(const std::string& path) override { return files_.stat(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return files_.list(path);
  }
  Result<> rename(const std::string& from, const std::string& to) override {
    return files_.rename(from, to);
  }
  Result<> remove(const std::string& path) override { return files_.remove(path); }
  Result<> sync_dir(const std::string& path) override { return files_.sync_dir(path); }

 private:
  /// A member that may not change owners, as in a restricted container, must still run.
  void give_away(const std::string& path) const {
    if (active_) (void)!::lchown(path.c_str(), like_.st_uid, like_.st_gid);
  }

  FileSystem& files_;
  struct stat like_ {};
  const bool active_;
};

}  // namespace truss::member
