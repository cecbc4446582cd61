#pragma once

#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/bolt/verify.h"
#include "truss/wal/segment.h"

/// A cluster with known keys, whose databases a test can corrupt.
namespace database_repair_test {

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using namespace std::chrono_literals;

inline constexpr const char* kDb = "/data/member/snap/db";
inline constexpr int kKeys = 120;
inline constexpr std::uint64_t kPage = 4096;

inline std::string key_of(int n) { return "key" + std::to_string(1000 + n); }
inline std::string marker_of(int n) { return "<value of " + key_of(n) + ">"; }
inline std::string value_of(int n) { return marker_of(n) + std::string(900, 'x'); }

inline void keep_whole_wal(Config& config) { config.repair_timeout = 20s; }

inline void purge_wal(Config& config) {
  keep_whole_wal(config);
  config.snapshot_count = 20;
  config.wal_segment_bytes = 16 << 10;
  config.max_wals = 1;
  config.purge_interval = 1s;
}

struct Lab : PeerCluster {
  explicit Lab(std::size_t size = 3, const std::function<void(Config&)>& change = purge_wal)
      : PeerCluster(size, change) {
    for (std::size_t i = 0; i < size; ++i) names.emplace_back(1, static_cast<char>('a' + i));
    for (int n = 0; n < kKeys; ++n) put(key_of(n), value_of(n));
    write_padding(30);
    world.run_for(5s);
  }

  void ask(Op op, const std::string& body) {
    const std::string name = leader();
    REQUIRE(!name.empty());
    const auto done = (*this)[name].ask(op, body);
    REQUIRE((done && *done));
  }
  void put(const std::string& key, const std::string& value) {
    ask(Op::kPut, SimServer::put_body(key, value));
  }
  void write_padding(int count) {
    for (int n = 0; n < count; ++n) put("padding", std::string(500, 'p'));
  }
  void erase(const std::string& key) {
    std::string body;
    PbWriter(body).put_bytes(1, key);
    ask(Op::kDeleteRange, body);
  }
  std::int64_t revision() { return (*this)[leader()]->store().current_revision(); }
  void compact(std::int64_t at) {
    std::string body;
    PbWriter(body).put_varint(1, static_cast<std::uint64_t>(at));
    ask(Op::kCompaction, body);
    world.run_for(1s);
  }

  void overwrite(const std::string& name, std::uint64_t offset, ByteView bytes) {
    const auto file = disk(name).open(kDb, {.write = true}).value();
    REQUIRE(file->pwrite(bytes, offset));
    REQUIRE(file->sync());
  }
  /// Changes every copy of `text` in the database, stale ones included.
  void corrupt(const std::string& name, const std::string& text) {
    const std::string bytes = read_file(disk(name), kDb).value();
    REQUIRE(bytes.find(text) != std::string::npos);
    for (auto at = bytes.find(text); at != std::string::npos; at = bytes.find(text, at + 1)) {
      overwrite(name, at + 1, "#");
    }
  }
  void zero_branch_pages(const std::string& name) {
    const std::string bytes = read_file(disk(name), kDb).value();
    for (std::uint64_t at = 2 * kPage; at < bytes.size(); at += kPage) {
      if (bytes[at + 8] == 1) overwrite(name, at, std::string(kPage, '\0'));
    }
  }
  bool has_first_segment(const std::string& name) {
    return wal::list_segments(disk(name), "/data/member/wal").value().front().sequence == 0;
  }
  Counters counters(const std::string& name) { return (*this)[name]->maintenance().counters(); }
  void restart(const std::string& name) { REQUIRE_MESSAGE(start(name), error(name)); }

  /// Each start begins while the earlier ones still wait for their peers.
  void start_together() {
    std::vector<std::unique_ptr<Executor>> starters;
    Duration delay{};
    for (const std::string& name : names) {
      starters.push_back(world.make_executor("start " + name));
      starters.back()->post_at(world.clock().now() + delay, [this, name] { start(name); });
      delay += 100ms;
    }
    world.run_for(1s);
    for (const std::string& name : names) REQUIRE_MESSAGE(runs(name), error(name));
  }

  void check_intact() {
    put("last", "write");
    world.run_for(5s);
    CHECK(same_hash());
    for (const std::string& name : names) {
      CAPTURE(name);
      REQUIRE((*this)[name].member().alive());
      CHECK((*this)[name].get("last") == "write");
      for (int n = 10; n < kKeys; ++n) REQUIRE((*this)[name].get(key_of(n)) == value_of(n));
      CHECK(bolt::verify_file(disk(name), kDb).value().empty());
    }
  }

  std::vector<std::string> names;
};

}  // namespace database_repair_test
