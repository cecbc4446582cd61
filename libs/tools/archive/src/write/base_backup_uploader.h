#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/executor.h"
#include "write/pruner.h"
#include "write/snapshot.h"

namespace truss::archive {

/// Returns why no base backup and segments lead to the stored segment `end`, or "" if some do.
std::string why_not_restorable(const Catalog& catalog, const ObjectId& end);

/// Returns whether the base backup `newest` and the segment to read after it are gone, and no other
/// base backup is left. Segments that were stored after the loss do not count.
bool has_vanished(const Catalog& catalog, const ObjectId& newest);

/// Decides when a base backup is due, and uploads it on its own thread so that segments (files of
/// changes) do not wait. Prunes the archive after each base backup. *Thread:* the archiver's.
class BaseBackupUploader {
 public:
  BaseBackupUploader(Context& context, Pruner& pruner) : context_(context), pruner_(pruner) {}
  ~BaseBackupUploader() { cancel(); }

  /// Cancels any upload, and sets the base backup that leads to the archive's end, if there is one.
  /// \param earlier  the times of the archive's base backups, which each new base backup passes on
  void reset(std::optional<ObjectHeader> newest, BaseBackupTimes earlier);
  /// Returns why a base backup should be taken after the segment `end`, or "" if none is due.
  std::string reason_for_base_backup(const ObjectHeader& end);
  /// Checks in the background, at most 30 seconds after the last check, that the newest base backup
  /// and the segments up to the stored segment `end` still exist. If not, a base backup becomes
  /// due.
  void check_if_due(const ObjectId& end);
  /// Returns whether such a check has found that the whole archive is gone.
  bool archive_has_vanished() const { return vanished_; }
  /// Starts the upload of a base backup. \param end  the last stored segment
  void upload(std::unique_ptr<Snapshot> snapshot, ObjectHeader header, const ObjectHeader& end);
  /// Reports a failed attempt. Each failure doubles the delay, because snapshots load the cluster.
  void failed(const Error& error);

 private:
  void cancel();
  bool canceled() const { return canceled_ || context_.options.stop(); }
  Result<> store_with_retries(ObjectHeader& header);
  Result<> check_timeline_present(const ObjectHeader& base_backup) const;
  Result<std::string> find_loss(const ObjectId& end);
  bool is_requested() const;
  void set_newest(std::optional<ObjectHeader> base_backup);

  Context& context_;
  Pruner& pruner_;
  std::uint64_t ticks_ = 0;
  MonoTime next_for_access_;  ///< When a change of authentication may cause a base backup again.
  std::atomic<bool> busy_{false};
  std::atomic<bool> canceled_{false};
  std::atomic<bool> vanished_{false};
  // While busy_ is true, only the upload thread uses these members.
  std::unique_ptr<Snapshot> snapshot_;
  std::string missing_reason_;
  std::optional<ObjectHeader> newest_;
  BaseBackupTimes earlier_;
  Duration backoff_{};
  MonoTime not_before_;
  MonoTime next_check_;
  Thread thread_;
};

}  // namespace truss::archive
