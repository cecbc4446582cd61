#pragma once

#include <string>
#include <vector>

#include "format/object.h"
#include "format/records.h"
#include "write/change_decoder.h"

namespace truss::archive {

/// The growing end of a timeline: gathers records, and closes them into segments. *Thread:* one.
class SegmentWriter {
 public:
  /// Goes on behind the segment with head `last` and that `digest`. For a new timeline `last` has
  /// number 0, and `digest` is empty.
  SegmentWriter(Key key, Head last, std::string digest);

  /// Of the segment closed last.
  const Head& last() const { return last_; }
  /// Of the open one. Time, access and raft's numbers are the caller's to set.
  Head& head() { return head_; }

  /// Adds the next revision. *Errors:* as compress_block().
  Result<> add(const Change& change);
  /// What is noted from here on was seen at `time`.
  void stamp(Time time);
  template <class Value>
  void note(Tag tag, const Value& value) {
    add_record(records_, tag, value);
  }

  bool empty() const { return records_.empty() && blocks_.empty(); }
  /// It takes so much memory that it should be closed before its time.
  bool full() const;
  /// Returns: the bytes of what is then last(). *Errors:* as compress_block() and ObjectEncoder.
  Result<std::string> close();

 private:
  void open_next(std::string digest);
  Result<> close_block();

  Key key_;
  Head last_;
  Head head_;
  Time stamped_;
  std::string records_;
  std::vector<std::string> blocks_;  ///< compressed
  std::size_t block_bytes_ = 0;
};

}  // namespace truss::archive
