#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

#include "truss/cluster/transport.h"

namespace truss::server {

/// A consistent copy of the database file, read piece by piece; the pages stay pinned until it is
/// destroyed. If the transfer stalls while the member needs those pages, reads fail with kAborted.
/// Thread: one at a time.
class SnapshotReader : public cluster::SnapshotSource {
 public:
  /// Fills `into` with the next bytes, whole except at the end; returns how many came.
  Result<std::size_t> read(std::span<char> into) {
    TRUSS_ASSIGN(const std::size_t got, read_at(offset_, into));
    offset_ += got;
    return got;
  }
  /// Returns when read() should be called next, so that the disk has time for other work.
  MonoTime ready_at() const { return ready_at(offset_); }
  /// `unsent_bytes` returns how much of the data read so far still waits for the receiver. It shows
  /// that a slow transfer advances between two reads. Any thread may call it.
  virtual void track_unsent(std::function<std::size_t()> unsent_bytes) = 0;

 private:
  virtual MonoTime ready_at(std::uint64_t offset) const = 0;

  std::uint64_t offset_ = 0;
};

}  // namespace truss::server
