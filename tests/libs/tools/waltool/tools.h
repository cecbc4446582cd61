#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <sstream>

#include "../../../../cmd/boltctl/commands.h"
#include "../../../../cmd/snapctl/commands.h"
#include "../../../../cmd/walctl/commands.h"
#include "files.h"
#include "sim_names.h"
#include "truss/common/join.h"
#include "truss/snap/image.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/contents.h"
#include "truss/test_support/temp_dir.h"

/// Runs boltctl, snapctl and walctl in this process, on stored files that etcd and Truss wrote.
namespace truss::walctl_test {

inline constexpr const char* kDatabase = "/data/member/snap/db";
inline constexpr const char* kSnapshot = "/backup.db";

struct Output {
  int code = 0;
  std::string out;
  std::string err;

  bool says(ByteView text) const { return (out + err).find(text) != std::string::npos; }
};

/// Runs a command on `files`. The words of `line` are separated by spaces, and the first one names
/// the tool.
inline Output run_on(FileSystem& files, tool::Names& names, Clock& clock, const std::string& line) {
  std::vector<std::string> words = split(line, ' ');
  const std::string program = words.front();
  words.erase(words.begin());
  std::ostringstream out, err;
  tool::Console console{out, err};
  SystemProcess process;
  const auto run = [&](const auto& commands) {
    return tool::run_tool(commands.root(), words, console);
  };
  const int code = program == "boltctl" ? run(boltctl::Commands({files, clock}))
                   : program == "snapctl"
                       ? run(snapctl::Commands({files, clock, 1, {}}))
                       : run(walctl::Commands({files, names, clock, process, {}}));
  return {code, out.str(), err.str()};
}

/// A simulated disk with the three tools.
struct Tools {
  explicit Tools(const Files& files = {}) {
    REQUIRE(make_dirs(disk, "/var/tmp"));  // The readers replay a WAL there.
    put_files(disk, files);
  }
  Output run(const std::string& line) { return run_on(disk, names, clock, line); }

  testing::SimFileSystem disk;
  SimNames names{disk};
  SystemClock clock;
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

}  // namespace truss::walctl_test
