#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "truss/common/bytes.h"

namespace truss::net {

/// One message; or several that share their first and last bytes and differ in a few between them,
/// so that what a thousand watches get alike is kept and queued once, and spelled out only as it
/// leaves.
///
/// Thread: a value; copies share their bytes.
class MessageSeries {
 public:
  /// What is each message's own, in order.
  class Marks {
   public:
    static constexpr std::size_t kMaxBytes = 255;  ///< of one
    void add(ByteView mark);

   private:
    friend class MessageSeries;
    std::string packed_;  // each after a byte with its size
    std::size_t count_ = 0;
  };

  explicit MessageSeries(SharedBytes message) : tail_(std::move(message)) {}
  /// Messages `head` + mark + `tail`, at least one.
  MessageSeries(SharedBytes head, const Marks& marks, SharedBytes tail);

  std::size_t count() const { return count_; }
  /// Of all messages together.
  std::size_t size_bytes() const {
    return count_ * (head_.size() + tail_.size()) + (marks_.empty() ? 0 : marks_.size() - count_);
  }
  ByteView head() const { return head_.view(); }
  ByteView tail() const { return tail_.view(); }
  /// The mark at `place`, which is 0 for the first message and moves on to the next one's.
  ByteView take_mark(std::size_t& place) const;
  /// True behind the last message's mark.
  bool over(std::size_t place) const { return place >= marks_.size(); }

  /// Calls visit(SharedBytes) with each message.
  template <class Visit>
  void for_each(Visit&& visit) const {
    std::size_t place = 0;
    do {
      const ByteView mark = take_mark(place);
      visit(spell(mark));
    } while (!over(place));
  }

 private:
  SharedBytes spell(ByteView mark) const;

  SharedBytes head_;
  SharedBytes marks_;  // none: one message without
  SharedBytes tail_;
  std::size_t count_ = 1;
};

}  // namespace truss::net
