#include "truss/recovery/history_comparison.h"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <utility>

#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

/// The comparison that shows whether two databases have forked.
namespace truss::recovery::history_comparison_test {

TEST_CASE(
    "lost commit: only different records or a lower revision show that databases have forked") {
  // Each letter is the value of a revision. A dot is a missing record, and a dash is a deletion.
  const auto history = [](std::uint64_t index, const std::string& values) {
    const auto revision = static_cast<std::int64_t>(values.size());
    return History{
        {.index = index, .revision = revision}, [values](const RecordQuery& query) {
          RecordChunk chunk{.next = query.end};
          for (std::size_t i = 0; i < values.size(); ++i) {
            const schema::RevisionKey key({static_cast<std::int64_t>(i + 1), 0}, values[i] == '-');
            const BucketPosition at{false, std::string(key.view())};
            if (values[i] != '.' && query.from <= at && at < query.end)
              chunk.records.emplace_back(at.key, values.substr(i, 1));
          }
          return chunk;
        }};
  };
  const History own = history(10, "ab.d");
  for (const std::string same : {"abcd", "abxdef", "....e", "a..d", ""}) {
    CHECK_FALSE(have_forked(own, history(20, same)));
  }
  for (const std::string forked : {"abcx", "xbcde", ".x..e", "abc-", "abc"}) {
    CHECK(have_forked(own, history(20, forked)));
  }
  CHECK_FALSE(have_forked(own, history(5, "ab")));
  const std::string equal(1000, 'e');
  CHECK_FALSE(have_forked(history(10, "a" + equal), history(20, "b" + equal)));
  CHECK(have_forked(history(10, "a" + equal), history(20, "b" + std::string(1000, '.'))));
}

TEST_CASE("lost commit: a key's creation shows a fork only if the key must be live") {
  // Each letter puts that key, and its capital deletes the key. A question mark is a corrupt page.
  const auto history = [](const std::string& writes, std::int64_t compacted) {
    std::map<std::int64_t, std::pair<std::string, std::string>> records;
    std::map<char, schema::KeyValue> live;
    std::int64_t revision = 0;
    for (const char write : writes) {
      const bool deletes = write >= 'A' && write <= 'Z';
      const char name = deletes ? static_cast<char>(write - 'A' + 'a') : write;
      schema::KeyValue& kv = live[name];
      if (++revision <= compacted) records.erase(kv.mod_revision);
      if (deletes) kv = {};
      kv.key = name;
      if (!deletes) kv.mod_revision = revision;
      if (!deletes && kv.create_revision == 0) kv.create_revision = revision;
      if (deletes && revision <= compacted) continue;
      records[revision] = {std::string(schema::RevisionKey({revision, 0}, deletes).view()),
                           std::string(schema::encode_key_value(kv.view()).view())};
    }
    const auto hole = static_cast<std::int64_t>(writes.find('?') + 1);
    return History{{.index = writes.size(), .revision = revision},
                   [records, hole](const RecordQuery& query) {
                     const BucketPosition after_hole = BucketPosition::after_revision(hole);
                     if (hole > 0 && query.from < after_hole) return RecordChunk{true, after_hole};
                     RecordChunk chunk{.next = query.end};
                     for (const auto& record : records) {
                       const BucketPosition at{false, record.second.first};
                       if (query.from <= at && at < query.end)
                         chunk.records.push_back(record.second);
                     }
                     return chunk;
                   }};
  };
  CHECK(have_forked(history("abc", 0), history("axxxx", 5)));
  CHECK(have_forked(history("a?bc", 0), history("ayxxxY", 6)));
  CHECK_FALSE(have_forked(history("a?bc", 0), history("axbcxbc", 7)));
  // No two states of one history differ, whatever either has compacted.
  int alarms = 0;
  for (int n = 0; n < 4 * 4 * 4 * 4 * 4; ++n) {
    std::string writes;
    for (int digits = n; writes.size() < 5; digits /= 4) writes += "abAB"[digits % 4];
    for (std::int64_t length = 1; length < 5; ++length) {
      for (const std::int64_t own_compacted : {std::int64_t{0}, length}) {
        const History own = history(writes.substr(0, length), own_compacted);
        for (const std::int64_t compacted : {3, 5})
          alarms += have_forked(own, history(writes, compacted)) ? 1 : 0;
      }
    }
  }
  CHECK(alarms == 0);
}

}  // namespace truss::recovery::history_comparison_test
