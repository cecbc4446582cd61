#include "serve/slot_requests.h"

#include <utility>

/// Keys are hashed into slots, and the leader compares each slot's hash to find differing data.
namespace truss::server {

void SlotRequests::hashes(std::int64_t revision, ResponseCallback<SlotHashes> done) {
  executor_.post([this, revision, done = std::move(done)]() mutable {
    done(find(revision).transform([this](SlotHashes found) {
      found.started = started_;
      return found;
    }));
  });
}

void SlotRequests::keys(SlotKeysRequest request, ResponseCallback<SlotKeys> done) {
  executor_.post([this, request = std::move(request), done = std::move(done)]() mutable {
    done(store_.slot_keys(request.revision, request.slots, SlotKeys::kMost));
  });
}

/// Returns the slot hashes at `revision`, or a result without slots while they are being computed.
/// No scan starts during a compaction, which computes the hashes anyway. A scan for a newer
/// revision replaces one for an older revision.
Result<SlotHashes> SlotRequests::find(std::int64_t revision) {
  if (const auto known = store_.slot_hashes(revision)) return *known;
  if (scan_ && scan_->found.revision < revision) {
    scan_.emplace(revision);
  } else if (!scan_ && !store_.compacting()) {
    scan_.emplace(revision);
    TRUSS_TRY(scan());
    if (const auto found = store_.slot_hashes(revision)) return *found;
  }
  return SlotHashes{revision, {}, 0};
}

Result<> SlotRequests::scan() {
  const MonoTime start = member_.clock().now();
  const Result<bool> finished = store_.scan_slots(*scan_);
  if (!finished || *finished) scan_.reset();
  if (!finished) return Unexpected(finished.error());
  if (!scan_ || member_.stopping) return {};
  constexpr mvcc::IoCost kSlice{.bytes = 1 << 20};
  const MonoTime next = member_.io_budget->charge(mvcc::IoBudget::Priority::kPrompt, kSlice, start,
                                                  member_.clock().now());
  executor_.post_at(next, [this] { (void)scan(); });
  return {};
}

}  // namespace truss::server
