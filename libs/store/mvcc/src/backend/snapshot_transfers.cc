#include "truss/mvcc/snapshot_transfers.h"

#include <utility>

namespace truss::mvcc {

void SnapshotTransfers::add(std::weak_ptr<SnapshotTransfer> transfer) {
  const std::lock_guard lock(mutex_);
  std::erase_if(tracked_, [](const Tracked& tracked) { return tracked.transfer.expired(); });
  tracked_.push_back({std::move(transfer)});
}

void SnapshotTransfers::poll(MonoTime now) {
  const std::lock_guard lock(mutex_);
  for (Tracked& tracked : tracked_) {
    const auto transfer = tracked.transfer.lock();
    if (!transfer) continue;
    const std::uint64_t progress = transfer->progress();
    if (std::exchange(tracked.progress, progress) != progress) tracked.advanced_at = now;
  }
}

std::size_t SnapshotTransfers::abort_stalled(MonoTime since) {
  const std::lock_guard lock(mutex_);
  std::size_t aborted = 0;
  for (Tracked& tracked : tracked_) {
    if (tracked.advanced_at > since) continue;
    if (const auto transfer = std::exchange(tracked.transfer, {}).lock()) {
      transfer->abort();
      ++aborted;
    }
  }
  return aborted;
}

}  // namespace truss::mvcc
