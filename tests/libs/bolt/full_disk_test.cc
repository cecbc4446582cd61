#include "support.h"
#include "truss/common/testing/sim_file_system.h"

using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

namespace {

Result<> commit_large_value(DB& db, int number) {
  Tx tx = must(db.begin_write());
  must(must(tx.create_bucket_if_absent(key_of(number))).put("k", std::string(100000, 'x')));
  return tx.commit();
}

}  // namespace

TEST_CASE("bolt full disk: a commit fails, and succeeds once there is space") {
  using namespace truss::testing;
  for (int variant = 0; variant < 16; ++variant) {
    CAPTURE(variant);
    SimFileSystem fs;
    bool called = false;
    FatalHandler handler;
    if (variant >= 8) handler = [&](std::string_view) { called = true; };
    const Options options{.no_freelist_sync = (variant & 1) != 0,
                          .no_grow_sync = (variant & 2) != 0,
                          .page_checksums = (variant & 4) != 0};
    const auto db = must(DB::open(fs, "/db", options, handler));
    fill(*db, "b", 0, 100, "before");
    fs.inject([](const SimOp& op) -> std::optional<SimFault> {
      if (op.kind != OpKind::kWrite) return std::nullopt;
      return SimFault::error(ENOSPC, op.length / 2);
    });
    for (int attempt = 0; attempt < 3; ++attempt) {
      CHECK(commit_large_value(*db, 0).error().code == Code::kResourceExhausted);
      check_sound(*db);
      SeededRandom random(static_cast<std::uint64_t>(attempt));
      const auto crashed = fs.crashed(random);
      const auto reopened = open_db(*crashed, "/db");
      check_sound(*reopened);
      CHECK(pairs_of(must(reopened->begin_read()).top()).size() == 1);
    }
    CHECK(called == (variant >= 8));
    fs.inject({});
    must(commit_large_value(*db, 0));
    check_sound(*db);
  }
}

TEST_CASE("bolt full disk: the space of removed data becomes usable") {
  for (const bool unsynced : {false, true}) {
    truss::testing::SimFileSystem fs({.capacity_bytes = 512 << 10});
    const auto db = open_db(fs, "/db", {.no_freelist_sync = unsynced});
    int count = 0;
    while (commit_large_value(*db, count)) ++count;
    Tx tx = must(db->begin_write());
    must(tx.remove_bucket(key_of(1)));
    must(tx.commit());
    CHECK((commit_large_value(*db, count) || commit_large_value(*db, count)));
    check_sound(*db);
  }
}
