#pragma once

#include <memory>
#include <optional>

#include "write/base_backup_uploader.h"
#include "write/epoch_clock.h"
#include "write/proof.h"
#include "write/segment_writer.h"

namespace truss::archive {

/// The state of an archiver that outlives its connections.
struct ArchiverState {
  explicit ArchiverState(Context& context)
      : pruner(context),
        appender(context, pruner),
        base_backups(context, pruner),
        clock(context.host.clock) {}

  Pruner pruner;
  Appender appender;
  BaseBackupUploader base_backups;
  EpochClock clock;
  MonoTime next_hash;
  MonoTime next_audit;
  MonoTime next_early_audit;  ///< Limits the audits that unobserved periods cause.
  std::string access;         ///< A digest of the users and roles that were seen last.
};

/// Fetches snapshots, which become base backups, and hashes from the member, in small steps between
/// revisions.
///
/// Invariant: a base backup is uploaded only after stored segments (files of changes) have reached
/// its revision and their continuity has been checked. So a base backup is always a state of the
/// archived history.
///
/// When a new hash replaces the StateCheckpoint, an *audit* checks that the cluster still
/// reproduces the old state checkpoint. This detects a restore that a proxy has hidden. All
/// arguments are borrowed. *Thread:* the archiver's.
class BaseBackupFetch {
 public:
  BaseBackupFetch(Context& context, ArchiverState& state, Source& source, const Feed& feed,
                  SegmentWriter& writer)
      : context_(context), state_(state), source_(source), feed_(feed), writer_(writer) {}

  /// Uses a snapshot that was already downloaded as the first base backup of a new timeline.
  void use_snapshot(std::unique_ptr<Snapshot> snapshot, std::string reason, bool surplus,
                    std::int64_t access_since);
  /// Call this when the writer has nothing left to store. Uploads a base backup or requests what is
  /// due.
  void on_stored();
  /// Call this about once a second. Renews the state checkpoint if a compaction has made it
  /// useless, and looks for lost objects when that is due.
  void on_probed();
  /// Renews a useless state checkpoint, so that the next archiver can continue the timeline.
  void before_stop(Duration timeout);
  /// Asks for an early audit, because the archiver did not observe the cluster for a while.
  void on_unobserved() { unobserved_ = true; }
  /// Processes responses. Returns: true if a base backup or a hash now waits for the next segment.
  /// *Errors:* those that show that this endpoint cannot provide base backups; kDataLoss if an
  /// audit has failed, after the revisions in doubt have been withdrawn; that of
  /// vanished_archive().
  Result<bool> step();
  /// Returns the download in progress, or null.
  SnapshotDownload* download() { return download_.get(); }
  /// Cancels the download, because the member cannot reuse database pages while it runs.
  void cancel_download() { download_.reset(); }

 private:
  void prepare_header(const ObjectHeader& end, std::uint64_t number, std::string reason);
  Result<> continue_download();
  void accept(std::unique_ptr<Snapshot> snapshot);
  bool state_checkpoint_is_stale();
  void request_hash(bool with_audit);
  void begin_audit();
  Result<> continue_audit();
  Result<bool> take_hash();

  Context& context_;
  ArchiverState& state_;
  Source& source_;
  const Feed& feed_;
  SegmentWriter& writer_;
  std::unique_ptr<SnapshotDownload> download_;
  std::unique_ptr<Inbox> hash_call_;
  MonoTime hash_requested_;
  MonoTime next_renewal_;
  std::uint64_t hashes_ = 0;  ///< The number of hashes requested.
  bool unobserved_ = false;
  bool audit_wanted_ = false;  ///< An audit follows the response to hash_call_.
  std::unique_ptr<Proof> audit_;
  std::unique_ptr<Snapshot> snapshot_;
  ObjectHeader header_;
  std::int64_t hashed_revision_ = 0;
};

}  // namespace truss::archive
