#include "truss/recovery/history_comparison.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>

#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

namespace truss::recovery {
namespace {

/// The newest revisions come first, because a fork affects all revisions after its beginning.
constexpr std::int64_t kComparedSpans[] = {16, 256, 4096};
constexpr std::int64_t kMaxSearchedRevisions = 4096;
constexpr int kMaxComparedChunks = 16;
constexpr std::size_t kEnoughEqualRecords = 16;

/// A put and a deletion at one revision have keys that differ only after this prefix.
ByteView revision_of_record(const std::pair<std::string, std::string>& record) {
  return ByteView(record.first).substr(0, schema::kRevisionKeyBytes);
}

struct HistoryComparison {
  const History& own;
  const History& other;
  int chunks_left = kMaxComparedChunks;
  std::size_t equal_records = 0;
  HistoryMatch match{};

  /// Whether the two sides differ in a record in [from, end).
  bool differ_in(BucketPosition from, const BucketPosition& end) {
    while (from < end && chunks_left-- > 0) {
      const auto ours = own.read({own.state, schema::BucketId::kKey, from, end});
      if (!ours) return false;
      if (ours->unavailable || ours->records.empty()) {
        from = ours->next;
        continue;
      }
      const auto theirs = other.read({other.state, schema::BucketId::kKey, from, ours->next, true});
      if (!theirs) return false;
      if (differ(*ours, *theirs)) return true;
      from = theirs->next;
    }
    return false;
  }

  bool differ(const RecordChunk& ours, const RecordChunk& theirs) {
    for (const auto& record : theirs.records) {
      const ByteView revision = revision_of_record(record);
      const auto found = std::ranges::lower_bound(ours.records, revision, {}, revision_of_record);
      if (found == ours.records.end() || revision_of_record(*found) != revision) continue;
      const bool same_value = theirs.checksums ? value_checksum(found->second) == record.second
                                               : found->second == record.second;
      const BucketPosition position{false, std::string(revision)};
      if (found->first != record.first || !same_value) {
        match.difference = position;
        return true;
      }
      ++equal_records;
      match.newest_equal = std::max(match.newest_equal, position);
    }
    return false;
  }
};

/// The keys of a state's newest records.
struct RecentKeys {
  BucketPosition from;    ///< every record from here on has been read
  std::int64_t last = 0;  ///< the revision of the newest record
  absl::flat_hash_set<std::string> keys{};
};

/// Returns nullopt if a read fails, or if the records are too large.
std::optional<RecentKeys> recent_keys(const History& history, BucketPosition from) {
  const BucketPosition end = BucketPosition::after_revision(history.state.revision);
  RecentKeys recent{from};
  for (int chunks = 0; from < end; ++chunks) {
    if (chunks == kMaxComparedChunks) return std::nullopt;
    const auto chunk = history.read({history.state, schema::BucketId::kKey, from, end});
    if (!chunk) return std::nullopt;
    if (chunk->unavailable) recent = {chunk->next};
    for (const auto& [stored_key, value] : chunk->records) {
      const auto record = schema::decode_revision(stored_key);
      const auto kv = schema::decode_key_value(value);
      if (!record || !kv) return std::nullopt;
      recent.keys.emplace(kv->key);
      recent.last = record->revision.main;
    }
    from = chunk->next;
  }
  return recent;
}

/// Looks for a key that `other` has created at a revision that `own` has reached, and has updated
/// after the revision of `own`. In one history, that key is live in `own`. No compaction removes a
/// live key's newest record, so `own` must have a record of it from its creation on. Returns the
/// creation of a key that has none. Only creations after `agreed` count.
std::optional<BucketPosition> find_unknown_creation(const History& own, const History& other,
                                                    const BucketPosition& agreed) {
  const std::int64_t revision = own.state.revision;
  if (revision == 0 || other.state.revision <= revision ||
      agreed >= BucketPosition::after_revision(revision - 1)) {
    return std::nullopt;
  }
  const std::int64_t before = std::max<std::int64_t>(0, revision - kMaxSearchedRevisions);
  const auto recent = recent_keys(own, std::max(agreed, BucketPosition::after_revision(before)));
  if (!recent || recent->keys.empty()) return std::nullopt;
  BucketPosition from = BucketPosition::after_revision(revision);
  const BucketPosition end = BucketPosition::after_revision(other.state.revision);
  for (int chunks = 0; from < end && chunks < kMaxComparedChunks; ++chunks) {
    const auto chunk = other.read({other.state, schema::BucketId::kKey, from, end});
    if (!chunk) break;
    for (const auto& record : chunk->records) {
      // A deletion has no create revision.
      const auto kv = schema::decode_key_value(record.second);
      if (!kv || kv->create_revision <= 0 || kv->create_revision > recent->last) continue;
      BucketPosition creation = BucketPosition::after_revision(kv->create_revision - 1);
      if (creation >= recent->from && !recent->keys.contains(std::string(kv->key))) return creation;
    }
    from = chunk->next;
  }
  return std::nullopt;
}

}  // namespace

History history_of(DatabaseView& view) {
  return {view.state(), [&view](const RecordQuery& query) { return view.read_stored(query); }};
}

HistoryMatch match_histories(const History& own, const History& other) {
  std::int64_t last = std::min(own.state.revision, other.state.revision);
  // No entry lowers the revision. A revision of 0 is unknown.
  if (last != 0 && last < own.state.revision && other.state.index > own.state.index) {
    return {.difference = BucketPosition::after_revision(last)};
  }
  HistoryComparison comparison{own, other};
  for (const std::int64_t span : kComparedSpans) {
    if (last == 0 || comparison.equal_records >= kEnoughEqualRecords) break;
    const std::int64_t before = std::max<std::int64_t>(0, last - span);
    if (comparison.differ_in(BucketPosition::after_revision(before),
                             BucketPosition::after_revision(last))) {
      return comparison.match;
    }
    last = before;
  }
  comparison.match.difference = find_unknown_creation(own, other, comparison.match.newest_equal);
  return comparison.match;
}

bool have_forked(const History& own, const History& other) {
  return match_histories(own, other).difference.has_value();
}

bool have_forked(DatabaseView& own, FileSystem& files, const std::string& path) {
  const auto views = DatabaseView::of_file(files, path);
  if (views.empty() || !own.has_checksums()) return false;
  return have_forked(history_of(own), history_of(*views.front()));
}

}  // namespace truss::recovery
