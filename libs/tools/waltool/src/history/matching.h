#pragma once

#include "history/history.h"

/// Links WAL entries to database revisions. The WAL has no revision numbers, and the database has
/// no index for each revision. However, each revision is created by exactly one entry, and
/// revisions are in the order of their entries.
namespace truss::waltool::history {

/// The first and the last position in History::requests that can have created a revision.
struct Origin {
  std::int64_t revision = 0;
  std::ptrdiff_t first = 0;
  std::ptrdiff_t last = 0;

  bool certain() const { return first == last; }
};

/// Finds the WAL request that created each database revision. A request "fits" a revision if it can
/// have written all of its records. A backward pass finds the latest fitting request, and a forward
/// pass the earliest one.
/// Limitation: if the WAL starts with a failed retry of a write that precedes the WAL, the retry is
/// mistaken for that write, because no file shows the difference.
class Matching {
 public:
  explicit Matching(const History& past);

  /// The revisions that still have records and that fit a request, in ascending order.
  const std::vector<Origin>& origins() const { return origins_; }
  /// Returns the possible positions for any revision. Without records, they follow from those of
  /// the neighboring revisions. A negative position stands for a request older than
  /// History::requests.
  Origin origin_of(std::int64_t revision) const;
  /// The requests have created this revision and all later ones, whether or not their records fit.
  std::int64_t logged_from() const { return logged_from_; }
  /// Returns the only request that can have created a revision that has records, or null.
  const Request* request_of(std::int64_t revision) const;
  /// Whether one branch of the request can have created the revision. A value that is nowhere in
  /// the WAL fits any put of its key, so that a corrupt value does not end the matching.
  bool fits(const Request& request, bool success, std::span<const Record> revision) const;

 private:
  const Request& at(std::ptrdiff_t request_position) const {
    return past_.requests[static_cast<std::size_t>(request_position)];
  }
  /// Whether no put in the WAL can have written the record's value to its key.
  bool is_absent_from_wal(const Record& record) const;
  bool has_record_absent_from_wal(const Origin& origin) const;
  bool creates(const Step& step, const Record& record) const;
  bool fits(std::ptrdiff_t request_position, std::span<const Record> revision) const;
  void match_backward();
  void find_logged_from();
  void match_forward();

  const History& past_;
  std::vector<Origin> origins_;
  std::int64_t logged_from_ = INT64_MAX;
};

/// Whether the request writes the key and the value of `record`, in any branch.
bool may_have_written(const History& past, const Request& request, const Record& record);
/// Whether the request has created a revision, even if the database has another history.
inline bool must_write(const Request& request) {
  return request.unhindered && request.puts_unconditionally();
}

struct NewestMatch {
  std::size_t revisions = 0;  ///< the most revisions of History::newest that the requests explain
  const Request* lacking = nullptr;  ///< a request whose write has no place among those revisions
};

/// Checks that `requests` can have ended with the revisions History::newest. Unlike Matching, this
/// function does not assume that the files belong together, so it evaluates no compare.
/// \param any_end  allow the database to end at any of the requests, not only at the last one
NewestMatch match_newest(const History& past, Requests requests, bool any_end);

/// An entry and the revision that it created.
struct Link {
  raft::Index index{};
  std::int64_t revision = 0;
};

/// Returns the links that need no neighboring revision, newest first: the key, value and lease
/// occur in exactly one put and one record. Omits the links that contradict the order of newer
/// ones.
std::vector<Link> unique_links(const History& past);

}  // namespace truss::waltool::history
