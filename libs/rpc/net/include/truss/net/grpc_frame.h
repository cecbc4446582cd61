#pragma once

#include <absl/container/inlined_vector.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/net/message_series.h"

namespace truss::net {

/// Cuts a stream of DATA bytes into gRPC messages: flag byte, 4-byte big-endian length, message.
/// Knows no socket.
///
/// Thread: one.
class GrpcDeframer {
 public:
  static constexpr std::size_t kPrefixBytes = 5;

  /// Messages of up to `at_once_bytes` get their memory with their first byte, which saves a copy;
  /// for the others nothing is allocated before it has arrived.
  explicit GrpcDeframer(std::size_t max_message_bytes, std::size_t at_once_bytes = 0)
      : max_message_bytes_(max_message_bytes), at_once_bytes_(at_once_bytes) {}

  /// The sender may pack its messages, each by gzip.
  void accept_gzip() { gzip_ = true; }

  /// Takes bytes off the front of `input` until one message is complete or `input` is empty.
  /// Returns: true when `message` holds a whole message (call again with the rest).
  /// Errors (grpc-go's codes and texts; the stream can't be read any further):
  /// kResourceExhausted `grpc: received message larger than max (N vs. M)`, also when unpacked;
  /// kInternal for an unknown flag, a compressed message without accept_gzip(), or a damaged one.
  Result<bool> next(ByteView& input, SharedBytes& message);

  /// True between the first byte of a message and its last.
  bool mid_message() const { return prefix_size_ > 0; }
  /// Bytes held of the unfinished message.
  std::size_t buffered_bytes() const { return held_; }
  /// The announced size of the unfinished message; 0 until its prefix is complete.
  std::size_t message_bytes() const { return length_; }
  /// Forgets an unfinished message.
  void clear() { finish_message(); }

 private:
  Result<void> read_prefix(ByteView& input);
  Result<void> check_flag() const;
  Result<SharedBytes> unpacked(const SharedBytes& message) const;
  void finish_message();
  void hold(ByteView piece);
  SharedBytes complete(ByteView last);

  std::size_t max_message_bytes_;
  std::size_t at_once_bytes_;
  bool gzip_ = false;
  std::size_t prefix_size_ = 0;
  std::size_t length_ = 0;
  unsigned char prefix_[kPrefixBytes] = {};
  std::size_t held_ = 0;  ///< bytes of the unfinished message
  std::string partial_;   ///< these, or
  SharedBytes whole_;     ///< ... the message that they are the start of
  char* rest_ = nullptr;  ///< of whole_
};

/// Outgoing messages of one stream, to be cut into DATA frames of any size: each message gets its
/// gRPC prefix, and several share a frame. Of a plain HTTP answer they are pieces, without a
/// prefix.
///
/// Thread: one.
class GrpcOutBody {
 public:
  /// Before the first push: no prefixes.
  void send_raw() { prefix_bytes_ = 0; }
  /// Before the first push: every message is packed, and its prefix says so.
  void say_compressed() { compressed_ = true; }
  void push(SharedBytes message) { push(MessageSeries(std::move(message))); }
  void push(MessageSeries messages);
  /// What `messages` take up here: themselves and their prefixes.
  static std::size_t framed_bytes(const MessageSeries& messages) {
    return messages.size_bytes() + messages.count() * GrpcDeframer::kPrefixBytes;
  }
  /// Bytes not yet written.
  std::size_t size_bytes() const { return size_bytes_; }
  bool empty() const { return size_bytes_ == 0; }
  /// The number of pushes that are not yet written completely.
  std::size_t entries() const { return queue_.size() - head_; }
  /// Identifies the bytes of the last message, which other streams may share. Null if empty.
  const void* last_buffer() const { return empty() ? nullptr : queue_.back().tail().data(); }
  /// Appends exactly `count` <= size_bytes() bytes to `out` and forgets them.
  void write(std::size_t count, std::string& out);
  void clear();

 private:
  std::size_t write_message(std::size_t limit, std::string& out);
  std::size_t repeat_message(std::size_t size, std::size_t limit, std::string& out);
  void pop_front();

  absl::InlinedVector<MessageSeries, 1> queue_;  ///< unary calls have one message
  std::size_t head_ = 0;    ///< index of the first that has an unwritten message
  std::size_t mark_ = 0;    ///< place of that message's mark
  std::size_t offset_ = 0;  ///< bytes of its prefix and body already written
  std::size_t size_bytes_ = 0;
  std::size_t prefix_bytes_ = GrpcDeframer::kPrefixBytes;
  bool compressed_ = false;
};

}  // namespace truss::net
