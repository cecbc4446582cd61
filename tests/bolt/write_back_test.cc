#include <algorithm>

#include "support.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

/// Measures the most bytes that a file has written without passing them to the device.
class BacklogFile final : public File {
 public:
  BacklogFile(std::unique_ptr<File> file, std::uint64_t& most)
      : file_(std::move(file)), most_(most) {}

  Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t offset) override {
    for (const ByteView piece : pieces) backlog_ += piece.size();
    most_ = std::max(most_, backlog_);
    return file_->pwritev(pieces, offset);
  }
  Result<> await_write_back(std::uint64_t, std::uint64_t length) override {
    backlog_ -= std::min(backlog_, length);
    return {};
  }
  Result<> sync_data() override {
    backlog_ = 0;
    return file_->sync_data();
  }

  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    return file_->pread(dst, offset);
  }
  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return pwritev({&bytes, 1}, offset);
  }
  Result<> sync() override { return file_->sync(); }
  Result<std::uint64_t> size() override { return file_->size(); }
  Result<> truncate(std::uint64_t bytes) override { return file_->truncate(bytes); }
  Result<> allocate(std::uint64_t bytes) override { return file_->allocate(bytes); }
  Result<> try_lock(LockKind, bool) override { return {}; }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
    return file_->map(length, options);
  }

 private:
  std::unique_ptr<File> file_;
  std::uint64_t& most_;
  std::uint64_t backlog_ = 0;
};

struct BacklogFiles final : FileSystem {
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    TRUSS_ASSIGN(auto file, disk.open(path, options));
    return std::unique_ptr<File>(std::make_unique<BacklogFile>(std::move(file), most));
  }
  Result<FileInfo> stat(const std::string& path) override { return disk.stat(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return disk.list(path);
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override {
    return disk.make_dir(path, mode);
  }
  Result<> rename(const std::string& from, const std::string& to) override {
    return disk.rename(from, to);
  }
  Result<> remove(const std::string& path) override { return disk.remove(path); }
  Result<> sync_dir(const std::string& path) override { return disk.sync_dir(path); }

  truss::testing::SimFileSystem disk;
  std::uint64_t most = 0;
};

TEST_CASE("bolt commit: a large commit passes its pages to the device in small steps") {
  BacklogFiles files;
  const auto db = open_db(files, "/db");
  fill(*db, "b", 0, 4000, std::string(1000, 'v'));
  CHECK(files.most > 256 << 10);
  CHECK(files.most < 1 << 20);
  check_sound(*db);
}

}  // namespace
}  // namespace truss::bolt::testing
