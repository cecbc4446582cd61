#pragma once

#include "truss/common/file_system.h"

/// Base classes for wrappers, which override only the calls that they change.
namespace truss {

class ForwardingFile : public File {
 public:
  explicit ForwardingFile(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    return file_->pread(dst, offset);
  }
  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return file_->pwrite(bytes, offset);
  }
  Result<> pwritev(std::span<const ByteView> chunks, std::uint64_t offset) override {
    return file_->pwritev(chunks, offset);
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
  Result<> truncate(std::uint64_t bytes) override { return file_->truncate(bytes); }
  Result<> allocate(std::uint64_t bytes) override { return file_->allocate(bytes); }
  Result<> try_lock(LockKind kind, bool exclusive) override {
    return file_->try_lock(kind, exclusive);
  }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
    return file_->map(length, options);
  }

 protected:
  const std::unique_ptr<File> file_;
};

class ForwardingFileSystem : public FileSystem {
 public:
  /// `files` must outlive this object.
  explicit ForwardingFileSystem(FileSystem& files) : files_(files) {}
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
  Result<> remove(const std::string& path) override { return files_.remove(path); }
  Result<> sync_dir(const std::string& path) override { return files_.sync_dir(path); }

 protected:
  FileSystem& files_;
};

}  // namespace truss
