#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <map>
#include <sstream>

#include "../../../../cmd/boltctl/commands.h"
#include "../../../../cmd/snapctl/commands.h"
#include "../../../../cmd/walctl/commands.h"
#include "sim_names.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/snap/image.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/contents.h"
#include "truss/test_support/temp_dir.h"

/// Runs boltctl, snapctl and walctl in this process, on stored files that etcd and Truss wrote.
namespace truss::agreement_test {

using Files = std::map<std::string, std::string>;  ///< The keys are absolute paths.

inline constexpr const char* kDatabase = "/data/member/snap/db";
inline constexpr const char* kSnapshot = "/backup.db";

struct Output {
  int code = 0;
  std::string out;
  std::string err;

  bool says(ByteView text) const { return (out + err).find(text) != std::string::npos; }
};

/// A simulated disk with the three tools.
class Tools {
 public:
  explicit Tools(const Files& files) {
    REQUIRE(make_dirs(disk, "/var/tmp"));  // The readers replay a WAL there.
    for (const auto& [path, bytes] : files) {
      REQUIRE(make_dirs(disk, parent_path(path)));
      REQUIRE(disk.open(path, {.write = true, .create = true}).value()->pwrite(bytes, 0));
    }
  }

  /// The words of `line` are separated by spaces, and the first one names the tool.
  Output run(const std::string& line) {
    std::istringstream stream(line);
    std::string program;
    std::vector<std::string> words;
    stream >> program;
    for (std::string word; stream >> word;) words.push_back(word);
    std::ostringstream out, err;
    tool::Console console{out, err};
    int code = 0;
    if (program == "boltctl") {
      code = tool::run_tool(boltctl::Commands({disk, clock_}).root(), words, console);
    } else if (program == "snapctl") {
      code = tool::run_tool(snapctl::Commands({disk, clock_, 1, {}}).root(), words, console);
    } else {
      const walctl::Commands commands({disk, names_, clock_, process_, {}});
      code = tool::run_tool(commands.root(), words, console);
    }
    return {code, out.str(), err.str()};
  }

  testing::SimFileSystem disk;

 private:
  walctl_test::SimNames names_{disk};
  SystemClock clock_;
  SystemProcess process_;
};

/// Returns the files below `directory` as those of /data, without most of their preallocated zeros.
inline Files as_data_directory(const std::string& directory) {
  constexpr std::uint64_t kUsedBytes = 256 << 10;
  PosixFileSystem disk;
  Files files;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    if (!entry.is_regular_file()) continue;
    std::string bytes(std::min<std::uint64_t>(entry.file_size(), kUsedBytes), '\0');
    REQUIRE(disk.open(entry.path().string(), {}).value()->pread(bytes, 0));
    files["/data" + entry.path().string().substr(directory.size())] = std::move(bytes);
  }
  return files;
}

/// The stored files. Truss's have page checksums, and etcd's have none.
struct Stored {
  Files etcd_member, etcd_snapshot, truss_member, truss_snapshot;
};

inline const Stored& stored() {
  static const Stored files = [] {
    const test_support::TempDir dir;
    const std::string etcd = test_support::artefact_dir();
    const std::string unpack =
        "tar -xJf '" + etcd + "/../releases/inputs.tar.xz' -C '" + dir.path() + "' good good.db";
    REQUIRE(std::system(unpack.c_str()) == 0);
    return Stored{as_data_directory(test_support::unpacked("single.tar.xz") + "/s1.etcd"),
                  {{kSnapshot, test_support::contents(etcd + "/snapshot.db")}},
                  as_data_directory(dir / "good"),
                  {{kSnapshot, test_support::contents(dir / "good.db")}}};
  }();
  return files;
}

/// Returns the snapshot that etcd would send for a database with these bytes.
inline std::string with_hash(const std::string& image) {
  snap::ImageHasher hasher;
  hasher.update(image);
  const snap::ImageHash hash = hasher.finish();
  return image + std::string(hash.data(), hash.size());
}

inline std::string without_hash(const std::string& snapshot) {
  return snapshot.substr(0, snapshot.size() - snap::kImageHashBytes);
}

}  // namespace truss::agreement_test
