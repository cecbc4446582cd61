#include <doctest/doctest.h>

#include "truss/common/coding.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/raft/codec.h"
#include "truss/tool/report.h"
#include "truss/wal/wal.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/survey.h"

namespace truss::waltool::histories_test {

namespace {

/// Returns the WAL payload of a request that puts `key`.
std::string put(const std::string& key) {
  std::string body;
  PbWriter(body).put_bytes(1, key);
  std::string request;
  PbWriter(request).put_bytes(4, body);
  return request;
}

raft::Entry entry(std::uint64_t index, std::string data,
                  raft::EntryType type = raft::EntryType::kNormal) {
  return {raft::Term(2), raft::Index(index), type, SharedBytes::copy(data)};
}

/// Returns the member removal that --force-new-cluster writes, which has no request ID.
raft::Entry forced_removal(std::uint64_t index) {
  return entry(
      index,
      raft::encoded(raft::ConfChange{0, raft::ConfChangeType::kRemoveNode, raft::NodeId(2), {}}),
      raft::EntryType::kConfChange);
}

struct Cluster {
  truss::testing::SimFileSystem fs;
  SystemProcess process;
  std::vector<Survivor> logs;

  /// Adds a member whose WAL has the shared entries 1 to 5, followed by the given entries.
  void add(std::vector<raft::Entry> more, std::uint64_t commit) {
    std::vector<raft::Entry> entries;
    for (std::uint64_t i = 1; i <= 5; ++i) entries.push_back(entry(i, put("common")));
    entries.insert(entries.end(), more.begin(), more.end());
    const std::string dir = "/" + std::to_string(logs.size());
    wal::Options options{.sync_record = false};
    options.segment_bytes = 4096;
    auto wal =
        wal::Wal::create(fs, process, dir, wal::encode_identity({raft::NodeId(1), 7}), options)
            .value();
    wal->save({raft::Term(2), raft::kNoNode, raft::Index(commit)}, entries);
    wal->close();
    logs.push_back(survivor_of(dir, Directory(fs, {dir, "", ""}).read().value()));
  }

  std::vector<Divergence> compare() {
    REQUIRE(compare_histories(fs, logs));
    return tool::each(logs, &Survivor::divergence);
  }
};

}  // namespace

TEST_CASE("histories: a --force-new-cluster member is distinguished from the majority") {
  Cluster cluster;
  cluster.add({forced_removal(6), entry(7, put("alone/1")), entry(8, put("alone/2"))}, 8);
  cluster.add({entry(6, put("both")), entry(7, put("majority"))}, 7);
  cluster.add({entry(6, put("both"))}, 6);
  const auto divergences = cluster.compare();
  for (const Divergence& divergence : divergences) CHECK(divergence.first == raft::Index(6));
  CHECK(divergences[0].alone);
  CHECK_FALSE(divergences[0].majority);
  CHECK(divergences[1].majority);
  CHECK(divergences[2].majority);
  CHECK(divergences[0].lacks.keys == std::vector<std::string>{"both", "majority"});
  CHECK(divergences[1].lacks.keys == std::vector<std::string>{"alone/1", "alone/2"});
}

TEST_CASE("histories: an old leader's uncommitted entries rank below committed ones") {
  Cluster cluster;
  cluster.add({entry(6, put("never"))}, 5);
  cluster.add({entry(6, put("committed"))}, 6);
  const auto divergences = cluster.compare();
  CHECK_FALSE(divergences[0].majority);
  CHECK(divergences[1].majority);
  CHECK(divergences[0].lacks.count == 1);
}

}  // namespace truss::waltool::histories_test
