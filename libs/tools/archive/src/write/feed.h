#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "truss/archive/head.h"
#include "truss/archive/keys.h"
#include "write/change_decoder.h"
#include "write/inbox.h"
#include "write/source.h"

namespace truss::archive {

/// One watch on all keys. While it lasts the connection is the same, and so is the member's
/// history. *Errors:* kDataLoss if a timeline can't go on; the member's. *Thread:* one.
class Feed {
 public:
  /// Watches from where `end`, the head of a timeline's last segment, leaves off, once it has shown
  /// that the cluster's history is the timeline's. `clock` and `source` are borrowed.
  static Result<std::unique_ptr<Feed>> resume(const Clock& clock, Source& source, const Head& end,
                                              const Key& key);
  /// Watches from `first_revision`.
  static Result<std::unique_ptr<Feed>> begin(const Clock& clock, Source& source,
                                             std::int64_t first_revision);

  /// nullopt if no whole revision has come.
  Result<std::optional<Change>> next();
  void wait(Duration patience) { inbox_.wait(patience); }
  /// Fails if the watch has ended. A client connects again by itself, perhaps to a cluster that was
  /// restored meanwhile: an answer counts only if this succeeds after it.
  Result<> check_unbroken() const;
  /// Fails if nothing has come for a minute, although something is due since `due`.
  Result<> check_moving(MonoTime due) const;

 private:
  Feed(const Clock& clock, Source& source, std::int64_t first_revision);
  Result<> decode_waiting();
  Result<> compare(ByteView witnesses, const Key& key);
  Result<> check_deletions_kept(const Change& change);

  const Clock& clock_;
  Source& source_;
  Inbox inbox_;
  ChangeDecoder decoder_;
  std::deque<Change> ready_;
  MonoTime last_heard_;
};

}  // namespace truss::archive
