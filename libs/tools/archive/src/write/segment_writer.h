#pragma once

#include <string>
#include <vector>

#include "format/fingerprint.h"
#include "format/object.h"
#include "format/records.h"
#include "write/change_decoder.h"
#include "write/state_checkpoint.h"

namespace truss::archive {

/// Collects records and encodes them as consecutive segments, the files of a timeline (a gapless
/// history). It also maintains the evidence by which a later archiver recognizes the cluster: the
/// digests of the last revisions, the StateCheckpoint and the Fingerprint (a sample of the first
/// changes). *Thread:* one.
class SegmentWriter {
 public:
  /// Continues after the segment that has the header `last` and the final digest `digest`. For a
  /// new timeline, `last` has number 0 and `digest` is empty.
  SegmentWriter(Key key, ObjectHeader last, std::string digest);

  /// Returns the header of the segment that was closed last.
  const ObjectHeader& last() const { return last_; }
  /// Returns the header of the open segment. The caller sets its times and the writer's fields.
  ObjectHeader& header() { return header_; }
  /// Returns the content digests of the last revisions, oldest first.
  const std::string& revision_digests() const { return revision_digests_; }

  /// Returns the state checkpoint of the revisions added so far, if there is one.
  const std::optional<StateCheckpoint>& state_checkpoint() const { return state_checkpoint_; }
  /// Continues the state checkpoint of the segment last().
  void set_state_checkpoint(StateCheckpoint state_checkpoint) {
    state_checkpoint_ = std::move(state_checkpoint);
  }
  /// Begins the next state checkpoint. Call it before requesting the hash that note_hash()
  /// receives.
  void expect_hash() { next_state_checkpoint_ = StateCheckpoint{.after = header_.revision}; }
  /// Records a HashKV response. It becomes the state checkpoint when a segment has reached its
  /// revision.
  void note_hash(const ClusterHash& hash);

  /// Adds the next revision. *Errors:* those of BlockCompressor.
  Result<> add(const Change& change, Time seen);
  /// Records the digest of an already archived revision. Call it in order, before add().
  void add_revision_digest(ByteView records);
  /// Takes over the revision digests of last(), instead of add_revision_digest().
  void keep_revision_digests(std::string revision_digests) {
    revision_digests_ = std::move(revision_digests);
    metadata_digests_ = last_.metadata_digests;
  }
  /// Records that the following records were seen at `time`.
  void stamp(Time time);
  template <class Value>
  void note(Tag tag, const Value& value) {
    add_record(records_, tag, value);
  }

  bool empty() const { return records_.empty() && blocks_.empty(); }
  /// Returns whether the open segment uses so much memory that it should be closed early.
  bool full() const;
  /// Closes the open segment, which becomes last(). Returns: its bytes.
  /// *Errors:* those of BlockCompressor and ObjectEncoder.
  Result<std::string> close();

 private:
  void open_next(std::string digest);
  Result<> close_block();
  void sample(const Change& change);

  Key key_;
  ObjectHeader last_;
  ObjectHeader header_;
  Fingerprint fingerprint_;
  std::string revision_digests_;
  std::string metadata_digests_;
  std::optional<StateCheckpoint> state_checkpoint_;
  std::optional<StateCheckpoint> next_state_checkpoint_;
  Time stamped_;
  std::string records_;
  BlockCompressor compressor_;
  std::vector<std::string> blocks_;  ///< The open segment's compressed blocks.
  std::size_t block_bytes_ = 0;
};

}  // namespace truss::archive
