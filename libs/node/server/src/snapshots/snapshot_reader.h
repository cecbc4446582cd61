#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "snapshots/paced_read_ahead.h"
#include "truss/mvcc/backend.h"
#include "truss/server/server.h"

namespace truss::server {

/// Reads the image of a pinned view piece by piece: its first piece (with both meta pages) as bolt
/// makes it, the rest straight from the file, whose pinned pages no commit overwrites. Pages that
/// are free in the view are read as zeros, because they hold deleted data. Reading fails with
/// kCorruption before the last byte of a corrupt page is returned.
class FileSnapshotReader final : public SnapshotReader {
 public:
  /// Errors: those of bolt; I/O. Thread: backend.
  static Result<std::unique_ptr<FileSnapshotReader>> open(mvcc::Backend& backend);

  ~FileSnapshotReader() override;

  /// Makes ready_at() follow the I/O budget. The image must then be read in order.
  void pace(const PacedReadAhead& read_ahead) { read_ahead_.emplace(read_ahead); }

  std::uint64_t size_bytes() const override { return size_; }
  /// Of the image. Errors: kCorruption, kAborted. Thread: backend.
  Result<std::uint64_t> consistent_index();
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override;
  void track_unsent(std::function<std::size_t()> unsent_bytes) override;

 private:
  struct Image;
  struct Transfer;
  FileSnapshotReader(std::shared_ptr<Transfer> transfer, std::uint64_t size_bytes)
      : transfer_(std::move(transfer)), size_(size_bytes) {}

  MonoTime ready_at(std::uint64_t offset) const override {
    return read_ahead_ ? read_ahead_->ready_at(offset) : MonoTime();
  }

  const std::shared_ptr<Transfer> transfer_;
  const std::uint64_t size_;
  std::optional<PacedReadAhead> read_ahead_;
};

}  // namespace truss::server
