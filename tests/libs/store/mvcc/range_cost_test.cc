#include "fixture.h"
#include "index/key_entry.h"
#include "truss/mvcc/cost.h"
#include "truss/mvcc/key_list.h"

/// The work that requests do, and the estimates of that work.
namespace truss::mvcc {
namespace {

constexpr std::int64_t kStoredKeys = 3'000;
constexpr std::int64_t kStoredValueBytes = 100;

/// The keys k10000 to k12999, written by transactions of 100 keys. Every other key has a lease.
struct ManyKeys : Fixture {
  ManyKeys() { fill("k", kStoredKeys); }

  void fill(const std::string& prefix, std::int64_t keys) {
    for (std::int64_t first = 0; first < keys; first += 100) {
      WriteTxn txn = store->write();
      for (std::int64_t i = first; i < first + 100; ++i) {
        txn.put(prefix + std::to_string(10'000 + i), std::string(kStoredValueBytes, 'v'),
                LeaseId{i % 2 * 7});
      }
    }
  }
  static RangeRequest all(RangeRequest request = {}) {
    request.key = "k";
    request.range_end = "l";
    return request;
  }
  /// A put, and the read of a lock's owner.
  static TxnRequest lock_request() {
    const RangeRequest owner =
        all({.limit = 1, .sort_order = SortOrder::kAscend, .sort_target = SortTarget::kCreate});
    return {{}, {{PutRequest{.key = "k2"}}, {owner}}, {}};
  }
};

TEST_CASE("a page in key order examines one key more than it returns") {
  ManyKeys f;
  f.del("k", "k11000");
  for (const SortOrder order : {SortOrder::kNone, SortOrder::kAscend, SortOrder::kDescend}) {
    const RangeRequest request = f.all({.limit = 10, .sort_order = order});
    const RangeResult page = f.get(request);
    CHECK(page.count == 2'000);
    CHECK(page.keys_scanned == 11);
    CHECK(page.values_fetched == 10);
    const Cost cost = estimate_cost(*f.store, request);
    CHECK(cost.keys_scanned == 11);
    CHECK(cost.keys_returned == 10);
    CHECK(cost.bytes_returned < 2 * 10 * kStoredValueBytes);
  }
  CHECK(f.get(f.all({.count_only = true})).keys_scanned == 0);
}

TEST_CASE("a quick estimate never hides a large value") {
  ManyKeys f;
  const auto bytes = [&](ByteView key) {
    return estimate_cost_quickly(*f.store, {.key = key}).bytes_returned;
  };
  CHECK(bytes("k10000") >= kStoredValueBytes);
  f.put("large", std::string(1 << 20, 'v'));
  CHECK(bytes("large") >= 1 << 20);
  CHECK(bytes("k10000") < 2 * kStoredValueBytes);
}

TEST_CASE("a keys-only read in key order is a key list, with one block for each slice") {
  ManyKeys f;
  const auto list = list_keys(*f.store, f.all({.keys_only = true}));
  REQUIRE(list);
  CHECK(list->count == kStoredKeys);
  CHECK(list->keys_scanned == kStoredKeys);
  CHECK(list->blocks.size() == 3);
  CHECK(list_keys(*f.store, f.all({.limit = 10, .keys_only = true})).value().keys_scanned == 11);
  f.put(std::string(2'000, 'k'), "v");
  CHECK(!list_keys(*f.store, f.all({.keys_only = true})));
}

TEST_CASE("sorts, filters and keys-only reads fetch only the values that they return") {
  ManyKeys f;
  const std::int64_t past = f.store->current_revision();
  SUBCASE("at the current revision") {}
  SUBCASE("after a restart") { f.reopen(); }
  SUBCASE("after a deletion and a restart") {
    f.del("k", "l");
    f.reopen();
  }
  for (const SortTarget target : {SortTarget::kVersion, SortTarget::kCreate, SortTarget::kMod}) {
    RangeRequest request = f.all(
        {.limit = 3, .revision = past, .sort_order = SortOrder::kDescend, .sort_target = target});
    CHECK(f.get(request).values_fetched == 3);
    request.keys_only = true;
    CHECK(f.get(request).values_fetched == 0);
  }
  CHECK(f.get(f.all({.revision = past, .min_create_revision = past})).values_fetched == 100);
  const RangeResult keys = f.get(f.all({.revision = past, .keys_only = true}));
  CHECK(keys.values_fetched == 0);
  CHECK(keys.kvs.at(1)->lease == 7);
}

TEST_CASE("a paginated list keeps its cheap count while many other keys are created") {
  ManyKeys f;
  const RangeRequest request = f.all({.limit = 10, .revision = f.store->current_revision()});
  f.fill("other", 4'100);
  const RangeResult page = f.get(request);
  CHECK(page.count == kStoredKeys);
  CHECK(page.keys_scanned < 100);
  CHECK(estimate_cost(*f.store, request).keys_scanned < 100);
}

TEST_CASE("a compare over a range uses the index, and stops at the first key that fails") {
  ManyKeys f;
  const auto run = [&](CompareResult result, CompareTarget target) {
    return apply_txn(*f.store, {{{result, target, "k", "l", 1'000}}, {}, {}}).value();
  };
  for (const CompareTarget target : {CompareTarget::kMod, CompareTarget::kLease}) {
    const TxnResult all = run(CompareResult::kLess, target);
    CHECK(all.succeeded);
    CHECK(all.keys_scanned == kStoredKeys);
    CHECK(all.values_fetched == 0);
  }
  CHECK(run(CompareResult::kEqual, CompareTarget::kCreate).keys_scanned == 1);
  CHECK(run(CompareResult::kEqual, CompareTarget::kValue).values_fetched < 10);
}

TEST_CASE("a deletion reports the keys that it examined") {
  ManyKeys f;
  const DeleteRangeRequest request{.key = "k", .range_end = "k12500"};
  CHECK(estimate_cost(*f.store, request) == Cost{.keys_scanned = 2'500, .keys_written = 2'500});
  CHECK(apply_delete_range(*f.store, request).value().keys_scanned == 2'500);
  CHECK(apply_delete_range(*f.store, request).value().keys_scanned == 0);
}

TEST_CASE("an estimate finds one large value among many small ones, also in the history") {
  ManyKeys f;
  constexpr std::int64_t kLarge = 1 << 20;
  const std::int64_t past = f.put("k11234", std::string(kLarge, 'v'));
  const RangeRequest newest =
      f.all({.limit = 1, .sort_order = SortOrder::kDescend, .sort_target = SortTarget::kMod});
  CHECK(estimate_cost(*f.store, newest).bytes_returned >= kLarge);
  CHECK(estimate_cost(*f.store, f.all({.limit = 10})).bytes_returned < 2'000);
  f.del("k11234");
  CHECK(estimate_cost(*f.store, f.all()).bytes_returned < kLarge);
  CHECK(estimate_cost(*f.store, f.all({.revision = past})).bytes_returned >= kLarge);
  f.compact(f.put("other", ""));
  CHECK(estimate_cost(*f.store, newest).bytes_returned < 200);
}

TEST_CASE("the estimate of a transaction has its compares, its costlier branch and its own puts") {
  ManyKeys f;
  const std::string value(50'000, 'v');
  const RequestOp read{RangeRequest{.key = "new"}};
  const TxnRequest txn{{{.key = "k", .range_end = "l"}},
                       {{PutRequest{.key = "new", .value = value}}, read, read},
                       {{DeleteRangeRequest{.key = "k", .range_end = "k10100"}}}};
  const Cost cost = estimate_cost(*f.store, txn);
  CHECK(cost.keys_scanned == kStoredKeys + 100);
  CHECK(cost.keys_written == 100);
  CHECK(cost.bytes_returned >= 100'000);
}

TEST_CASE("a large read in a write is deferred, and finds what it would have found") {
  ManyKeys f, twin;
  TxnRequest txn = f.lock_request();
  txn.success.push_back({RangeRequest{.key = "k2"}});
  txn.success.push_back(
      {TxnRequest{{}, {{DeleteRangeRequest{.key = "k", .range_end = "k2", .prev_kv = true}}}, {}}});
  const TxnResult expected = apply_txn(*twin.store, txn).value();
  ResponseReads reads(ResponseReads::Mode::kDeferLarge);
  TxnResult result = apply_txn(*f.store, txn, &reads).value();
  CHECK(result.keys_scanned == 1 + kStoredKeys);  // the small read and the deletion
  CHECK(result.values_fetched == 1);
  REQUIRE(reads.has_deferred());

  bool compacted = false;
  REQUIRE(f.store->compact(result.revision, [&](const Result<>&) { compacted = true; }));
  f.world.run_for(std::chrono::seconds(1));
  REQUIRE(reads.complete(result));
  CHECK(f.world.run_until([&] { return compacted; }));

  const auto& owner = std::get<RangeResult>(result.responses.at(1).op);
  CHECK(owner.kvs.at(0).kv == std::get<RangeResult>(expected.responses.at(1).op).kvs.at(0).kv);
  CHECK(owner.count == kStoredKeys + 1);
  CHECK(owner.revision == result.revision);
  const auto& nested = std::get<TxnResult>(result.responses.at(3).op);
  CHECK(std::ssize(std::get<DeleteRangeResult>(nested.responses.at(0).op).prev_kvs) == kStoredKeys);
  CHECK(result.values_fetched == expected.values_fetched);
}

TEST_CASE("skipped reads examine nothing, but their revisions can still fail the transaction") {
  ManyKeys f;
  ResponseReads reads(ResponseReads::Mode::kSkip);
  TxnRequest txn = f.lock_request();
  txn.success.push_back({PutRequest{.key = "k10001", .prev_kv = true}});
  const TxnResult result = apply_txn(*f.store, txn, &reads).value();
  CHECK(result.keys_scanned == 0);
  CHECK_FALSE(reads.has_deferred());

  f.compact(result.revision);
  for (const auto& [revision, error] : {std::pair{result.revision + 1, errors::future_revision()},
                                        std::pair{result.revision - 1, errors::compacted()}}) {
    std::get<RangeRequest>(txn.success[1].op).revision = revision;
    CHECK(errors::is(apply_txn(*f.store, txn, &reads).error(), error));
    CHECK(f.store->current_revision() == result.revision);
  }
  REQUIRE(apply_put(*f.store, {.key = "k10002", .ignore_value = true}, &reads));
  CHECK(std::ssize(f.get({.key = "k10002"}).kvs.at(0)->value) == kStoredValueBytes);
}

TEST_CASE("a size class is never too small, and at most an eighth too large") {
  for (std::size_t bytes = 9; bytes < UINT32_MAX; bytes += 1 + bytes / 50) {
    const std::uint64_t rounded = SizeClass(bytes).bytes();
    if (rounded < bytes || rounded > bytes + bytes / 8) FAIL_CHECK(bytes << " became " << rounded);
  }
}

TEST_CASE("a key without a lease needs 48 bytes in addition to its name") {
  CHECK(sizeof(KeyEntry) <= 48);
}

}  // namespace
}  // namespace truss::mvcc
