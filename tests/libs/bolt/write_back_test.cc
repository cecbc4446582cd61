#include <algorithm>

#include "support.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

using namespace std::chrono_literals;

/// A device whose clock advances only while a writer waits for it.
struct TimedDevice final : Clock {
  MonoTime now() const override { return time; }
  WallTime wall() const override { return {}; }
  void drain() {
    time += latency + per_byte * static_cast<std::int64_t>(backlog);
    operations += (backlog + (256 << 10) - 1) / (256 << 10);
    most = std::max(most, std::exchange(backlog, 0));
    ++waits;
  }

  Duration latency = 200us;
  Duration per_byte = 1ns;
  MonoTime time;
  std::uint64_t backlog = 0;
  std::uint64_t most = 0;  ///< the most bytes that the device got at a time
  std::uint64_t waits = 0;
  std::uint64_t operations = 0;
};

class BacklogFile final : public File {
 public:
  BacklogFile(std::unique_ptr<File> file, TimedDevice& device)
      : file_(std::move(file)), device_(device) {}

  Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t offset) override {
    for (const ByteView piece : pieces) device_.backlog += piece.size();
    return file_->pwritev(pieces, offset);
  }
  Result<> await_write_back(std::uint64_t, std::uint64_t length) override {
    CHECK(length >= device_.backlog);
    device_.drain();
    return {};
  }
  Result<> sync_data() override {
    device_.drain();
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
  TimedDevice& device_;
};

struct BacklogFiles final : FileSystem {
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    TRUSS_ASSIGN(auto file, disk.open(path, options));
    return std::unique_ptr<File>(std::make_unique<BacklogFile>(std::move(file), device));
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
  TimedDevice device;
};

TEST_CASE("bolt commit: the steps of a large commit follow the latency of the device") {
  BacklogFiles files;
  TimedDevice& device = files.device;
  const auto db = open_db(files, "/db", {.clock = &device});
  int keys = 0;
  const auto commit_6_mb = [&](Duration latency, Duration per_byte) {
    device.latency = latency;
    device.per_byte = per_byte;
    for (int i = 0; i < 2; ++i) fill(*db, "small", 0, 1, "v");
    device.most = device.waits = device.operations = 0;
    fill(*db, "b" + std::to_string(++keys), 0, 60, std::string(100'000, 'v'));
  };
  for (int occurrence = 0; occurrence < 2; ++occurrence) {
    commit_6_mb(200us, 1ns);
    CHECK(device.most > 256 << 10);
    CHECK(device.most < 1 << 20);
    commit_6_mb(150ms, 0ns);
    CHECK(device.waits == 2);
    const std::uint64_t without_steps = device.operations;
    commit_6_mb(2ms, 40ns);
    CHECK(device.waits > 8);
    CHECK(device.operations <= without_steps + 1);
  }
  check_sound(*db);
}

}  // namespace
}  // namespace truss::bolt::testing
