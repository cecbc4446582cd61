#include "support.h"
#include "truss/bolt/check.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/testing/sweep.h"
#include "truss/test_support/soak.h"

// Simulates a power failure at every write and sync while a file shrinks. The recovered file must
// hold the last acknowledged state or the one in flight. Both of its roots must be intact, because
// a member may fall back to the older one.
using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;
using truss::testing::SimFileSystem;
using truss::testing::Verdict;

namespace {

constexpr std::uint32_t kPageSize = 1024;
constexpr int kKeys = 900;

Options options_of(bool unsynced) {
  Options options{.no_freelist_sync = unsynced, .page_size = kPageSize};
  options.defragment_pages = 32;
  options.defragment_free_bytes = 32 * kPageSize;
  return options;
}

/// Checks each root in the file separately.
Verdict judge_roots(SimFileSystem& disk) {
  const auto file = must(disk.open("/d/db", {}));
  const std::uint64_t size = must(file->size());
  const auto map = must(file->map(size, {}));
  const std::string path = "/d/db";
  Verdict verdict;
  for (const std::uint64_t slot : {0, 1}) {
    const auto meta = decode_tree_meta(ByteView(map->data() + slot * kPageSize, kPageSize));
    if (!meta) continue;  // this meta page is torn, so the other one is used
    View view{nullptr, map->data(), kPageSize, std::min(meta->high_water, size / kPageSize), &path};
    check_state(view, *meta, 1, [&](const std::string& fault) {
      if (verdict.empty()) verdict = "root " + std::to_string(meta->txid) + ": " + fault;
    });
  }
  return verdict;
}

/// Returns the number of the last commit, or a description of the problem.
std::expected<int, std::string> state_of(SimFileSystem& disk, const Options& options) {
  auto opened = DB::open(disk, "/d/db", options);
  if (!opened) return std::unexpected("open: " + opened.error().message);
  Tx tx = must((*opened)->begin_read());
  const auto left = pairs_of(bucket_of(tx, "key"));
  if (left.size() != kKeys / 9) return std::unexpected(std::to_string(left.size()) + " pairs");
  return std::stoi(get(bucket_of(tx, "meta"), "index"));
}

}  // namespace

TEST_CASE("bolt crash: both roots are intact at every point of a defragmentation") {
  std::uint64_t crashes = 0;
  const auto copies = 2 * static_cast<unsigned>(truss::test_support::usual_share(3));
  for (const bool unsynced : {true, false}) {
    const Options options = options_of(unsynced);
    SimFileSystem fs;
    must(fs.make_dir("/d"));
    must(fs.sync_dir("/"));
    const auto db = open_db(fs, "/d/db", options);
    fill(*db, "key", 0, kKeys, std::string(300, 'v'));
    fill(*db, "meta", 0, 1, "");
    Tx thin = must(db->begin_write());
    for (int i = 0; i < kKeys; ++i) {
      if (i % 9 != 0) must(bucket_of(thin, "key").remove(key_of(i)));
    }
    must(bucket_of(thin, "meta").put("index", "0"));
    must(thin.commit());
    const std::uint64_t size = db->stats().size_bytes;
    int acknowledged = 0;
    truss::testing::CrashSweep sweep(
        {.seed = 3, .copies_per_point = copies}, [&](SimFileSystem& disk) -> Verdict {
          if (Verdict verdict = judge_roots(disk); !verdict.empty()) return verdict;
          const auto state = state_of(disk, options);
          if (!state) return state.error();
          const bool known = *state == acknowledged || *state == acknowledged + 1;
          return known ? "" : "commit " + std::to_string(*state);
        });
    sweep.attach(fs);
    for (int n = 1; n <= 60 && sweep.failures() == 0; ++n) {
      Tx tx = must(db->begin_write());
      must(bucket_of(tx, "meta").put("index", std::to_string(n)));
      must(tx.commit());
      acknowledged = n;
    }
    truss::testing::CrashSweep::detach(fs);
    CHECK_MESSAGE(sweep.failures() == 0, sweep.report());
    CHECK(db->stats().size_bytes < size / 3);
    CHECK(must(fs.stat("/d/db")).size < size);
    crashes += sweep.crashes();
  }
  CHECK(crashes > 160 * copies);
}
