#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/peer/snapshot_chunks.h"
#include "truss/snap/db_receiver.h"

namespace truss::peer {

/// Holds the database of a snapshot that arrives in chunks. The received part is kept when the
/// connection breaks, so that the next connection can resume the transfer. The inbox holds one
/// snapshot at a time: a newer snapshot replaces it, and a transfer that is not resumed is
/// eventually discarded.
///
/// Thread: not thread-safe. Methods may block on disk I/O.
class SnapshotInbox {
 public:
  /// Creates the file for an incoming database.
  using Open = std::function<Result<std::unique_ptr<snap::DbReceiver>>(std::uint64_t size_bytes)>;
  /// A token that lets one connection write until the next connection begins. 0 is never valid.
  enum class Turn : std::uint64_t {};

  /// \param keep  how long a partial transfer is kept if no connection resumes it
  SnapshotInbox(const Clock& clock, Duration keep, Open open)
      : clock_(clock), keep_(keep), open_(std::move(open)) {}

  /// Returns how many bytes of the sender's database, which `image` identifies, need not be sent
  /// again. This is the full size once raft has received the snapshot.
  /// Errors: kUnavailable while the database is being validated.
  Result<std::uint64_t> kept(raft::NodeId from, std::uint64_t image) const;
  /// Starts or resumes a transfer for a new connection, and invalidates the previous connection's
  /// token.
  /// Errors: kAborted if the offset differs from the number of bytes received, in which case the
  /// sender must query the offset and retry; kFailedPrecondition if a newer snapshot is being
  /// received; any error from the Open function.
  Result<Turn> begin(const SnapshotHead& head);
  /// Appends `chunk` to the database.
  /// Errors: kAborted if `turn` is no longer valid; any DbReceiver error, after which the partial
  /// database is discarded.
  Result<> write(Turn turn, ByteView chunk);
  /// Syncs the complete database to disk under its final name, and returns its path.
  /// Errors: as for write(); kAborted if the database is incomplete.
  Result<std::string> finish(Turn turn);
  /// Records the result of validating the database from finish(). `taken` says whether raft
  /// received the snapshot.
  void checked(Turn turn, bool taken);

  /// Discards the stored transfer unless it is newer than `message`, a snapshot that arrived
  /// complete through another route.
  void outdate(const raft::Message& message);
  /// Discards the stored transfer if it has been idle for the `keep` duration.
  void drop_unused();
  /// Takes over the transfer that an earlier process has left, from DbReceiver::resume().
  void restore(std::unique_ptr<snap::DbReceiver> db);
  /// Empties the inbox, but leaves a partly received database on disk for restore().
  void suspend();

 private:
  enum class Stage : std::uint8_t { kComing, kChecking, kTaken };
  struct Incoming {
    SnapshotHead head;
    std::unique_ptr<snap::DbReceiver> db;  ///< set only in stage kComing
    Turn turn{};                           ///< the token of the latest connection
    Stage stage = Stage::kComing;
    MonoTime used;
  };

  /// Whether the stored transfer is that of this sender and image.
  bool is(raft::NodeId from, std::uint64_t image) const;
  Result<> replace(const SnapshotHead& head);
  Result<> check(Turn turn) const;

  const Clock& clock_;
  const Duration keep_;
  const Open open_;
  std::optional<Incoming> now_;  ///< the stored transfer
  std::uint64_t turns_ = 0;
};

}  // namespace truss::peer
