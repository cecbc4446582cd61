#include "watch/watch_replay.h"

#include <algorithm>
#include <tuple>
#include <utility>

/// A replay is one pass over the history, in revision order, that collects one response for each
/// target. A target is the broadcasts (sets of identical watches) with the same filter and start
/// revision. The pass is divided into slices of limited work, and each slice continues the scan.
///
/// A target becomes full when its response reaches a limit, and a later replay continues it. An
/// ordered pass has no limits for its targets, and instead ends early for all of them.
namespace truss::mvcc {
namespace {

constexpr std::size_t kMaxRevisionsBatch = 1000;  // distinct revisions of one response
/// A record, a matching target and kBytesPerWork bytes of an event each count as one unit of work.
constexpr std::size_t kWorkPerSlice = 2000;
constexpr std::size_t kBytesPerWork = 256;
/// A pass holds as much as this many responses, whatever the number of its targets. It also holds
/// one event for each record of its last revision.
constexpr std::size_t kResponsesPerPass = 4;
constexpr std::size_t kMinPassBytes = 256 << 10;
constexpr std::size_t kPassBytesPerEvent = 256;
/// An ordered pass may read this much, and kPassBytesPerEvent for each target to pay for its setup.
constexpr std::size_t kMinOrderedBytes = 32 << 10;
/// A smaller record is cheaper to copy than to look up.
constexpr std::size_t kMinSharedRecordBytes = 4 << 10;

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

WatchReplay::WatchReplay(std::vector<WatchBroadcast*> picked, std::int64_t current,
                         ReplayedValues& values, bool is_ordered)
    : values_(values), last_(current), broadcasts_(std::ssize(picked)) {
  std::ranges::sort(picked, [](const WatchBroadcast* a, const WatchBroadcast* b) {
    return std::tie(a->next_revision, a->filter, a->serial) <
           std::tie(b->next_revision, b->filter, b->serial);
  });
  for (const WatchBroadcast* broadcast : picked) {
    if (targets_.empty() || targets_.back().from != broadcast->next_revision ||
        targets_.back().filter != broadcast->filter) {
      Target& added = targets_.emplace_back();
      added.filter = broadcast->filter;
      added.from = starts_.emplace_back(broadcast->next_revision);
      added.next = current + 1;
    }
    Target& target = targets_.back();
    target.serials.push_back(broadcast->serial);
    target.max_bytes = std::min(target.max_bytes, broadcast->stream.queue->batch_bytes());
  }
  for (Target& target : targets_) {
    by_key_.at(target.filter.key, target.filter.end).push_back(&target);
    max_bytes_ = std::max({max_bytes_, kMinPassBytes, kResponsesPerPass * target.max_bytes});
    if (!is_ordered) continue;
    ordered_bytes_ = std::max({std::exchange(target.max_bytes, SIZE_MAX), kMinOrderedBytes,
                               targets_.size() * kPassBytesPerEvent});
  }
  max_events_ = max_bytes_ / kPassBytesPerEvent;
  position_ = {std::clamp<std::int64_t>(starts_.front(), 0, current + 1), 0};
}

bool WatchReplay::has_most_revisions() const { return revisions_ >= kMaxRevisionsBatch; }

Result<bool> WatchReplay::run_slice(ReadView& view) {
  work_ = 0;
  TRUSS_ASSIGN(const bool is_complete, scan(view));
  if (!is_complete) return false;
  for (Target& target : targets_) {
    target.result = SizedEvents(std::move(target.events));
    values_.add(target.result.list);
  }
  return true;
}

/// Returns false if the slice's work is used up. When all begun targets are full, the scan skips to
/// the start of the next target. Each of the full targets' later passes would otherwise read those
/// records again.
Result<bool> WatchReplay::scan(ReadView& view) {
  bool out_of_work = false;
  bool begun_targets_full = false;
  const auto see_one = [&](const ReadView::Record& record) -> Result<bool> {
    if (record.revision.main > last_) return false;
    out_of_work = work_ >= kWorkPerSlice;
    if (out_of_work) return false;
    position_ = {record.revision.main, record.revision.sub + 1};
    TRUSS_TRY(see(record));
    begun_targets_full = are_begun_targets_full(record.revision.main);
    return !begun_targets_full;
  };
  for (;;) {
    TRUSS_TRY(view.scan(position_, {last_ + 1, 0}, see_one));
    if (!std::exchange(begun_targets_full, false) || full_ == targets_.size()) return !out_of_work;
    position_ = {starts_[begun_], 0};
  }
}

/// Whether every target that begins at or before the revision is full.
bool WatchReplay::are_begun_targets_full(std::int64_t revision) {
  while (begun_ < starts_.size() && starts_[begun_] <= revision) ++begun_;
  return full_ == begun_;
}

Result<> WatchReplay::see(const ReadView::Record& record) {
  ++records_read_;
  ++work_;
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(record.value));
  std::optional<Result<Event>> event;
  by_key_.match(kv.key, [&](const std::vector<Target*>& matches) {
    work_ += matches.size();
    for (Target* target : matches) {
      if (target->full || record.revision.main < target->from) continue;
      if (!event) event = values_.event_of(record);
      if (*event) take(*target, **event);
    }
  });
  if (!event) return {};
  work_ += record.value.size() / kBytesPerWork;
  bytes_ += record.value.size();
  if (ordered_bytes_ > 0) {
    const std::int64_t revision = record.revision.main;
    if (std::exchange(counted_revision_, revision) != revision) ++revisions_;
    if (bytes_ >= ordered_bytes_ || has_most_revisions()) end_with(revision);
  }
  return event->map([](const Event&) {});  // Keeps only an error.
}

/// Adds an event to the target, or ends its response if the event's revision does not fit.
void WatchReplay::take(Target& target, const Event& event) {
  if (!target.filter.wants(event)) return;
  const std::int64_t revision = event.kv->mod_revision;
  if (target.events.empty() || revision != target.events.back().kv->mod_revision) {
    if (target.revisions == kMaxRevisionsBatch ||
        (target.revisions > 0 && target.bytes >= target.max_bytes)) {
      return stop_at(target, revision);
    }
    ++target.revisions;
  }
  target.bytes += event.size_bytes();
  if (target.bytes > target.max_bytes && target.revisions > 1) return stop_at(target, revision);
  target.events.push_back(event);
  const bool is_large = ++events_ > max_events_ || bytes_ > max_bytes_;
  if (is_large && targets_.size() > 1) limit_memory(revision);
}

/// Ends the target's response before `revision`.
void WatchReplay::stop_at(Target& target, std::int64_t revision) {
  while (!target.events.empty() && target.events.back().kv->mod_revision == revision) {
    target.events.pop_back();
    --events_;
  }
  target.full = true;
  target.next = revision;
  ++full_;
}

/// Makes `revision` the last one of the pass. A revision is never split between responses.
void WatchReplay::end_with(std::int64_t revision) {
  if (std::exchange(last_, revision) == revision) return;
  for (Target& target : targets_) {
    if (!target.full) target.next = revision + 1;
  }
}

/// Called when the pass holds too much memory.
void WatchReplay::limit_memory(std::int64_t revision) {
  end_with(revision);
  // `position_.sub` counts the records read of this revision, and each may add one event beyond the
  // limit. More events mean that overlapping targets hold copies of them. The largest target then
  // leaves this revision to a later pass.
  if (events_ <= max_events_ + static_cast<std::size_t>(position_.sub)) return;
  const auto size = [](const Target& target) { return target.full ? 0 : target.events.size(); };
  Target& largest = *std::ranges::max_element(targets_, {}, size);
  stop_at(largest, revision);
  largest.events.shrink_to_fit();
}

}  // namespace truss::mvcc
