#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "peer_cluster.h"
#include "truss/recovery/lost_data.h"
#include "truss/wal/segment.h"

/// A cluster for the tests of the WAL repair, and ways to corrupt its files.
namespace truss::server::testing {

inline constexpr const char* kWalDir = "/data/member/wal";

inline std::string value_of(const std::string& key) {
  return "<" + key + ">" + std::string(900, 'x');
}

inline std::string tail_segment(FileSystem& disk) {
  return join_path(kWalDir, wal::list_segments(disk, kWalDir)->back().file_name());
}

inline void overwrite_durably(FileSystem& disk, const std::string& path, ByteView bytes,
                              std::size_t at) {
  const auto file = disk.open(path, {.write = true}).value();
  REQUIRE(file->pwrite(bytes, at));
  REQUIRE(file->sync());
}

/// Changes one byte of the entry that wrote `key`, or zeroes the WAL from there to its end.
inline void corrupt_entry(FileSystem& disk, const std::string& key, bool to_end = false) {
  const std::string path = tail_segment(disk);
  const std::string bytes = read_file(disk, path).value();
  const std::size_t at = bytes.rfind("<" + key + ">");
  REQUIRE(at != std::string::npos);
  overwrite_durably(disk, path, std::string(to_end ? bytes.size() - at : 1, '\0'), at);
}

/// Changes one byte of every copy of the value of `key` in the database.
inline void corrupt_stored_value(FileSystem& disk, const std::string& key) {
  const std::string path = "/data/member/snap/db";
  const std::string bytes = read_file(disk, path).value();
  const std::string text = "<" + key + ">";
  REQUIRE(bytes.find(text) != std::string::npos);
  for (auto at = bytes.find(text); at != std::string::npos; at = bytes.find(text, at + 1)) {
    overwrite_durably(disk, path, "?", at);
  }
}

/// Members whose databases commit only at a clean stop, so that later entries are only in the WAL.
struct WalCluster {
  explicit WalCluster(std::size_t size = 3, bool restarts = true)
      : cluster(size,
                [](Config& config) { config.backend_batch_interval = std::chrono::hours(1); }) {
    for (std::size_t i = 0; i < size; ++i) names.emplace_back(1, static_cast<char>('a' + i));
    for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
    put("a", "applied");
    cluster.settle();
    if (restarts) {
      for (const auto& name : names) cluster.stop(name);
      start(names);
    }
    for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
    std::iter_swap(names.begin(), std::ranges::find(names, cluster.leader()));
  }

  void put(const std::string& name, const std::string& key) {
    REQUIRE(*cluster[name].put(key, value_of(key)));
  }
  void start(const std::vector<std::string>& some) {
    for (const auto& name : some) REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
  }
  void kill_all() {
    for (const auto& name : names) cluster.kill(name);
  }
  /// Stops all members with "applied" in a leaf that their last commits did not write.
  void fill_and_stop() {
    for (int round = 0; round < 3; ++round) {
      if (round > 0) start(names);
      for (const auto& name : names) REQUIRE(cluster[name].run_until_ready());
      for (int i = 0; i < 8; ++i) put(names[0], "k" + std::to_string(round * 8 + i));
      cluster.settle();
      for (const auto& name : names) cluster.stop(name);
    }
  }
  bool has_marker(const std::string& name) {
    return load_lost_data(cluster.disk(name), cluster.config(name))->has_value();
  }
  void check_serves(const std::string& name, const std::vector<std::string>& keys) {
    CAPTURE(name);
    REQUIRE(cluster.run_until([&] { return !has_marker(name) && cluster[name].get(keys.back()); }));
    for (const auto& key : keys) CHECK(cluster[name].get(key) == value_of(key));
    CHECK(cluster[name].run_until_ready());
  }
  void check_no_leader(const std::string& name) {
    const auto elected = [&] { return cluster[name]->maintenance().status().is_leader; };
    CHECK_FALSE(cluster.run_until(elected, std::chrono::seconds(15)));
  }

  PeerCluster cluster;
  std::vector<std::string> names;  ///< the leader comes first
};

}  // namespace truss::server::testing
