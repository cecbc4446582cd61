#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "truss/common/bytes.h"

namespace truss::net {

/// One message; or several that share their first and last bytes and differ in a few between them,
/// so that what a thousand watches get alike is kept and queued once, and spelled out only as it
/// leaves. A list is the reverse: its messages have their own heads and tails, and share one mark.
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

  /// In a list, each message consists of a prefix of this size, its head and its tail.
  static constexpr std::size_t kListPrefixBytes = 2 * sizeof(std::uint32_t);
  static void write_list_prefix(char* out, std::size_t head_bytes, std::size_t tail_bytes);
  /// Returns the `count` messages in `list`, each with the only mark in `marks`.
  static MessageSeries from_list(SharedBytes list, std::size_t count, const Marks& marks);

  struct Message {
    ByteView head;
    ByteView mark;
    ByteView tail;
    std::size_t size() const { return head.size() + mark.size() + tail.size(); }
  };

  bool is_list() const { return is_list_; }
  std::size_t count() const { return count_; }
  /// Of all messages together.
  std::size_t size_bytes() const {
    if (is_list_) return tail_.size() - count_ * kListPrefixBytes + count_ * (marks_.size() - 1);
    return count_ * (head_.size() + tail_.size()) + (marks_.empty() ? 0 : marks_.size() - count_);
  }
  ByteView head() const { return head_.view(); }
  /// For a list, this is the buffer of all its messages.
  ByteView tail() const { return tail_.view(); }
  /// The mark at `place`, which is 0 for the first message and moves on to the next one's.
  ByteView take_mark(std::size_t& place) const;
  /// Like take_mark(), for the whole message. Only this function can read a list.
  Message take_message(std::size_t& place) const;
  /// True behind the last message's mark.
  bool over(std::size_t place) const { return place >= (is_list_ ? tail_ : marks_).size(); }

  /// Calls visit(SharedBytes) with each message.
  template <class Visit>
  void for_each(Visit&& visit) const {
    std::size_t place = 0;
    do {
      visit(spell(take_message(place)));
    } while (!over(place));
  }

 private:
  SharedBytes spell(const Message& message) const;

  SharedBytes head_;
  SharedBytes marks_;  // none: one message without
  SharedBytes tail_;
  std::uint32_t count_ = 1;
  bool is_list_ = false;
};

}  // namespace truss::net
