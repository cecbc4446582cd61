#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "truss/common/clock.h"

namespace truss::mvcc {

/// A snapshot of the database on its way to a client or a peer. It pins pages. Thread: any.
class SnapshotTransfer {
 public:
  virtual ~SnapshotTransfer() = default;
  /// Returns a number that changes whenever the transfer advances.
  virtual std::uint64_t progress() const = 0;
  /// Releases the pages, and makes the transfer fail.
  virtual void abort() = 0;
};

/// The running transfers of one database. Thread: any.
class SnapshotTransfers {
 public:
  /// Tracks `transfer` until it is destroyed.
  void add(std::weak_ptr<SnapshotTransfer> transfer);
  /// Notes which transfers have advanced since the last call.
  void poll(MonoTime now);
  /// Aborts the transfers that poll() has not seen advance since `since`. Returns their number.
  std::size_t abort_stalled(MonoTime since);

 private:
  struct Tracked {
    std::weak_ptr<SnapshotTransfer> transfer;
    std::uint64_t progress = UINT64_MAX;
    MonoTime advanced_at = MonoTime::max();
  };
  std::mutex mutex_;
  std::vector<Tracked> tracked_;
};

}  // namespace truss::mvcc
