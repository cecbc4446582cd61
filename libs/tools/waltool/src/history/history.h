#pragma once

#include <absl/container/inlined_vector.h>
#include <absl/container/node_hash_map.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "request.h"
#include "truss/mvcc/requests.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"

/// A member's recent writes in two forms: the requests in its WAL, and the records in its database.
/// Only the checksums of values are kept.
namespace truss::waltool::history {

/// The name of a key, and the positions of its records in History::records. Equal keys have the
/// same address.
using Key = std::pair<const std::string, absl::InlinedVector<std::size_t, 2>>;
using Keys = absl::node_hash_map<std::string, Key::second_type>;

/// Returns the size and the checksum of a value.
std::uint64_t digest_of(ByteView value);

/// A compare or a write in a request.
struct Step {
  enum class Kind : std::uint8_t { kCompare, kPut, kDelete, kRevoke };
  Kind kind{};
  bool on_success = true;    ///< the branch of the outermost transaction
  bool nested = false;       ///< it also depends on the compares of an inner transaction
  bool keeps_value = false;  ///< the put has `ignore_value`
  bool keeps_lease = false;  ///< the put has `ignore_lease`
  mvcc::CompareTarget target{};
  mvcc::CompareResult result{};
  const Key* key = nullptr;
  const Key* end = nullptr;  ///< null for a single key
  std::uint64_t digest = 0;
  std::int64_t number = 0;  ///< a lease, or the operand of a compare

  bool covers(ByteView name) const;
  friend bool operator==(const Step&, const Step&) = default;
};

/// An entry that may change keys. The compares come first.
struct Request {
  raft::Index index{};
  absl::InlinedVector<Step, 1> steps{};
  bool under_alarm = false;  ///< an alarm may have been active
  bool may_fail = false;     ///< it may have been rejected, for example for a lease or a permission
  /// The request repeats the compare-and-swap of the previous entry, so it cannot write.
  bool futile = false;

  bool may_write() const { return !steps.empty() && steps.back().kind != Step::Kind::kCompare; }
  bool conditional() const { return steps.front().kind == Step::Kind::kCompare; }
  /// Whether it has created a revision, whatever the keys were.
  bool always_writes() const;
};

/// Describes a request as if there were no alarm, no authentication and no known lease. The steps
/// point into `keys`.
Request steps_of(const LoggedRequest& op, Keys& keys);

/// A record of the bucket `key`.
struct Record {
  const Key* key = nullptr;
  std::int64_t revision = 0;
  std::int64_t create_revision = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::uint64_t digest = 0;
  bool tombstone = false;
  bool wrong_mod_revision = false;
};

struct History {
  /// Older entries are not read.
  static constexpr std::uint64_t kMaxEntries = 2'000'000;

  /// The requests of the consecutive entries up to `applied`, as far back as they are readable.
  std::deque<Request> requests;
  std::deque<Request> newer;  ///< those after `applied`
  bool complete = false;      ///< `requests` began on an empty database
  bool newer_opaque = false;  ///< an entry after `applied` is missing from `newer`

  raft::Index applied{};
  std::int64_t revision = 1;  ///< after the entry `applied`
  std::int64_t floor = 1;     ///< the records show the exact keys at this revision and later ones
  /// The records that the requests may have created or read, in the order of their revisions.
  std::vector<Record> records;
  std::uint64_t values = 0;  ///< the number of puts in the database, including those left out
  Keys keys;

  /// Each request creates at most one revision, so none of them has created this one or older ones.
  std::int64_t horizon() const { return revision - static_cast<std::int64_t>(requests.size()); }
  /// Returns the put that `key` had at the revision `at`, or null. `at` is at least `floor`.
  const Record* live(const Key& key, std::int64_t at) const;
  /// Returns whether all compares of `request` hold at the revision `at`, or nullopt if the records
  /// cannot show that.
  std::optional<bool> succeeds(const Request& request, std::int64_t at) const;
};

/// Reads `dir.wal` and `dir.db` without a lock. *Errors:* kCorruption for the database; I/O.
Result<History> read_history(FileSystem& fs, const DataDir& dir, const Evidence& evidence);

}  // namespace truss::waltool::history
