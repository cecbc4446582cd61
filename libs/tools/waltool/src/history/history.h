#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/mvcc/requests.h"
#include "truss/schema/fingerprint.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/operation.h"

/// A member's recent writes in two forms: the requests in its WAL, and the records in its database.
/// Only the fingerprints of keys and the checksums of values are kept.
namespace truss::waltool::history {

/// Numbers the keys of a history, so that their names need not be held in memory.
using KeyId = std::uint32_t;

/// The keys from `first` to before `end`. An `end` of one zero byte means that there is no limit.
struct KeyRange {
  std::string first;
  std::string end;

  bool contains(ByteView name) const { return is_in_range(name, first, end); }
};

struct Keys {
  /// Searches all keys. Use a KeyIndex for more than a few lookups.
  std::optional<KeyId> find(ByteView name) const {
    const auto found = std::ranges::find(fingerprints, schema::fingerprint(name));
    if (found == fingerprints.end()) return std::nullopt;
    return static_cast<KeyId>(found - fingerprints.begin());
  }

  std::vector<schema::Fingerprint> fingerprints;  ///< indexed by KeyId
  std::vector<KeyRange> ranges;
};

/// The names of selected keys.
class KeyNames {
 public:
  void add(KeyId key, ByteView name) {
    if (places_.try_emplace(key, bytes_.size(), name.size()).second) bytes_ += name;
  }
  /// Returns an empty name if it was not added. The next add() invalidates the result.
  ByteView operator[](KeyId key) const {
    const auto found = places_.find(key);
    if (found == places_.end()) return {};
    return ByteView(bytes_).substr(found->second.first, found->second.second);
  }

 private:
  std::string bytes_;
  absl::flat_hash_map<KeyId, std::pair<std::size_t, std::size_t>> places_;  ///< offset and size
};

/// Finds keys by name, and adds new ones to `keys`, which must be empty at first.
class KeyIndex {
 public:
  explicit KeyIndex(Keys& keys)
      : keys_(keys), ids_(0, ByFingerprint{&keys}, ByFingerprint{&keys}) {}

  /// Returns nullopt for a new key, unless it `adds` that key.
  std::optional<KeyId> find(ByteView name, bool adds) {
    const schema::Fingerprint key = schema::fingerprint(name);
    if (next_ < keys_.fingerprints.size() && keys_.fingerprints[next_] == key) return next_++;
    const auto add = [&](const auto& construct) {
      keys_.fingerprints.push_back(key);
      construct(static_cast<KeyId>(keys_.fingerprints.size() - 1));
    };
    const auto found = adds ? ids_.lazy_emplace(key, add) : ids_.find(key);
    if (found == ids_.end()) return std::nullopt;
    next_ = *found;
    return next_++;
  }
  /// Returns the position of the new range in Keys::ranges.
  KeyId add_range(ByteView first, ByteView end) {
    keys_.ranges.push_back({std::string(first), std::string(end)});
    return static_cast<KeyId>(keys_.ranges.size() - 1);
  }

 private:
  /// Hashes and compares both KeyIds and fingerprints.
  struct ByFingerprint {
    using is_transparent = void;
    const schema::Fingerprint& of(KeyId key) const { return keys->fingerprints[key]; }
    static const schema::Fingerprint& of(const schema::Fingerprint& key) { return key; }
    std::size_t operator()(const auto& key) const { return of(key).low; }
    bool operator()(const auto& a, const auto& b) const { return of(a) == of(b); }

    const Keys* keys;
  };

  Keys& keys_;
  absl::flat_hash_set<KeyId, ByFingerprint, ByFingerprint> ids_;
  /// The database often lists keys in the order of the WAL, so this key is tried before `ids_`.
  KeyId next_ = 0;
};

/// The positions in an array, grouped by the keys of its elements.
class KeyGroups {
 public:
  using Positions = std::span<const std::uint32_t>;

  KeyGroups() = default;
  /// Groups the positions below `size` in ascending order. `key_at` returns nullopt to omit one.
  KeyGroups(const Keys& keys, std::size_t size, const auto& key_at)
      : begins_(keys.fingerprints.size() + 1) {
    for (std::size_t n = 0; n < size; ++n)
      if (const std::optional<KeyId> key = key_at(n)) ++begins_[*key];
    std::partial_sum(begins_.begin(), begins_.end(), begins_.begin());
    positions_.resize(begins_.back());
    for (auto n = static_cast<std::uint32_t>(size); n-- > 0;)
      if (const std::optional<KeyId> key = key_at(n)) positions_[--begins_[*key]] = n;
  }

  Positions operator[](KeyId key) const {
    return {positions_.data() + begins_[key], positions_.data() + begins_[key + 1]};
  }
  /// Returns the positions of one key after another.
  Positions all() const { return positions_; }
  /// Orders the positions of each key by the result of `projection`.
  void sort(const auto& projection) {
    for (std::size_t key = 0; key + 1 < begins_.size(); ++key) {
      std::ranges::sort(positions_.data() + begins_[key], positions_.data() + begins_[key + 1], {},
                        projection);
    }
  }

 private:
  std::vector<std::uint32_t> begins_;
  std::vector<std::uint32_t> positions_;
};

/// A compare or a write in a request.
struct Step {
  enum class Kind : std::uint8_t { kCompare, kPut, kDelete, kRevoke };

  std::uint64_t digest = 0;  ///< the size and the checksum of the value
  std::int64_t number = 0;   ///< a lease, or the operand of a compare
  KeyId key = 0;             ///< if `is_range`, a position in Keys::ranges; unused for kRevoke
  Kind kind{};
  std::uint8_t target = 0;  ///< see compare()
  std::uint8_t result = 0;
  bool is_range : 1 = false;
  bool on_success : 1 = true;    ///< the branch of the outermost transaction
  bool nested : 1 = false;       ///< it also depends on the compares of an inner transaction
  bool keeps_value : 1 = false;  ///< the put has `ignore_value`
  bool keeps_lease : 1 = false;  ///< the put has `ignore_lease`

