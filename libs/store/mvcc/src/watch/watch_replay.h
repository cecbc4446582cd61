#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "truss/mvcc/backend.h"
#include "watch/change_search.h"
#include "watch/coalesced_watch.h"
#include "watch/key_range_map.h"

namespace truss::mvcc {

/// Returns a record of the bucket `key` as an event. Errors: kCorruption.
Result<Event> make_event(const ReadView::Record& record);

/// Finds the large values that earlier replays have read and that streams still hold, so that all
/// replays share one copy. It keeps no value alive. Thread: the hub's executor.
class ReplayedValues {
 public:
  /// Like make_event(), but it shares the record if possible.
  Result<Event> event_of(const ReadView::Record& record) const;
  void add(const EventList& events);

 private:
  /// By revision and the hash of the key.
  std::map<std::pair<std::int64_t, std::size_t>, std::weak_ptr<const Event>> events_;
  std::size_t prune_at_ = 64;
};

/// Gives access to the store's key index.
class IndexSource {
 public:
  /// Calls `read` with the store's lock.
  virtual void read_key_index(absl::FunctionRef<void(const KeyIndex&)> read) const = 0;

 protected:
  ~IndexSource() = default;
};

/// One pass over the history, which collects one response for each of some coalesced watches. The
/// pass runs in slices, and keeps copies of what it needs, so that it can run without the hub's
/// lock.
///
/// A pass begins by reading every record. If few of them match, it searches the key index for the
/// remaining changes, and then reads only their records.
///
/// Thread: the hub's executor.
class WatchReplay {
 public:
  /// Coalesced watches with the same filter and start revision, which get the same events.
  struct ReplayGroup {
    WatchFilter filter;
    std::int64_t from = 0;
    std::vector<std::uint64_t> serials;  ///< the coalesced watches' serial numbers
    std::vector<Event> events;
    SizedEvents result;     ///< `events`, once the pass is complete
    std::int64_t next = 0;  ///< the first revision that the result does not cover
    std::size_t revisions = 0;
    std::size_t bytes = 0;
    std::size_t max_bytes = WatchQueue::kMaxResponseBytes;
    bool full = false;  ///< the response takes no further events
  };

  /// The pass ends with the revision `current`, or earlier if it has collected many events.
  WatchReplay(std::vector<CoalescedWatch*> picked, std::int64_t current, ReplayedValues& values);

  /// Continues for well under a millisecond. `view` must hold the records from position() on.
  /// Returns whether the pass is complete. Errors: kCorruption.
  Result<bool> run_slice(ReadView& view, const IndexSource& index);

  Revision position() const { return position_; }
  /// Whether a compaction at `compacted` may have removed records that the pass still needs.
  bool is_overtaken_by(std::int64_t compacted) const {
    return position_.main < compacted && position_.main <= last_;
  }
  std::span<ReplayGroup> groups() { return groups_; }
  std::uint64_t records_read() const { return records_read_; }
  void add_time(Duration time) { time_ += time; }
  /// Returns each coalesced watch's share of the time that the slices have taken.
  Duration time_per_coalesced_watch() const { return time_ / coalesced_watches_; }

 private:
  enum class Phase : std::uint8_t { kScanning, kSearching, kFetching };

  Result<bool> scan(ReadView& view);
  void consider_search(const IndexSource& index);
  void search(const KeyIndex& index);
  void sort_wanted();
  Result<bool> fetch(ReadView& view);
  Result<> see(const ReadView::Record& record);
  void take(ReplayGroup& group, const Event& event);
  void stop_at(ReplayGroup& group, std::int64_t revision);
  void end_with(std::int64_t revision);
  void limit_memory(std::int64_t revision);
  bool are_begun_groups_full(std::int64_t revision);

  ReplayedValues& values_;
  std::int64_t last_;  ///< the revision with which the pass ends
  const std::int64_t coalesced_watches_;
  Duration time_{0};
  std::vector<ReplayGroup> groups_;
  KeyRangeMap<std::vector<ReplayGroup*>> by_key_;
  std::vector<std::int64_t> starts_;  ///< the first revision of each replay group, ascending
  std::size_t begun_ = 0;             ///< the number of `starts_` that the scan has reached
  std::size_t full_ = 0;              ///< the number of full replay groups
  Revision position_;
  std::size_t max_bytes_ = 0;   ///< of `bytes_`
  std::size_t max_events_ = 0;  ///< of `events_`
  std::size_t events_ = 0;      ///< the events that all replay groups hold
  std::size_t bytes_ = 0;       ///< the size of the records of those events
  std::size_t work_ = 0;        ///< the work done in the current slice
  std::uint64_t records_read_ = 0;

  Phase phase_ = Phase::kScanning;
  std::uint64_t reconsidered_at_ = 0;   ///< the `records_read_` of the next consider_search()
  std::size_t searched_ = 0;            ///< the number of replay groups whose changes are known
  std::optional<ChangeSearch> search_;  ///< of the next replay group
  std::vector<Revision> wanted_;        ///< the records to fetch; the next one is last
  std::size_t distinct_ = 0;            ///< the size of `wanted_` after the last sort_wanted()
};

}  // namespace truss::mvcc
