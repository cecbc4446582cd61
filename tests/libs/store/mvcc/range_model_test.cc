#include <algorithm>
#include <map>

#include "fixture.h"
#include "index/key_entry.h"
#include "truss/common/coding.h"
#include "truss/common/go_sort.h"
#include "truss/common/random.h"
#include "truss/mvcc/cost.h"
#include "truss/mvcc/key_list.h"
#include "truss/test_support/soak.h"

/// Ranges, compares and their estimates, against a model that fetches everything as etcd does.
namespace truss::mvcc {
namespace {

using Records = std::vector<schema::KeyValue>;

std::int64_t number_of(const schema::KeyValue& kv, SortTarget target) {
  if (target == SortTarget::kVersion) return kv.version;
  return target == SortTarget::kCreate ? kv.create_revision : kv.mod_revision;
}

/// Truncates, filters, sorts and truncates again, in the order of etcd's executeRange. Returns
/// `more`.
bool finish_like_etcd(const RangeRequest& r, GoRelease go, Records& kvs) {
  const bool filtered = r.min_mod_revision != 0 || r.max_mod_revision != 0 ||
                        r.min_create_revision != 0 || r.max_create_revision != 0;
  const auto limit = r.limit > 0 ? static_cast<std::size_t>(r.limit) : SIZE_MAX - 1;
  if (r.count_only) kvs.clear();
  if (r.sort_order == SortOrder::kNone && !filtered) kvs.resize(std::min(kvs.size(), limit + 1));
  std::erase_if(kvs, [&](const schema::KeyValue& kv) {
    return (r.min_mod_revision != 0 && kv.mod_revision < r.min_mod_revision) ||
           (r.max_mod_revision != 0 && kv.mod_revision > r.max_mod_revision) ||
           (r.min_create_revision != 0 && kv.create_revision < r.min_create_revision) ||
           (r.max_create_revision != 0 && kv.create_revision > r.max_create_revision);
  });
  const auto ascending = [&](const schema::KeyValue& a, const schema::KeyValue& b) {
    if (r.sort_target == SortTarget::kKey) return a.key < b.key;
    if (r.sort_target == SortTarget::kValue) return a.value < b.value;
    return number_of(a, r.sort_target) < number_of(b, r.sort_target);
  };
  const auto less = [&](const schema::KeyValue& a, const schema::KeyValue& b) {
    return r.sort_order == SortOrder::kDescend ? ascending(b, a) : ascending(a, b);
  };
  go_sort(kvs, less, go);
  const bool more = kvs.size() > limit;
  if (more) kvs.resize(limit);
  if (r.keys_only) {
    for (schema::KeyValue& kv : kvs) kv.value.clear();
  }
  return more;
}

bool holds_like_etcd(const Compare& c, Records kvs) {
  if (kvs.empty() && c.target == CompareTarget::kValue) return false;
  if (kvs.empty()) kvs.emplace_back();
  return std::ranges::all_of(kvs, [&](const schema::KeyValue& kv) {
    const std::int64_t numbers[] = {kv.version, kv.create_revision, kv.mod_revision, 0, kv.lease};
    const auto order = c.target == CompareTarget::kValue
                           ? ByteView(kv.value) <=> c.value
                           : numbers[static_cast<int>(c.target)] <=> c.number;
    const bool results[] = {std::is_eq(order), std::is_gt(order), std::is_lt(order),
                            std::is_neq(order)};
    return results[static_cast<int>(c.result)];
  });
}

/// Also checks that the fields of each key match its encoding.
Records records_in(const std::vector<KeyValue>& kvs) {
  Records out;
  for (const KeyValue& kv : kvs) {
    if (schema::encode_key_value(kv.kv).view() != kv.record) FAIL_CHECK("wrong encoding");
    out.emplace_back(kv.kv);
  }
  return out;
}

class RangeModel {
 public:
  RangeModel(std::uint64_t seed, cluster::CompatLevel level)
      : random_(seed),
        go_(level == cluster::CompatLevel::k34 ? GoRelease::k119 : GoRelease::kCurrent),
        f_({.lookup_slice = 1 + random_.below(100), .level = level}, seed) {
    for (int i = 0; i < 400; ++i) names_.push_back("key" + std::to_string(1000 + i));
    for (std::size_t i = 0; i < 8; ++i) values_.emplace_back(i * i * i, 'v');
  }

  void step() {
    write();
    if (random_.below(15) == 0 && now_ - 3 > compacted_) f_.compact(compacted_ = now_ - 3);
    if (random_.below(25) == 0) f_.reopen();
    for (int i = 0; i < 12; ++i) check_range();
    for (int i = 0; i < 3; ++i) check_compare();
  }

 private:
  /// What a read in a transaction found, and the read that must find the same later.
  struct LaterRead {
    RangeResult expected;
    DeferredRange range;
  };

  ByteView key() { return names_[random_.below(names_.size())]; }
  ByteView value() { return values_[random_.below(values_.size())]; }
  std::int64_t below(std::int64_t end) {
    return static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(end)));
  }
  KeyRange range() {
    const std::uint64_t shape = random_.below(8);
    if (shape == 0) return {key(), {}};
    if (shape < 4) return {shape == 1 ? key() : kAll, kAll};
    return {key(), key()};
  }