  mvcc::Compare compare() const {
    return {.result = static_cast<mvcc::CompareResult>(result),
            .target = static_cast<mvcc::CompareTarget>(target),
            .number = number};
  }
  /// Whether the step requires a single key's field `field` to equal `number`.
  bool requires_equal(mvcc::CompareTarget field) const {
    return kind == Kind::kCompare && compare().target == field &&
           compare().result == mvcc::CompareResult::kEqual && !is_range;
  }

  friend bool operator==(const Step&, const Step&) = default;
};

/// An entry that may change keys. Without steps, it stands for an entry that may have written
/// anything.
struct Request {
  raft::Index index{};
  const Step* first_step = nullptr;
  std::uint32_t step_count = 0;
  bool under_alarm = false;  ///< an alarm may have been active
  bool may_fail = false;     ///< it may have been rejected, for example for a lease or a permission
  /// Nothing that the WAL or the database shows can have rejected it: it needs no lease or previous
  /// record, and no alarm and no change of users follows it. This holds even for a wrong database.
  bool unhindered = false;
  /// The request repeats the compare-and-swap of the previous entry, so it cannot write.
  bool futile = false;

  /// The compares come first.
  std::span<const Step> steps() const { return {first_step, step_count}; }
  bool conditional() const { return step_count > 0 && first_step->kind == Step::Kind::kCompare; }
  bool puts_unconditionally() const;
  /// Whether it has created a revision, whatever the keys were.
  bool always_writes() const { return !may_fail && puts_unconditionally(); }
};
using Requests = std::span<const Request>;

/// The numbers in a record besides its revision.
struct RecordFields {
  std::int64_t create_revision = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;

  friend bool operator==(const RecordFields&, const RecordFields&) = default;
};

/// A record of the bucket `key`.
struct Record {
  std::int64_t revision = 0;
  std::uint64_t digest = 0;
  KeyId key = 0;
  std::uint32_t fields : 30 = 0;  ///< see History::fields_of()
  bool tombstone : 1 = false;
  bool wrong_mod_revision : 1 = false;
};

/// The spans and pointers refer to the vectors of the same History, so it must not be copied.
struct History {
  /// Entries that are further from `applied` are not read.
  static constexpr std::uint64_t kMaxEntries = 2'000'000;
  /// The size limit of `newest`.
  static constexpr std::int64_t kMaxNewest = 256;

  History() = default;
  History(History&&) = default;
  History& operator=(History&&) = default;

  raft::Index after{};        ///< the entries after this one, up to `applied`, are all readable
  raft::Index applied{};      ///< the database's consistent index
  Requests readable;          ///< the requests of those entries
  Requests requests;          ///< the end of `readable`, after the last entry with unknown effects
  Requests newer;             ///< the requests after `applied`
  bool complete = false;      ///< `requests` began on an empty database
  bool newer_opaque = false;  ///< an entry after `applied` is missing from `newer`
  bool near_fault = false;    ///< the segment of the entry `applied` is corrupt before that entry

  std::int64_t revision = 1;  ///< after the entry `applied`
  std::int64_t floor = 1;     ///< the records show the exact keys at this revision and later ones
  /// The records that the requests may have created or read, in the order of their revisions.
  std::vector<Record> records;
  /// The first record of `revision` and of each revision before it, until one has none.
  std::vector<const Record*> newest;
  std::uint64_t values = 0;  ///< the number of puts in the database, including those left out

  Keys keys;
  KeyNames deleted_names;  ///< of the tombstones, if there are ranges to compare them with
  KeyGroups records_by_key;
  KeyGroups puts_by_key;  ///< the puts of `requests` and `newer`, ordered by digest and lease
  absl::flat_hash_set<KeyId> keeping;  ///< one of those puts has `ignore_value`
  std::vector<Step> steps;
  std::vector<Request> all_requests;
  std::vector<RecordFields> record_fields;

  std::span<const Record> records_of(std::int64_t at) const;
  RecordFields fields_of(const Record& record) const;
  /// Returns the positions in `steps` of the puts that have the key and the value of `record`. For
  /// all records, call it in the order of `records_by_key`, so that a key's steps stay in the
  /// cache.
  KeyGroups::Positions puts_of(const Record& record) const;
  /// Returns the put that `key` had at the revision `at`, or null. `at` is at least `floor`.
  const Record* live(KeyId key, std::int64_t at) const;
  /// Returns whether all compares of `request` hold at the revision `at`, or nullopt if the records
  /// cannot show that.
  std::optional<bool> succeeds(const Request& request, std::int64_t at) const;
};

/// Reads `dir.wal` and `dir.db` without a lock, and skips the entries up to `after`.
/// *Errors:* kCorruption for the database; I/O.
Result<History> read_history(FileSystem& fs, const DataDir& dir, raft::Index after);
/// Skips the bootstrap entries of a restored cluster, and those that a leader's snapshot replaced.
Result<History> read_history(FileSystem& fs, const Evidence& evidence);
/// Treats exactly the entries `range` as applied, for a database whose consistent index is in
/// doubt. Only the steps and the records of the result are reliable.
Result<History> read_history(FileSystem& fs, const DataDir& dir, IndexRange range);

/// Reads the files again for the names of the keys `wanted`. *Errors:* those of read_history().
Result<KeyNames> read_names(FileSystem& fs, const DataDir& dir, const Keys& keys,
                            std::span<const KeyId> wanted);

}  // namespace truss::waltool::history
