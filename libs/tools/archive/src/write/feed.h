#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "truss/archive/keys.h"
#include "write/appender.h"
#include "write/change_decoder.h"
#include "write/inbox.h"
#include "write/source.h"

namespace truss::archive {

/// One watch on all keys. `clock` and `source` are borrowed.
/// *Errors:* kDataLoss if the cluster's history differs from the archive's; kOutOfRange if
/// compaction prevents continuing or comparing; the member's errors. *Thread:* one.
class Feed {
 public:
  /// Receives each archived revision that resume() has fetched again and found unchanged.
  using OverlapSink = std::function<void(const Change&)>;

  /// Checks that the cluster has the last revisions of `last_segment`, and watches from there. They
  /// can be equal by chance, so the caller also compares the whole state (Proof).
  static Result<std::unique_ptr<Feed>> resume(const Clock& clock, Source& source,
                                              const ResumePoint& last_segment, const Key& key,
                                              const OverlapSink& sink);
  /// Watches from `first_revision`.
  static Result<std::unique_ptr<Feed>> begin(const Clock& clock, Source& source,
                                             std::int64_t first_revision);

  /// Returns the next revision, or nullopt if no complete revision has arrived.
  Result<std::optional<Change>> next();
  void wait(Duration timeout) { inbox_.wait(timeout); }
  /// Fails if the watch has ended, or the call that detects restarts (Sentinel). The client
  /// reconnects automatically, possibly to a restored cluster, so a response is valid only if this
  /// check succeeds after it.
  Result<> check_unbroken() const;
  /// Fails if nothing has arrived for a minute, although a revision has been expected since `due`.
  Result<> check_moving(MonoTime due) const;

 private:
  Feed(const Clock& clock, Source& source, std::int64_t first_revision);
  Result<> decode_waiting();
  Result<Change> await_next();
  /// Fails if a compaction may have removed deletions from `change`. See
  /// Source::compaction_loses_deletions().
  Result<> check_deletions_kept(const Change& change);

  const Clock& clock_;
  Source& source_;
  Inbox inbox_;
  ChangeDecoder decoder_;
  std::deque<Change> ready_;
  MonoTime last_heard_;
};

}  // namespace truss::archive
