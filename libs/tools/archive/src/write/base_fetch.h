#pragma once

#include <memory>
#include <optional>

#include "write/base_keeper.h"
#include "write/feed.h"
#include "write/segment_writer.h"

namespace truss::archive {

/// Gets snapshots and hashes from the member, a step at a time between the revisions.
///
/// Invariant: a base is stored only after the segments have reached its revision, by the watch that
/// was open when it was taken. So a base is always a state of its timeline.
/// All arguments are borrowed. *Thread:* the archiver's.
class BaseFetch {
 public:
  /// \param next_hash  when one is due; outlives connections
  BaseFetch(Context& context, Source& source, const Feed& feed, SegmentWriter& writer,
            BaseKeeper& keeper, MonoTime& next_hash)
      : context_(context),
        source_(source),
        feed_(feed),
        writer_(writer),
        keeper_(keeper),
        next_hash_(next_hash) {}

  /// When all that the writer has is stored: hands a base over, or asks for what is due.
  void on_stored();
  /// Takes what has come. Returns: true if a base now waits only for the next segment.
  bool step();
  /// The call whose bytes are coming in now, if any.
  Inbox* download() { return snapshot_call_.get(); }
  /// Ends that call: a member can't reuse pages while it is open.
  void give_up_download();

 private:
  Result<> begin_download(std::string reason);
  Result<> take_pieces();
  Result<> finish_download();
  void ask_hash();
  Result<bool> take_hash();

  Context& context_;
  Source& source_;
  const Feed& feed_;
  SegmentWriter& writer_;
  BaseKeeper& keeper_;
  MonoTime& next_hash_;
  std::unique_ptr<Inbox> snapshot_call_;
  std::unique_ptr<Inbox> hash_call_;
  MonoTime last_heard_;  ///< of either
  std::unique_ptr<SnapshotCopy> copy_;
  Head head_;
  std::int64_t hashed_revision_ = 0;
};

}  // namespace truss::archive