  RangeRequest request() {
    const KeyRange keys = range();
    const auto bound = [&] { return random_.below(7) == 0 ? below(now_ + 2) - 1 : 0; };
    const std::int64_t limits[] = {0, 1, 1, 2, 10, 70, INT64_MAX, -1};
    return {.key = keys.key,
            .range_end = keys.end,
            .limit = limits[random_.below(std::size(limits))],
            .revision = random_.below(2) == 0 ? 0 : compacted_ + below(now_ - compacted_ + 1),
            .sort_order = static_cast<SortOrder>(random_.below(3)),
            .sort_target = static_cast<SortTarget>(random_.below(5)),
            .keys_only = random_.below(2) == 0,
            .count_only = random_.below(10) == 0,
            .min_mod_revision = bound(),
            .max_mod_revision = bound(),
            .min_create_revision = bound(),
            .max_create_revision = bound()};
  }

  Records records(const KeyRange& keys, std::int64_t at) const {
    Records out;
    for (const auto& [name, changes] : history_) {
      if (!keys.contains(name)) continue;
      const auto after = changes.upper_bound(at);
      if (after != changes.begin() && std::prev(after)->second.version > 0) {
        out.push_back(std::prev(after)->second);
      }
    }
    return out;
  }

  /// A transaction of many changes gives them equal revisions, which makes ties.
  void write() {
    std::vector<LaterRead> reads;
    WriteTxn txn = f_.store->write();
    for (std::uint64_t left = 1 + random_.below(random_.below(3) == 0 ? 150 : 4); left > 0;
         --left) {
      if (random_.below(left + 1) == 0) {
        const RangeRequest read = request();
        reads.push_back({txn.range(read).value(), txn.defer_range(read)});
      }
      random_.below(12) == 0 ? erase(txn) : put(txn);
    }
    now_ = txn.revision();
    txn.end();
    for (const LaterRead& read : reads) {
      const RangeResult found = read.range.read().value();
      CHECK(records_in(found.kvs) == records_in(read.expected.kvs));
      CHECK(std::tie(found.count, found.more, found.revision) ==
            std::tie(read.expected.count, read.expected.more, read.expected.revision));
    }
  }

  void put(WriteTxn& txn) {
    schema::KeyValueView kv{key(), now_ + 1, now_ + 1, 1, value(), below(2) * below(4)};
    auto& changes = history_[std::string(kv.key)];
    if (!changes.empty() && changes.rbegin()->second.version > 0) {
      kv.create_revision = changes.rbegin()->second.create_revision;
      kv.version += changes.rbegin()->second.version;
    }
    changes[now_ + 1] = schema::KeyValue(kv);
    txn.put(kv.key, kv.value, LeaseId{kv.lease});
  }

  void erase(WriteTxn& txn) {
    const std::size_t first = random_.below(names_.size());
    const std::size_t span = random_.below(random_.below(30) == 0 ? 200 : 4);
    const KeyRange keys{names_[first], names_[std::min(first + span, names_.size() - 1)]};
    const Records deleted = records(keys, now_ + 1);
    for (const schema::KeyValue& kv : deleted) history_[kv.key][now_ + 1] = {};
    CHECK(txn.delete_range(keys.key, keys.end) == std::ssize(deleted));
  }

  void check_range() {
    const RangeRequest r = request();
    INFO("limit ", r.limit, ", revision ", r.revision, " of ", now_, ", order ",
         static_cast<int>(r.sort_order), ", target ", static_cast<int>(r.sort_target));
    Records expected = records({r.key, r.range_end}, r.revision > 0 ? r.revision : now_);
    const RangeResult found = f_.get(r);
    CHECK(found.count == std::ssize(expected));
    CHECK(found.more == finish_like_etcd(r, go_, expected));
    CHECK(records_in(found.kvs) == expected);
    if (const auto list = list_keys(*f_.store, r)) {
      Records listed;
      for (const SharedBytes& block : list->blocks) {
        for (PbReader in(block.view()); in.next();) {
          listed.emplace_back(schema::decode_key_value(in.bytes()).value());
        }
      }
      CHECK(listed == expected);
      CHECK(std::tie(list->count, list->more, list->revision) ==
            std::tie(found.count, found.more, found.revision));
    }

    std::int64_t bytes = 0;
    for (const KeyValue& kv : found.kvs) bytes += std::ssize(kv.record);
    const Cost cost = estimate_cost(*f_.store, r);
    CHECK(cost.keys_returned >= std::ssize(found.kvs));
    CHECK(cost.bytes_returned >= bytes);
    // A count at an earlier revision may also examine a few leaves at the ends of the range.
    CHECK(cost.keys_scanned + (r.revision > 0 ? 250 : 0) >= found.keys_scanned);
  }

  void check_compare() {
    const KeyRange keys = range();
    const Compare compare{static_cast<CompareResult>(random_.below(4)),
                          static_cast<CompareTarget>(random_.below(5)),
                          keys.key,
                          keys.end,
                          random_.below(2) == 0 ? below(4) : now_ + below(2),
                          value()};
    const bool expected = holds_like_etcd(compare, records(keys, now_));
    CHECK(read_txn(*f_.store, {{compare}, {}, {}}).value().succeeded == expected);
    CHECK(apply_txn(*f_.store, {{compare}, {}, {}}).value().succeeded == expected);
  }

  SeededRandom random_;
  const GoRelease go_;
  Fixture f_;
  std::vector<std::string> names_;
  std::vector<std::string> values_;
  /// The records of each key by revision. A deletion has version 0.
  std::map<std::string, std::map<std::int64_t, schema::KeyValue>> history_;
  std::int64_t now_ = 1;
  std::int64_t compacted_ = 1;
};

TEST_CASE("ranges and compares from the index equal those that fetch every value") {
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(2, test_support::usual_share(6));
       ++seed) {
    INFO("seed ", seed);
    RangeModel model(seed, seed % 2 == 0 ? cluster::CompatLevel::k34 : cluster::CompatLevel::k37);
    for (int i = 0; i < 80; ++i) model.step();
  }
}

}  // namespace
}  // namespace truss::mvcc
