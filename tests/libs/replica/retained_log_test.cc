#include "retained_log.h"

#include <doctest/doctest.h>

#include "log_directory.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/common/testing/sim_runtime.h"

namespace truss::replica {
namespace {

/// A log on a simulated disk, and the entries that it should have.
struct EvictingLog {
  EvictingLog() {
    const Options options{.raft = {.id = raft::NodeId(1), .applied = {}},
                          .wal = {.segment_bytes = 8 << 10},
                          .create_if_missing = true};
    REQUIRE(log.open(options, wal::encode_identity({raft::NodeId(1), 1})));
  }

  void write(std::uint64_t first, std::uint64_t count, std::uint64_t term) {
    raft::Ready ready;
    for (std::uint64_t i = first; i < first + count; ++i) {
      const std::string data = std::to_string(term) + std::string(random.below(600), 'x');
      ready.entries.push_back({raft::Term(term), raft::Index(i), {}, SharedBytes::copy(data)});
    }
    REQUIRE(log.save(ready));
    expected.resize(first - 1);
    expected.append_range(ready.entries);
  }

  /// Reads one message's worth from `next` on, like a follower, and returns the next index.
  std::uint64_t read(std::uint64_t next) {
    std::vector<raft::Entry> got;
    REQUIRE(log.entries()
                .entries(raft::Index(next), raft::Index(expected.size() + 1), 2000, got)
                .has_value());
    REQUIRE(!got.empty());
    for (const raft::Entry& entry : got) {
      REQUIRE((entry == expected[next++ - 1]));
      REQUIRE((log.entries().term(entry.index) == entry.term));
    }
    return next;
  }

  SeededRandom random{1};
  testing::SimFileSystem disk{{.max_file_bytes = 1 << 20}};
  testing::SimProcess process;
  testing::MemoryLogger logger{LogLevel::kWarn};
  LogDirectory log{disk, process, logger, "/node"};
  std::vector<raft::Entry> expected;
};

}  // namespace

TEST_CASE("evicted entries are read from the WAL, without those that a later leader has replaced") {
  EvictingLog one;
  std::uint64_t committed = 0;
  std::uint64_t followers[] = {1, 1};
  for (std::uint64_t term = 1; term <= 60; ++term) {
    const std::uint64_t first =
        committed + 1 + one.random.below(one.expected.size() - committed + 1);
    one.write(first, 1 + one.random.below(40), term);
    committed += one.random.below(one.expected.size() - committed + 1);
    one.log.entries().evict(raft::Index(committed), 1000, 3);
    if (term % 7 == 0) one.log.entries().drop_through(raft::Index(std::ranges::min(followers) - 1));
    for (std::uint64_t& next : followers) {
      if (next + 10 < committed && one.random.below(3) > 0)
        next = std::min(one.read(next), committed);
    }
  }
  CHECK(one.log.entries().memory().first_index() > raft::Index(followers[0] + 100));
  while (followers[0] <= one.expected.size()) followers[0] = one.read(followers[0]);
  CHECK(one.logger.text() == "");
}

TEST_CASE("a snapshot can be stored after its entry has been evicted") {
  EvictingLog one;
  one.write(1, 20, 1);
  one.log.entries().evict(raft::Index(20), 0, 0);
  const raft::Snapshot snapshot{SharedBytes::copy("state"), {{}, raft::Index(10), raft::Term(1)}};
  REQUIRE(one.log.add_snapshot(snapshot, raft::Index(10)));
  CHECK((one.log.snapshot() == snapshot));
}

TEST_CASE("evicted entries count as compacted once the WAL cannot supply them") {
  EvictingLog one;
  for (std::uint64_t first = 1; first < 200; first += 10) one.write(first, 10, 1);
  one.log.entries().evict(raft::Index(190), 0, 0);
  CHECK(one.log.entries().first_index() == raft::Index(1));
  REQUIRE(one.disk.remove("/node/" + wal::SegmentName().file_name()));
  std::vector<raft::Entry> got;
  CHECK(one.log.entries().entries(raft::Index(1), raft::Index(5), 1000, got).error() ==
        raft::StorageError::kCompacted);
  CHECK(got.empty());
  CHECK(one.log.entries().first_index() == raft::Index(191));
  CHECK(one.logger.contains("a lagging follower will get a snapshot"));
}

}  // namespace truss::replica
