#include <algorithm>
#include <map>
#include <optional>

#include "fixture.h"
#include "truss/common/crc32c.h"
#include "truss/common/random.h"

using namespace truss;
using namespace truss::mvcc;

namespace {

/// One change, as the slow reference remembers it, for ever.
struct Change {
  Revision revision;
  bool tombstone = false;
  schema::KeyValue kv;
};

/// The store as a list of all changes: every question is answered by reading it from the start.
class Model {
 public:
  std::int64_t current = 1;
  std::int64_t compacted = -1;

  void begin() { sub_ = 0; }
  void put(const std::string& key, const std::string& value) {
    const auto old = at(key, current + 1);
    schema::KeyValue kv;
    kv.key = key;
    kv.value = value;
    kv.mod_revision = current + 1;
    kv.create_revision = old ? old->create_revision : current + 1;
    kv.version = old ? old->version + 1 : 1;
    changes_.push_back({{current + 1, sub_++}, false, kv});
  }
  std::int64_t erase(const std::string& key, const std::string& end) {
    const auto found = range(key, end, current + 1);
    for (const schema::KeyValue& kv : found) {
      schema::KeyValue dead;
      dead.key = kv.key;
      changes_.push_back({{current + 1, sub_++}, true, dead});
    }
    return static_cast<std::int64_t>(found.size());
  }
  void finish() {
    if (sub_ > 0) ++current;
  }
  std::optional<schema::KeyValue> at(const std::string& key, std::int64_t revision) const {
    std::optional<schema::KeyValue> out;
    for (const Change& change : changes_) {
      if (change.kv.key != key || change.revision.main > revision) continue;
      if (change.tombstone)
        out.reset();
      else
        out = change.kv;
    }
    return out;
  }
  std::vector<schema::KeyValue> range(const std::string& key, const std::string& end,
                                      std::int64_t revision) const {
    std::map<std::string, std::optional<schema::KeyValue>> live;
    for (const Change& change : changes_) {
      const std::string& k = change.kv.key;
      const bool inside = end.empty() ? k == key : k >= key && (end == kAll || k < end);
      if (!inside || change.revision.main > revision) continue;
      live[k] = change.tombstone ? std::nullopt : std::optional(change.kv);
    }
    std::vector<schema::KeyValue> out;
    for (auto& [k, kv] : live)
      if (kv) out.push_back(*kv);
    return out;
  }
  /// The formula of the format page, read literally.
  std::uint32_t hash(std::int64_t revision) const {
    std::map<std::string, Change> newest;
    for (const Change& change : changes_)
      if (change.revision.main <= revision) newest[change.kv.key] = change;
    std::erase_if(newest, [](const auto& entry) { return entry.second.tombstone; });
    std::uint32_t crc = crc32c("key");
    for (const Change& change : changes_) {
      if (change.revision.main > revision) continue;
      const auto it = newest.find(change.kv.key);
      const bool kept = it != newest.end() && it->second.revision == change.revision;
      if (change.revision.main <= compacted && !newest.empty() && !kept) continue;
      if (change.tombstone && change.revision.main == compacted) continue;
      if (change.revision.main <= compacted && newest.empty() && gone(change)) continue;
      crc = crc32c(RevisionKey(change.revision, change.tombstone).view(), crc);
      crc = crc32c(schema::encode_key_value(change.kv.view()).view(), crc);
    }
    return crc;
  }

 private:
  /// True if the compaction has deleted the record for good.
  bool gone(const Change& change) const {
    std::optional<Change> newest;
    for (const Change& other : changes_)
      if (other.kv.key == change.kv.key && other.revision.main <= compacted) newest = other;
    return !newest || newest->tombstone || newest->revision != change.revision;
  }

  std::vector<Change> changes_;
  std::int64_t sub_ = 0;
};

/// Does the same at random to store and model, and compares.
class Comparison {
 public:
  explicit Comparison(std::uint64_t seed)
      : random_(seed),
        fixture_({.compaction_batch_limit = 7, .lookup_slice = 1 + seed % 5}, seed) {}

  void run(int steps) {
    for (int i = 0; i < steps; ++i) step();
    compare_range();
    compare_hash();
  }

 private:
  std::string key() { return "k" + std::to_string(random_.below(12)); }
  std::string end() {
    switch (random_.below(4)) {
      case 0:
        return key();
      case 1:
        return std::string(kAll);
      default:
        return "";
    }
  }

  void step() {
    switch (random_.below(14)) {
      case 0:
        return txn();
      case 1:
        return erase();
      case 2:
        return compact();
      case 3:
        return compare_hash();
      case 4:
        return random_.below(4) == 0 ? fixture_.reopen() : wait();
      case 5:
        return fixture_.backend->force_commit();
      case 6:
      case 7:
      case 8:
        return compare_range();
      default:
        return put();
    }
  }
  void wait() { fixture_.world.run_for(std::chrono::milliseconds(random_.below(150))); }

