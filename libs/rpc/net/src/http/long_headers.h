#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/bytes.h"

namespace truss::net {

/// Passes a client's HTTP/2 bytes to nghttp2, except for long header names and values.
///
/// nghttp2 closes the connection when one name or value exceeds 64 KiB, and has no setting for that
/// limit. This class decodes such strings itself, and gives nghttp2 a placeholder. It examines only
/// header blocks that span several frames, and passes all other frames on without copying them.
///
/// Thread: one.
class LongHeaders {
 public:
  enum class Status : std::uint8_t { kOk, kTooLarge, kMalformed, kSinkFailed };

  class Sink {
   public:
    virtual ~Sink() = default;
    /// Receives the next bytes for nghttp2. Returns false if the connection has failed.
    virtual bool feed(ByteView bytes) = 0;
  };

  /// \param max_block_bytes  the limit for one header block on the wire
  LongHeaders(std::size_t max_block_bytes, Sink& sink)
      : max_block_bytes_(max_block_bytes), sink_(sink) {}

  /// After any result other than kOk, further bytes are ignored.
  Status receive(ByteView bytes);

  /// These return the real name and value of a field that nghttp2 reports during Sink::feed().
  ByteView name(ByteView reported) const { return name_ ? *name_ : reported; }
  ByteView value(ByteView reported) const { return value_ ? *value_ : reported; }

  /// Returns the size of the incomplete field that waits for further frames.
  std::size_t buffered_bytes() const { return fields_.size(); }

 private:
  struct Frame {
    std::uint32_t length = 0;
    std::uint8_t type = 0;
    std::uint8_t flags = 0;
    std::uint32_t stream = 0;
  };

  static Frame parse_frame(ByteView header);
  bool intercepts(const Frame& frame) const;
  void pass_frames(ByteView& bytes);
  void collect_header(ByteView& bytes);
  void collect_payload(ByteView& bytes);
  void begin_block(const Frame& frame);
  void send_complete_fields();
  void send_fragment(ByteView fragment);
  void send_frame(std::uint8_t type, std::uint8_t flags, ByteView payload);
  void feed(ByteView bytes);

  const std::size_t max_block_bytes_;
  Sink& sink_;
  Status status_ = Status::kOk;
  std::size_t passing_ = 24;    ///< bytes to pass on unchanged; at first, the client's preface
  std::string header_;          ///< the next frame's header, while it is incomplete
  std::optional<Frame> frame_;  ///< the intercepted frame whose payload is arriving
  std::size_t missing_ = 0;     ///< bytes of that payload that have not arrived
  std::uint32_t stream_ = 0;    ///< the stream of the intercepted header block, or 0
  std::size_t block_bytes_ = 0;
  std::string fields_;               ///< the part of the block that has not been sent
  std::optional<std::string> name_;  ///< the decoded long name of the field that is being fed
  std::optional<std::string> value_;
};

}  // namespace truss::net
