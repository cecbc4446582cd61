#pragma once

#include <memory>

#include "write/feed.h"

namespace truss::archive {

/// Proves that the cluster's whole state at a revision is the archived one. The archive keeps a
/// StateCheckpoint: a HashKV value, and a running digest (the chain) of all revisions since that
/// hash. A proof fetches those revisions again to recompute the chain. It then makes the member
/// repeat the HashKV, which reads the whole database. `clock` and `source` are borrowed.
/// *Errors:* kDataLoss if the histories differ; kOutOfRange if they cannot be compared, usually
/// because of a compaction; the member's errors. *Thread:* one.
class Proof {
 public:
  /// \param archived  the state checkpoint, whose chain ends with the revision `end`
  static Result<std::unique_ptr<Proof>> begin(const Clock& clock, Source& source,
                                              const StateCheckpoint& archived, std::int64_t end);
  /// Proves that the cluster continues `last_segment`. Returns: a watch after it.
  /// *Errors:* also kCanceled at a stop.
  static Result<std::unique_ptr<Feed>> run(Context& context, Source& source,
                                           const ResumePoint& last_segment);

  /// Processes the responses that have arrived. Returns: whether the proof is complete.
  Result<bool> step();
  /// Returns whether step() has failed because the cluster contradicts the state checkpoint.
  bool refuted() const { return refuted_; }
  const StateCheckpoint& state_checkpoint() const { return archived_; }

 private:
  Proof(const Clock& clock, Source& source, StateCheckpoint archived, std::int64_t end)
      : clock_(clock),
        source_(source),
        archived_(std::move(archived)),
        end_(end),
        reached_(archived_.after) {}
  /// Adds the revisions that have arrived to `found_`. Returns true once it has reached `end_`.
  Result<bool> read_chain();
  Result<> request_hash();
  /// Returns true if the hashes are equal, and false if the response has not arrived yet.
  Result<bool> compare_hash();
  Unexpected refute(std::int64_t revision);

  const Clock& clock_;
  Source& source_;
  const StateCheckpoint archived_;
  const std::int64_t end_;
  std::int64_t reached_;
  StateCheckpoint found_;
  std::unique_ptr<Feed> feed_;
  std::unique_ptr<Inbox> hash_call_;
  MonoTime hash_requested_;
  bool hashes_current_ =
      false;  ///< The HashKV request omits the revision, to hash the current one.
  bool refuted_ = false;
};

}  // namespace truss::archive
