#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "index_helpers.h"
#include "truss/common/random.h"
#include "truss/test_support/soak.h"

/// The index that counts without looking, against one that looks at every key.
using namespace truss;
using namespace truss::mvcc;

namespace {

struct KeyChange {
  Revision revision;
  bool alive;
};

/// All that ever happened to each key.
class AllKeyChanges {
 public:
  void change(const std::string& key, Revision revision, bool alive) {
    keys_[key].push_back({revision, alive});
  }
  static std::optional<Revision> at(const std::vector<KeyChange>& changes, std::int64_t revision) {
    std::optional<Revision> out;
    for (const KeyChange& change : changes) {
      if (change.revision.main > revision) break;
      out = change.alive ? std::optional(change.revision) : std::nullopt;
    }
    return out;
  }
  std::vector<std::string> live(const KeyRange& range, std::int64_t revision) const {
    std::vector<std::string> out;
    for (const auto& [key, changes] : keys_) {
      if (range.contains(key) && at(changes, revision)) out.push_back(key);
    }
    return out;
  }
  bool lives(const std::string& key) const {
    const auto it = keys_.find(key);
    return it != keys_.end() && it->second.back().alive;
  }
  /// The oldest change that a compaction leaves of those up to it.
  static std::optional<Revision> kept(const std::vector<KeyChange>& changes,
                                      std::int64_t compacted) {
    std::optional<Revision> out;
    for (const KeyChange& change : changes) {
      if (change.revision.main > compacted) break;
      const bool stays = change.alive || change.revision.main == compacted;
      out = stays ? std::optional(change.revision) : std::nullopt;
    }
    return out;
  }
  /// Keys that a compaction leaves in the index.
  std::size_t left_by(std::int64_t compacted) const {
    std::size_t out = 0;
    for (const auto& [key, changes] : keys_) {
      if (kept(changes, compacted) || changes.back().revision.main > compacted) ++out;
    }
    return out;
  }
  /// The index as a start builds it.
  KeyIndex restored(std::int64_t compacted, std::int64_t newest) const {
    KeyTree::Builder entries;
    for (const auto& [key, changes] : keys_) {
      auto entry = KeyEntry::make(key);
      const auto oldest = kept(changes, compacted);
      for (const KeyChange& c : changes) {
        if (c.revision.main <= compacted && c.revision != oldest) continue;
        entry->restore(c.revision, !c.alive, c.revision.main, 1);
      }
      if (!entry->empty()) entries.add(std::move(entry));
    }
    return {entries.take(), newest};
  }

 private:
  std::map<std::string, std::vector<KeyChange>> keys_;
};

class IndexComparison {
 public:
  IndexComparison(std::uint64_t seed, std::uint64_t keys) : random_(seed), keys_(keys) {}

  /// Transactions of which `puts` of 10 changes are puts.
  void run(int transactions, std::uint64_t puts) {
    for (int i = 0; i < transactions; ++i) {
      ++now_;
      const std::uint64_t changes = 1 + random_.below(random_.below(20) == 0 ? 200 : 3);
      for (std::uint64_t sub = 0; sub < changes; ++sub) {
        change(key(), {now_, static_cast<std::int64_t>(sub)}, random_.below(10) < puts);
      }
      if (i % 10 == 0) compare();
    }
  }
  /// Keys that follow each other, up or down.
  void put_in_order(std::uint64_t first, int step, std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i, first += static_cast<std::uint64_t>(step)) {
      change(name(first), {++now_, 0}, true);
    }
    compare();
  }
  void delete_all() {
    ++now_;
    std::int64_t sub = 0;
    for (const std::string& key : reference_.live(kAllKeys, now_))
      change(key, {now_, sub++}, false);
    compare();
  }
  /// Slice by slice, with changes between.
  void compact(std::int64_t ago) {
    compacted_ = std::max(compacted_, now_ - ago);
    std::optional<std::string> from = std::string();
    while (from) {
      from = index_.compact(compacted_, *from, 1 + random_.below(150));
      change(key(), {++now_, 0}, true);
      compare();
    }
    CHECK(index_.size() == reference_.left_by(compacted_));
  }
  /// Ranges at older revisions that the index counted without looking at every key.
  int counted_past() const { return counted_past_; }
  void restart() {
    index_ = reference_.restored(compacted_, now_);
    compare();
  }