  void put() {
    const std::string k = key(), v(random_.below(30), 'v');
    model_.begin();
    model_.put(k, v);
    model_.finish();
    CHECK(fixture_.put(k, v) == model_.current);
  }
  void erase() {
    const std::string k = key(), e = end();
    model_.begin();
    const std::int64_t deleted = model_.erase(k, e);
    model_.finish();
    CHECK(fixture_.del(k, e) == deleted);
    CHECK(fixture_.store->current_revision() == model_.current);
  }
  void txn() {
    const std::string a = key(), b = key() + "x", d = key();
    if (a == d) return;
    const std::int64_t version = static_cast<std::int64_t>(random_.below(3));
    const auto old = model_.at(d, model_.current);
    const bool succeeds = (old ? old->version : 0) == version;
    model_.begin();
    if (succeeds) {
      model_.put(a, "1");
      model_.put(b, "2");
      model_.erase(d, "");
    }
    model_.finish();
    const auto result = apply_txn(*fixture_.store, {{{.key = d, .number = version}},
                                                    {{PutRequest{.key = a, .value = "1"}},
                                                     {PutRequest{.key = b, .value = "2"}},
                                                     {DeleteRangeRequest{.key = d}}},
                                                    {}});
    REQUIRE(result);
    CHECK(result->succeeded == succeeds);
    CHECK(result->revision == model_.current);
  }
  void compact() {
    if (random_.below(3) != 0) return;
    const std::int64_t span = model_.current - model_.compacted;
    const std::int64_t at =
        model_.compacted +
        static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(span) + 2));
    const auto result = fixture_.store->compact(at);
    CHECK(result.has_value() == (at > model_.compacted && at <= model_.current));
    if (result) model_.compacted = at;
    if (random_.below(2) == 0) wait();
  }
  void compare_hash() {
    // While slices run, an all-deleted store may still hold records that the formula counts, in
    // real etcd too; so let them finish.
    fixture_.world.run_for(std::chrono::seconds(20));
    const std::int64_t at = random_revision();
    const auto hash = fixture_.store->hash_kv(at);
    const std::int64_t oldest = model_.compacted;
    if (at > 0 && at < oldest) {
      CHECK_FALSE(hash);
      return;
    }
    REQUIRE(hash);
    CHECK_MESSAGE(hash->hash == model_.hash(at == 0 ? model_.current : at), at);
  }
  std::int64_t random_revision() {
    if (random_.below(3) == 0) return 0;
    const std::int64_t low = std::max<std::int64_t>(1, model_.compacted - 2);
    return low + static_cast<std::int64_t>(
                     random_.below(static_cast<std::uint64_t>(model_.current - low + 1)));
  }
  void compare_range() {
    const std::string k = key(), e = end();
    RangeRequest request{.key = k, .range_end = e, .revision = random_revision()};
    request.limit = static_cast<std::int64_t>(random_.below(4));
    request.sort_order = static_cast<SortOrder>(random_.below(3));
    request.keys_only = random_.below(3) == 0;
    request.count_only = random_.below(4) == 0;
    if (random_.below(3) == 0)
      request.min_mod_revision = static_cast<std::int64_t>(random_.below(20));
    const auto got = fixture_.store->range(request);
    if (request.revision > 0 && request.revision < model_.compacted) {
      CHECK(errors::is(got.error(), errors::compacted()));
      return;
    }
    REQUIRE(got);
    compare(request, *got,
            model_.range(k, e, request.revision == 0 ? model_.current : request.revision));
  }
  void compare(const RangeRequest& request, const RangeResult& got,
               std::vector<schema::KeyValue> want) {
    CHECK(got.count == static_cast<std::int64_t>(want.size()));
    if (request.count_only) want.clear();
    std::erase_if(want, [&](const auto& kv) { return kv.mod_revision < request.min_mod_revision; });
    if (request.sort_order == SortOrder::kDescend) std::reverse(want.begin(), want.end());
    const bool more = request.limit > 0 && want.size() > static_cast<std::size_t>(request.limit);
    if (more) want.resize(static_cast<std::size_t>(request.limit));
    CHECK(got.more == more);
    REQUIRE(got.kvs.size() == want.size());
    for (std::size_t i = 0; i < want.size(); ++i) {
      if (request.keys_only) want[i].value.clear();
      CHECK(got.kvs[i].kv == want[i].view());
    }
  }

  SeededRandom random_;
  Fixture fixture_;
  Model model_;
};

}  // namespace

TEST_CASE("the store does what a slow reference does") {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    INFO("seed ", seed);
    Comparison(seed).run(400);
  }
}
