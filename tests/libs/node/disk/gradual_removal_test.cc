#include "truss/disk/gradual_removal.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "truss/common/testing/sim_runtime.h"
#include "truss/test_support/temp_dir.h"

namespace {

using truss::disk::GradualRemoval;

/// A file that takes five steps to free. `handle` observes it without counting as an open file.
struct LargeFile {
  static constexpr std::uint64_t kBytes = 5 * GradualRemoval::kStepBytes;

  LargeFile() {
    std::ofstream(path).put('x');
    std::filesystem::resize_file(path, kBytes);
    handle = ::open(path.c_str(), O_PATH | O_CLOEXEC);
  }
  ~LargeFile() { ::close(handle); }
  LargeFile(const LargeFile&) = delete;
  LargeFile& operator=(const LargeFile&) = delete;

  std::uint64_t size() const {
    struct stat info {};
    REQUIRE(::fstat(handle, &info) == 0);
    return static_cast<std::uint64_t>(info.st_size);
  }

  truss::test_support::TempDir dir;
  const std::string path = dir.path() + "/0.wal";
  int handle = -1;
  truss::PosixFileSystem files;
  truss::testing::SimRuntime world{1};
  GradualRemoval removal{files, world};
};

}  // namespace

TEST_CASE("a large file is unlinked immediately, and freed in steps after it is closed") {
  LargeFile file;
  std::ifstream reader(file.path);
  REQUIRE(file.removal.remove(file.path));
  CHECK_FALSE(std::filesystem::exists(file.path));
  file.world.run_for(3 * GradualRemoval::kPause);
  CHECK(file.size() == LargeFile::kBytes);
  reader.close();
  for (std::uint64_t steps = 4; steps > 0; --steps) {
    file.world.run_for(GradualRemoval::kPause);
    CHECK(file.size() == steps * GradualRemoval::kStepBytes);
  }
  CHECK_FALSE(file.removal.remove(file.path));
}

TEST_CASE("a removed file that others can read is not truncated") {
  LargeFile file;
  std::ifstream reader;
  std::string removed = file.path;
  SUBCASE("open") { reader.open(file.path); }
  SUBCASE("by another name") { std::filesystem::create_hard_link(file.path, file.path + ".kept"); }
  SUBCASE("a link to it was removed") {
    std::filesystem::create_symlink(file.path, removed += "~");
  }
  REQUIRE(file.removal.remove(removed));
  file.world.run_for(std::chrono::minutes(1));
  CHECK(file.size() == LargeFile::kBytes);
}
