#pragma once

#include <cerrno>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"

namespace truss::tool_test {

/// Simulates an NFS export without locks. Another machine may act between any two steps of a
/// command: before each file operation, and whenever a progress bar reads this clock.
class SharedExport final : public FileSystem, public Clock {
 public:
  explicit SharedExport(FileSystem& fs) : fs_(fs) {}

  std::function<void()> meanwhile = [] {};
  std::string closed;  ///< a directory or file to which access is denied

  MonoTime now() const override {
    meanwhile();
    return {};
  }
  WallTime wall() const override { return {}; }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    TRUSS_TRY(admit(path + "/"));
    TRUSS_ASSIGN(auto file, fs_.open(path, options));
    return std::make_unique<Shared>(std::move(file), *this);
  }
  Result<FileInfo> stat(const std::string& path) override {
    TRUSS_TRY(admit(path));
    return fs_.stat(path);
  }
  Result<std::vector<std::string>> list(const std::string& path) override {
    TRUSS_TRY(admit(path + "/"));
    return fs_.list(path);
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override {
    return fs_.make_dir(path, mode);
  }
  Result<> rename(const std::string& from, const std::string& to) override {
    return fs_.rename(from, to);
  }
  Result<> remove(const std::string& path) override { return fs_.remove(path); }
  Result<> sync_dir(const std::string& path) override { return fs_.sync_dir(path); }

 private:
  class Shared final : public File {
   public:
    Shared(std::unique_ptr<File> file, SharedExport& on) : file_(std::move(file)), on_(on) {}
    Result<std::size_t> pread(std::span<char> dst, std::uint64_t at) override {
      return late().pread(dst, at);
    }
    Result<> pwrite(ByteView bytes, std::uint64_t at) override { return late().pwrite(bytes, at); }
    Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t at) override {
      return late().pwritev(pieces, at);
    }
    Result<> sync_data() override { return {}; }
    Result<> sync() override { return {}; }
    Result<std::uint64_t> size() override { return late().size(); }
    Result<> truncate(std::uint64_t bytes) override { return late().truncate(bytes); }
    Result<> allocate(std::uint64_t bytes) override { return late().allocate(bytes); }
    Result<> try_lock(LockKind, bool) override { return fail_errno("flock", ENOLCK); }
    Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
      return late().map(length, options);
    }

   private:
    File& late() {
      on_.meanwhile();
      return *file_;
    }
    std::unique_ptr<File> file_;
    SharedExport& on_;
  };

  Result<> admit(const std::string& path) const {
    if (closed.empty() || !path.starts_with(closed + "/")) return {};
    return fail_errno("open " + path, EACCES);
  }

  FileSystem& fs_;
};

}  // namespace truss::tool_test
