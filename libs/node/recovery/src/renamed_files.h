#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "truss/common/file_system.h"

namespace truss::recovery {

/// Shows some files of one directory under other names, without renaming them. The view is for
/// reading, and refuses to change a directory. Thread: any, after the last call of show_as().
class RenamedFiles final : public FileSystem {
 public:
  RenamedFiles(FileSystem& files, std::string dir) : files_(files), dir_(std::move(dir)) {}

  void show_as(const std::string& name, const std::string& shown) { shown_[name] = shown; }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    return files_.open(real_path(path), options);
  }
  Result<FileInfo> stat(const std::string& path) override { return files_.stat(real_path(path)); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    TRUSS_ASSIGN(auto names, files_.list(path));
    if (path != dir_) return names;
    for (const auto& [name, shown] : shown_) std::ranges::replace(names, name, shown);
    std::ranges::sort(names);
    return names;
  }
  Result<> make_dir(const std::string& path, std::uint32_t) override { return refuse(path); }
  Result<> rename(const std::string& from, const std::string&) override { return refuse(from); }
  Result<> remove(const std::string& path) override { return refuse(path); }
  Result<> sync_dir(const std::string& path) override { return refuse(path); }

 private:
  static Unexpected refuse(const std::string& path) {
    return fail(Code::kPermissionDenied, path + ": this view of the files is read-only");
  }
  std::string real_path(const std::string& path) const {
    for (const auto& [name, shown] : shown_) {
      if (path == join_path(dir_, shown)) return join_path(dir_, name);
    }
    return path;
  }

  FileSystem& files_;
  const std::string dir_;
  std::map<std::string, std::string> shown_;
};

}  // namespace truss::recovery
