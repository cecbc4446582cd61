#include <cstdint>
#include <string>
#include <vector>

#include "test_log.h"

/// When the WAL writes zeros ahead of its records. See docs/decisions/0031-database-commits.md.
namespace truss::wal {
namespace {

/// Syncs batches of the given sizes in turn. Returns how many of the later writes carried zeros.
int writes_with_zeros(const std::vector<std::size_t>& batch_sizes, std::size_t entry_bytes) {
  constexpr std::size_t kWarmUpSyncs = 100;
  constexpr std::uint64_t kZeroBytes = 128 << 10;
  TestLog log;
  log.options.segment_bytes = 32 << 20;
  log.create();
  int count = 0;
  std::uint64_t index = 0;
  for (std::size_t i = 0; i < 4 * kWarmUpSyncs; ++i) {
    if (i == kWarmUpSyncs) {
      log.fs.observe([&](const testing::SimOp& op) {
        if (op.kind == testing::OpKind::kWrite && op.length >= kZeroBytes) ++count;
      });
    }
    std::vector<raft::Entry> batch(batch_sizes[i % batch_sizes.size()]);
    for (raft::Entry& next : batch) next = entry(1, ++index, std::string(entry_bytes, 'x'));
    log.save(batch);
  }
  log.fs.observe({});
  CHECK(log.reopen().entries.size() == index);
  return count;
}

}  // namespace

TEST_CASE("small writes get zeros ahead, and large writes do not") {
  CHECK(writes_with_zeros({1}, 1000) > 0);
  CHECK(writes_with_zeros({1}, 15'000) == 0);
  CHECK(writes_with_zeros({64}, 1000) == 0);
}

TEST_CASE("a sync writes only the sectors that change") {
  for (const std::size_t sector : {std::size_t{512}, std::size_t{2048}, kDirectAlign}) {
    TestLog log;
    log.options.segment_bytes = 1 << 20;
    log.options.sector_bytes = sector;
    log.create();
    log.save({entry(1, 1, "This write carries the zeros.")});
    log.fs.observe([&](const testing::SimOp& op) {
      if (op.kind != testing::OpKind::kWrite) return;
      CHECK(op.offset % sector == 0);
      CHECK((op.length == sector || op.length == 2 * sector));
    });
    for (std::uint64_t index = 2; index <= 100; ++index)
      log.save({entry(1, index, std::string(300, 'x'))});
    log.fs.observe({});
    CHECK(log.reopen().entries.size() == 100);
  }
}

TEST_CASE("medium writes get zeros ahead only if many entries wait for most syncs") {
  CHECK(writes_with_zeros({32}, 300) > 0);
  CHECK(writes_with_zeros({3, 3, 3, 12}, 1000) == 0);
  CHECK(writes_with_zeros({10}, 1000) == 0);
}

}  // namespace truss::wal
