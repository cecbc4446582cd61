#include "watch/watch_replay.h"

#include <algorithm>
#include <tuple>
#include <utility>

/// A replay is one pass over the history, in revision order, that collects one response for each
/// replay group. The pass is divided into slices of limited work, and each slice continues the
/// scan.
///
/// A replay group becomes full when its response reaches a limit, and a later replay continues it.
namespace truss::mvcc {
namespace {

constexpr std::size_t kMaxRevisionsBatch = 1000;  // distinct revisions of one response
/// A record, a matching replay group and kBytesPerWork bytes of an event each count as one unit of
/// work.
constexpr std::size_t kWorkPerSlice = 2000;
constexpr std::size_t kBytesPerWork = 256;
/// A pass holds as much as this many responses, whatever the number of its replay groups. It also
/// holds one event for each record of its last revision.
constexpr std::size_t kResponsesPerPass = 4;
constexpr std::size_t kMinPassBytes = 256 << 10;
constexpr std::size_t kPassBytesPerEvent = 256;
/// A smaller record is cheaper to copy than to look up.
constexpr std::size_t kMinSharedRecordBytes = 4 << 10;
/// Fetching one record takes about as long as scanning this many.
constexpr std::size_t kWorkPerFetch = 8;

std::pair<std::int64_t, std::size_t> identity_of(std::int64_t revision, ByteView key) {
  return {revision, std::hash<ByteView>()(key)};
}

}  // namespace

Result<Event> make_event(const ReadView::Record& record) {
  Event event;
  if (!record.tombstone) {
    TRUSS_ASSIGN(event.kv, KeyValue::wrap(record.owner.empty() ? SharedBytes::copy(record.value)
                                                               : record.owner));
    return event;
  }
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  event.type = Event::Type::kDelete;
  event.kv = KeyValue::encode({.key = kv.key, .mod_revision = record.revision.main});
  return event;
}

Result<Event> ReplayedValues::event_of(const ReadView::Record& record) const {
  if (record.value.size() < kMinSharedRecordBytes || !record.owner.empty())
    return make_event(record);
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  const auto known = events_.find(identity_of(record.revision.main, kv.key));
  const auto event = known != events_.end() ? known->second.lock() : nullptr;
  return event != nullptr && event->kv.record == record.value ? *event : make_event(record);
}

/// The oldest holder of a value is remembered, because it is the most likely one to have stalled.
void ReplayedValues::add(const EventList& events) {
  for (std::size_t i = 0; i < events.size(); ++i) {
    const KeyValue& kv = events[i].kv;
    if (kv.record.size() < kMinSharedRecordBytes) continue;
    std::weak_ptr<const Event>& known = events_[identity_of(kv->mod_revision, kv->key)];
    if (known.expired()) known = events.item(i);
  }
  if (events_.size() < prune_at_) return;
  std::erase_if(events_, [](const auto& entry) { return entry.second.expired(); });
  prune_at_ = std::max<std::size_t>(64, 2 * events_.size());
}

WatchReplay::WatchReplay(std::vector<CoalescedWatch*> picked, std::int64_t current,
                         ReplayedValues& values)
    : values_(values), last_(current), coalesced_watches_(std::ssize(picked)) {
  std::ranges::sort(picked, [](const CoalescedWatch* a, const CoalescedWatch* b) {
    return std::tie(a->next_revision, a->filter, a->serial) <
           std::tie(b->next_revision, b->filter, b->serial);
  });
  for (const CoalescedWatch* coalesced : picked) {
    if (groups_.empty() || groups_.back().from != coalesced->next_revision ||
        groups_.back().filter != coalesced->filter) {
      ReplayGroup& added = groups_.emplace_back();
      added.filter = coalesced->filter;
      added.from = starts_.emplace_back(coalesced->next_revision);
      added.next = current + 1;
    }
    ReplayGroup& group = groups_.back();
    group.serials.push_back(coalesced->serial);
    group.max_bytes = std::min(group.max_bytes, coalesced->stream.queue->batch_bytes());
  }
  for (ReplayGroup& group : groups_) {
    by_key_.at(group.filter.key, group.filter.end).push_back(&group);
    max_bytes_ = std::max({max_bytes_, kMinPassBytes, kResponsesPerPass * group.max_bytes});
  }
  max_events_ = max_bytes_ / kPassBytesPerEvent;
  position_ = {std::clamp<std::int64_t>(starts_.front(), 0, current + 1), 0};
}

/// A slice that searches never completes the pass. The hub can therefore still notice a compaction
/// that has removed changes from the index.
Result<bool> WatchReplay::run_slice(ReadView& view, const IndexSource& index) {
  work_ = 0;
  if (phase_ == Phase::kScanning) consider_search(index);
  if (phase_ == Phase::kSearching) {
    index.read_key_index([this](const KeyIndex& keys) { search(keys); });
    return false;
  }
  TRUSS_ASSIGN(const bool is_complete, phase_ == Phase::kScanning ? scan(view) : fetch(view));
  if (!is_complete) return false;
  for (ReplayGroup& group : groups_) {
    group.result = SizedEvents(std::move(group.events));
    values_.add(group.result.list);
  }
  return true;
}

/// Returns false if the slice's work is used up. When all begun replay groups are full, the scan
/// skips to the start of the next replay group. Each of the full replay groups' later passes would
/// otherwise read those records again.
Result<bool> WatchReplay::scan(ReadView& view) {
  bool out_of_work = false;
  bool begun_groups_full = false;
  const auto see_one = [&](const ReadView::Record& record) -> Result<bool> {
    if (record.revision.main > last_) return false;
    out_of_work = work_ >= kWorkPerSlice;
    if (out_of_work) return false;
    position_ = {record.revision.main, record.revision.sub + 1};
    TRUSS_TRY(see(record));
    begun_groups_full = are_begun_groups_full(record.revision.main);
    return !begun_groups_full;
  };
  for (;;) {
    TRUSS_TRY(view.scan(position_, {last_ + 1, 0}, see_one));
    if (!std::exchange(begun_groups_full, false) || full_ == groups_.size()) return !out_of_work;
    position_ = {starts_[begun_], 0};
  }
}

/// The search visits all keys of the watched ranges. It begins only when the scan has cost as much,
/// so a pass never takes much longer than either way alone.
void WatchReplay::consider_search(const IndexSource& index) {
  if (records_read_ <= std::max<std::uint64_t>(reconsidered_at_, kWorkPerFetch * events_)) return;
  reconsidered_at_ = 2 * records_read_;
  std::size_t keys = 0;
  index.read_key_index([&](const KeyIndex& all) {
    for (const ReplayGroup& group : groups_)
      keys += group.full ? 0 : all.entries_in({group.filter.key, group.filter.end});
  });
  if (keys <= records_read_) phase_ = Phase::kSearching;
}

void WatchReplay::search(const KeyIndex& index) {
  for (; searched_ < groups_.size(); ++searched_) {
    ReplayGroup& group = groups_[searched_];
    if (group.full) continue;
    if (!search_) search_.emplace(group.filter, std::max(position_, {group.from, 0}), group.next);
    if (work_ < kWorkPerSlice) work_ += search_->advance(index, kWorkPerSlice - work_);
    if (!search_->is_complete()) return;
    group.next = search_->end();
    wanted_.append_range(search_->changes());
    search_.reset();
    // Overlapping replay groups would list the same changes many times.
    if (wanted_.size() > 2 * std::max(max_events_, distinct_)) sort_wanted();
  }
  sort_wanted();
  phase_ = Phase::kFetching;
}

void WatchReplay::sort_wanted() {
  std::ranges::sort(wanted_, std::greater());
  wanted_.erase(std::ranges::unique(wanted_).begin(), wanted_.end());
  distinct_ = wanted_.size();
}

/// Returns false if the slice's work is used up.
Result<bool> WatchReplay::fetch(ReadView& view) {
  const auto see_one = [&](const ReadView::Record& record) {
    return see(record).transform([] { return false; });
  };
  for (; !wanted_.empty() && wanted_.back().main <= last_ && full_ < groups_.size();
       wanted_.pop_back()) {
    if (work_ >= kWorkPerSlice) return false;
    work_ += kWorkPerFetch;
    position_ = {wanted_.back().main, wanted_.back().sub + 1};
    TRUSS_TRY(view.scan(wanted_.back(), position_, see_one));
  }
  return true;
}

/// Whether every replay group that begins at or before the revision is full.
bool WatchReplay::are_begun_groups_full(std::int64_t revision) {
  while (begun_ < starts_.size() && starts_[begun_] <= revision) ++begun_;
  return full_ == begun_;
}

Result<> WatchReplay::see(const ReadView::Record& record) {
  ++records_read_;
  ++work_;
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  std::optional<Result<Event>> event;
  by_key_.match(kv.key, [&](const std::vector<ReplayGroup*>& matches) {
    work_ += matches.size();
    for (ReplayGroup* group : matches) {
      if (group->full || record.revision.main < group->from || record.revision.main >= group->next)
        continue;
      if (!event) event = values_.event_of(record);
      if (*event) take(*group, **event);
    }
  });
  if (!event) return {};
  work_ += record.value.size() / kBytesPerWork;
  bytes_ += record.value.size();
  return event->transform([](const Event&) {});  // Keeps only an error.
}

/// Adds an event to the replay group, or ends its response if the event's revision does not fit.
void WatchReplay::take(ReplayGroup& group, const Event& event) {
  if (!group.filter.wants(event)) return;
  const std::int64_t revision = event.kv->mod_revision;
  if (group.events.empty() || revision != group.events.back().kv->mod_revision) {
    if (group.revisions == kMaxRevisionsBatch ||
        (group.revisions > 0 && group.bytes >= group.max_bytes)) {
      return stop_at(group, revision);
    }
    ++group.revisions;
  }
  group.bytes += event.size_bytes();
  if (group.bytes > group.max_bytes && group.revisions > 1) return stop_at(group, revision);
  group.events.push_back(event);
  const bool is_large = ++events_ > max_events_ || bytes_ > max_bytes_;
  if (is_large && groups_.size() > 1) limit_memory(revision);
}

/// Ends the replay group's response before `revision`.
void WatchReplay::stop_at(ReplayGroup& group, std::int64_t revision) {
  while (!group.events.empty() && group.events.back().kv->mod_revision == revision) {
    group.events.pop_back();
    --events_;
  }
  group.full = true;
  group.next = std::min(group.next, revision);  // Its search may have ended earlier.
  ++full_;
}

/// Makes `revision` the last one of the pass. A revision is never split between responses.
void WatchReplay::end_with(std::int64_t revision) {
  if (std::exchange(last_, revision) == revision) return;
  for (ReplayGroup& group : groups_) {
    if (!group.full) group.next = std::min(group.next, revision + 1);
  }
}

/// Called when the pass holds too much memory.
void WatchReplay::limit_memory(std::int64_t revision) {
  end_with(revision);
  // `position_.sub` counts the records read of this revision, and each may add one event beyond the
  // limit. More events mean that overlapping replay groups hold copies of them. The largest replay
  // group then leaves this revision to a later pass.
  if (events_ <= max_events_ + static_cast<std::size_t>(position_.sub)) return;
  const auto size = [](const ReplayGroup& group) { return group.full ? 0 : group.events.size(); };
  ReplayGroup& largest = *std::ranges::max_element(groups_, {}, size);
  stop_at(largest, revision);
  largest.events.shrink_to_fit();
}

}  // namespace truss::mvcc
