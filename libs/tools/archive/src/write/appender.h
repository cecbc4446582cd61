#pragma once

#include <optional>
#include <string>

#include "write/pruner.h"
#include "write/state_checkpoint.h"

namespace truss::archive {

/// A stored segment (file of changes) from which a timeline (gapless history) can be continued.
struct ResumePoint {
  ObjectHeader header;
  std::string digest;  ///< The segment's last digest. Empty if the segment could not be read.
  /// The content digests of the last revisions. Only the process that wrote the segment has them.
  std::string revision_digests{};
  /// A hash of the cluster's state. In an encrypted archive, only the segment's writer has it.
  std::optional<StateCheckpoint> state_checkpoint{};
};

/// Stores segments, and thereby keeps out other writers (fencing).
///
/// Invariant: segment N + 1 is created only if it does not exist and segment N is the one that it
/// continues. A new timeline begins only after a closing segment has taken the old timeline's next
/// name. So of several archivers only one can extend the archive, however long the others pause.
/// *Thread:* the archiver's.
class Appender {
 public:
  Appender(Context& context, Pruner& pruner) : context_(context), pruner_(pruner) {}

  /// Sets the archive's end as it was read from the store; nullopt if the archive is empty.
  void reset(std::optional<ResumePoint> last_segment);
  const std::optional<ResumePoint>& last_segment() const { return last_segment_; }
  /// Returns whether this archiver stored last_segment(), and has not lost the archive since.
  bool is_writer() const { return is_writer_; }
  /// Returns whether this process has ever stored a segment, which shows that its settings work.
  bool has_stored() const { return has_stored_; }
  /// Returns whether the store has lost this archiver's last segment, and no archiver is known to
  /// have continued the archive since.
  bool destination_changed() const { return destination_changed_; }
  /// Call this when another archiver is found to archive the same cluster.
  void on_other_writer() { destination_changed_ = false; }
  /// Returns whether the store was found to ignore conditional writes.
  bool unfenced() const { return unfenced_; }

  /// Stores `bytes`, the encoding of `next`, and retries until that succeeds. Calls `on_retry`
  /// after each failed attempt. *Errors:* kAlreadyExists if another archiver was first or the
  /// destination has changed; the store's error at a stop, or at startup if retrying cannot fix it.
  /// After any error, is_writer() is false.
  Result<> append(ResumePoint next, ByteView bytes, const std::function<void()>& on_retry = {});
  /// Appends a marker, which is a segment without records that only updates the header.
  /// \param number  the segment's number in last_segment()'s timeline
  Result<> append_marker(std::uint64_t number, WriterState state, const std::string& alert,
                         const std::function<void()>& on_retry = {});
  /// Records that the revisions after `revision` in last_segment()'s timeline must not be restored.
  Result<> withdraw(std::int64_t revision);
  /// Records why the archive no longer follows the cluster. See ObjectHeader::cluster_replaced.
  /// \param access_changed  the cause suggests that the authentication settings have changed
  Result<> raise_alert(const std::string& reason, bool cluster_replaced,
                       bool access_changed = false);
  /// Gives up the writer role if the archive no longer ends with last_segment(). *Errors:* the
  /// store's.
  Result<> confirm_writer();

 private:
  /// Fails with kAlreadyExists if the store no longer holds the last segment.
  Result<> check_last_segment();
  Result<> test_store(const std::string& name, ByteView bytes);
  void set_writer(bool writer);

  Context& context_;
  Pruner& pruner_;
  std::optional<ResumePoint> last_segment_;
  bool is_writer_ = false;
  bool has_stored_ = false;
  bool destination_changed_ = false;
  bool tested_ = false;
  bool unfenced_ = false;
};

/// The warning for a store that ignores conditional writes.
std::string unfenced_warning(const Store& store);

}  // namespace truss::archive
