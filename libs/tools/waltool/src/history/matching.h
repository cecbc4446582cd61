#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "history/history.h"

namespace truss::waltool::history {

/// The first and the last position in History::requests that can have created a revision.
struct Origin {
  std::int64_t revision = 0;
  std::span<const Record> records{};
  std::ptrdiff_t first = 0;
  std::ptrdiff_t last = 0;

  bool certain() const { return first == last; }
};

/// Finds the WAL request that created each database revision. The WAL has no revision numbers, but
/// revisions are in the order of their requests. A request "fits" a revision if it can have written
/// all of its records. A backward pass finds the latest fitting request, and a forward pass the
/// earliest one.
/// Limitation: if the WAL starts with a failed retry of a write that precedes the WAL, the retry is
/// mistaken for that write, because no file shows the difference.
class Matching {
 public:
  /// How often the WAL puts each key with each value.
  using PutCounts = absl::flat_hash_map<std::pair<const Key*, std::uint64_t>, std::int64_t>;

  explicit Matching(const History& past);

  /// The revisions that still have records and that fit a request, in ascending order.
  const std::vector<Origin>& origins() const { return origins_; }
  /// Returns the possible positions for any revision. Without records, they follow from those of
  /// the neighboring revisions. A negative position stands for a request older than
  /// History::requests.
  Origin origin_of(std::int64_t revision) const;
  /// The requests have created this revision and all later ones, whether or not their records fit.
  std::int64_t logged_from() const { return logged_from_; }
  const PutCounts& puts() const { return puts_; }
  /// Whether a put of `key` has `ignore_value`.
  bool may_keep_value(const Key* key) const { return keeping_.contains(key); }
  /// Whether one branch of the request can have created the revision. A value that is nowhere in
  /// the WAL fits any put of its key, so that a corrupt value does not end the matching.
  bool fits(const Request& request, bool success, const Origin& origin) const;

 private:
  const Request& at(std::ptrdiff_t request_position) const {
    return past_.requests[static_cast<std::size_t>(request_position)];
  }
  /// Whether no put in the WAL can have written the record's value to its key.
  bool is_absent_from_wal(const Record& record) const;
  bool has_record_absent_from_wal(const Origin& origin) const;
  bool creates(const Step& step, const Record& record) const;
  bool fits(std::ptrdiff_t request_position, const Origin& origin) const;
  void match_backward();
  void find_logged_from();
  void match_forward();

  const History& past_;
  PutCounts puts_;
  absl::flat_hash_set<const Key*> keeping_;
  std::vector<Origin> origins_;
  std::int64_t logged_from_ = INT64_MAX;
};

}  // namespace truss::waltool::history