 private:
  static constexpr KeyRange kAllKeys{{"\0", 1}, {"\0", 1}};
  static std::string name(std::uint64_t i) {
    const std::string digits = std::to_string(i);
    return "key" + std::string(6 - digits.size(), '0') + digits;
  }
  std::string key() { return name(random_.below(keys_)); }

  void change(const std::string& key, Revision revision, bool put) {
    if (put) {
      index_.put(key, revision);
    } else if (reference_.lives(key)) {
      delete_from(index_, key, revision);
    } else {
      return;
    }
    reference_.change(key, revision, put);
  }

  void compare() {
    const std::string from = key(), to = key();
    const auto past = static_cast<std::int64_t>(random_.below(
        static_cast<std::uint64_t>(now_ - std::max<std::int64_t>(compacted_, 1) + 1)));
    for (const std::int64_t at : {now_, std::max(now_ - 1, compacted_), now_ - past}) {
      for (const KeyRange& range :
           {KeyRange{from, to}, KeyRange{from, {"\0", 1}}, KeyRange{from, {}}, kAllKeys}) {
        compare(range, at);
      }
    }
    CHECK(index_.live() == reference_.live(kAllKeys, now_).size());
    compare_found_together();
  }
  /// They stay expected, so later changes meet wrong guesses, and compactions free their entries.
  void compare_found_together() {
    std::vector<std::string> names = {"", "kez"};
    for (std::uint64_t i = random_.below(40); i > 0; --i) names.insert(names.begin(), key());
    const std::vector<ByteView> keys(names.begin(), names.end());
    std::vector<KeyEntry*> found(keys.size());
    index_.find_all(keys, found);
    index_.expect(keys);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      CHECK(found[i] == index_.find(keys[i]));
      if (i < keys.size() / 2) CHECK(index_.find_to_write(keys[i]) == found[i]);
    }
  }
  void compare(const KeyRange& range, std::int64_t at) {
    const std::vector<std::string> want = reference_.live(range, at);
    const auto count = index_.count(range, end_of_revision(at));
    if (count || at == now_) CHECK(count == static_cast<std::int64_t>(want.size()));
    if (count && at < now_) ++counted_past_;
    IndexScan scan{range, end_of_revision(at), random_.below(2) == 0, random_.below(3) == 0};
    std::vector<std::string> got = scan_keys(index_, scan, 20 + random_.below(500));
    if (scan.descending) std::ranges::reverse(got);
    CHECK(scan.counted + std::ssize(got) == std::ssize(want));
    if (!scan.count) CHECK(got == want);
    const std::uint64_t estimated = index_.measure(range, at).keys;
    CHECK(estimated >= want.size());
    if (at == now_) CHECK(estimated == want.size());
  }

  SeededRandom random_;
  const std::uint64_t keys_;
  KeyIndex index_;
  AllKeyChanges reference_;
  std::int64_t now_ = 1;
  std::int64_t compacted_ = 0;
  int counted_past_ = 0;
};

}  // namespace

TEST_CASE("the index counts any range as one that looks at every key, or leaves it to that") {
  for (std::uint64_t seed = 1;
       seed <= std::max<std::uint64_t>(2, truss::test_support::usual_share(4)); ++seed) {
    INFO("seed ", seed);
    IndexComparison c(seed, seed % 2 == 0 ? truss::test_support::usual_share(20'000) : 50);
    c.run(600, 9);
    c.compact(200);
    c.run(300, 3);
    c.compact(20);
    c.restart();
    c.run(200, 7);
    c.delete_all();
    c.compact(0);
    c.run(200, 9);
    c.compact(100);
  }
}

TEST_CASE("the index counts keys that came in order, up or down") {
  const std::uint64_t keys = truss::test_support::usual_share(80'000);
  IndexComparison c(5, keys);
  c.put_in_order(keys / 2, 1, keys / 4);
  c.put_in_order(keys / 2 - 1, -1, keys / 4);
  c.put_in_order(keys * 3 / 4 + 1, 2, keys / 10);
  c.put_in_order(keys * 19 / 20 - 2, -2, keys / 11);
  c.run(100, 5);
  CHECK(c.counted_past() > 30);
  c.delete_all();
  c.compact(0);
}
