#pragma once

#include <absl/container/inlined_vector.h>

#include <optional>
#include <span>
#include <vector>

#include "store/range_plan.h"
#include "store/store_impl.h"
#include "truss/mvcc/key_list.h"

namespace truss::mvcc {

/// Executes one range request or compare at one revision. It filters, sorts and truncates in the
/// key index, and fetches a record only if the result or the order needs a field that the index
/// lacks. It releases the store's lock after every slice of keys, and while it sorts or fetches.
///
/// The steps of read():
/// 1. collect() scans the index for the matching keys.
/// 2. complete_matches() fetches the records that a filter or the sort needs.
/// 3. The matches are sorted, and truncated to the limit.
/// 4. load_keys() or load_values() builds the result.
///
/// Errors: kAborted if the store switched to another database meanwhile; kCorruption.
class RangeReader {
 public:
  /// `lock` is held, and may be held or released afterwards.
  RangeReader(Store::Impl& store, Store::Impl::ReadLock& lock, Revision at)
      : store_(store), lock_(lock), at_(at), database_(store.generation) {}

  /// Ignores the request's revision, and does not set that of the result.
  Result<RangeResult> read(const RangeRequest& request, Store::Impl::Values values);
  /// Like read(), for mvcc::list_keys.
  std::optional<KeyList> list_keys(const RangeRequest& request, const RangePlan& plan);
  /// Stops at the first key that fails the compare.
  Result<CompareOutcome> compare(const Compare& compare);

 private:
  /// A key that is live at the revision. `pin_` keeps compactions from freeing its entry.
  struct Match {
    const KeyEntry* entry;  ///< null once a filter has rejected the key's record
    std::int64_t order;     ///< the field to sort by, or the position of the record in `records_`
  };
  using Revisions = absl::InlinedVector<Revision, 1>;
  /// The records to fetch, and the position in a list that each of them belongs to.
  struct Missing {
    void add(std::size_t position, const KeyEntry::Item& item) {
      positions.push_back(position);
      revisions.push_back(item.revision());
    }
    std::vector<std::size_t> positions;
    Revisions revisions;
  };

  /// Pins the revision against compaction, and releases the lock.
  void unlock();
  /// Errors: kAborted if the database has been replaced.
  Result<> lock();
  /// Lets waiting writers in.
  Result<> relock();
  /// Releases the lock, and replaces `records_`.
  Result<> fetch_records(std::span<const Revision> revisions);

  /// Calls visit(entry, item) for the live keys among the scan's next `most` entries. Returns false
  /// as soon as `visit` does.
  template <class Visit>
  bool visit_slice(IndexScan& scan, std::size_t most, Visit&& visit);
  /// Returns the number of keys in the range.
  Result<std::int64_t> count(const KeyRange& range);
  /// Counts the keys of the next `most` entries, or of all remaining ones.
  void count_slice(IndexScan& scan, std::size_t most);
  Result<std::int64_t> count_rest(IndexScan scan);
  /// Fills `matches_` with the first two keys in the order of creation, if that order is known.
  /// Otherwise it returns false, and creates `order` if the caller's scan should fill it.
  bool collect_first_created(const RangeRequest& request, const RangePlan& plan,
                             std::optional<CreationOrder>& order);
  /// Fills `matches_`. Returns the number of keys in the range.
  Result<std::int64_t> collect(const RangeRequest& request, const RangePlan& plan,
                               Missing& missing);
  Result<> complete_matches(const RangeRequest& request, const RangePlan& plan,
                            const Missing& missing);
  void sort_matches(const RangePlan& plan);
  Result<> load_values(Store::Impl::Values values, RangeResult& result);
  Result<> load_keys(std::vector<KeyValue>& kvs);
  /// Encodes one slice of the matches, from kvs.size() on, into one block of memory.
  void encode_keys(std::vector<KeyValue>& kvs, Missing& missing) const;
  const KeyEntry::Item& item_of(std::size_t match) const;
  std::size_t slice_keys() const { return std::max<std::size_t>(store_.options.lookup_slice, 1); }

  Store::Impl& store_;
  Store::Impl::ReadLock& lock_;
  const Revision at_;
  const std::uint64_t database_;  ///< the store's `generation` when the read began
  std::optional<Store::Impl::Pin> pin_;
  KeyTree::Entries slice_;
  absl::InlinedVector<Match, 1> matches_;
  std::shared_ptr<const void> pages_;  ///< keeps `records_` valid
  std::vector<KeyValue> records_;
  std::int64_t keys_scanned_ = 0;
  std::int64_t values_fetched_ = 0;
};

}  // namespace truss::mvcc
