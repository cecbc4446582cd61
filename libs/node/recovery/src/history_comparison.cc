#include "truss/recovery/history_comparison.h"

#include <algorithm>

#include "truss/schema/revision.h"

namespace truss::recovery {
namespace {

/// The newest revisions come first, because a fork affects all revisions after its beginning.
constexpr std::int64_t kComparedSpans[] = {16, 256, 4096};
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
      if (found->first != record.first || !same_value) return true;
      ++equal_records;
    }
    return false;
  }
};

}  // namespace

History history_of(DatabaseView& view) {
  return {view.state(), [&view](const RecordQuery& query) { return view.read_stored(query); }};
}

bool have_forked(const History& own, const History& other, std::size_t* equal_records) {
  std::int64_t last = std::min(own.state.revision, other.state.revision);
  // No entry lowers the revision. A revision of 0 is unknown.
  if (last != 0 && last < own.state.revision && other.state.index > own.state.index) return true;
  HistoryComparison comparison{own, other};
  for (const std::int64_t span : kComparedSpans) {
    if (last == 0 || comparison.equal_records >= kEnoughEqualRecords) break;
    const std::int64_t before = std::max<std::int64_t>(0, last - span);
    if (comparison.differ_in(BucketPosition::after_revision(before),
                             BucketPosition::after_revision(last))) {
      return true;
    }
    last = before;
  }
  if (equal_records != nullptr) *equal_records = comparison.equal_records;
  return false;
}

bool have_forked(DatabaseView& own, FileSystem& files, const std::string& path) {
  const auto views = DatabaseView::of_file(files, path);
  if (views.empty() || !own.has_checksums()) return false;
  return have_forked(history_of(own), history_of(*views.front()));
}

}  // namespace truss::recovery
