#include "http/long_headers.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <utility>

#include "http/hpack_field.h"

/// nghttp2 closes the connection when a header name or value exceeds 64 KiB. LongHeaders therefore
/// filters the client's bytes before nghttp2 (`sink_`) gets them. It intercepts each header block
/// that spans several frames, and replaces the long strings in it with placeholders. All other
/// frames pass unchanged; `passing_` counts the bytes that remain to be passed on in this way.
/// An intercepted block is sent on as new frames: an empty HEADERS frame, CONTINUATION frames with
/// the fields that are complete so far, and an empty CONTINUATION frame that ends the block. A
/// field with a long string gets its own frames, so nghttp2 reports it while `name_` or `value_`
/// holds the real string.
namespace truss::net {
namespace {

constexpr std::size_t kHttp2FrameHeaderBytes = 9;
constexpr std::size_t kHttp2MaxFrameBytes = 16u << 10;
constexpr std::size_t kLongStringBytes = 32u << 10;
/// Each frame counts at least this much toward the limit, which bounds a flood of empty frames.
constexpr std::size_t kMinCountedFrameBytes = 1u << 10;

ByteView take_front(ByteView& bytes, std::size_t max_size) {
  const ByteView front = bytes.substr(0, max_size);
  bytes.remove_prefix(front.size());
  return front;
}

bool is_long(const HpackString& string) { return string.data.size() > kLongStringBytes; }

/// Appends a short string to `out` as it is. Decodes a long string into `real`, and appends a
/// placeholder. Returns false if the string is malformed.
bool shorten(const HpackString& string, std::string& out, std::optional<std::string>& real) {
  if (!is_long(string)) {
    out += string.encoded;
    return true;
  }
  // A field that exceeds the 4 KiB header table empties that table. The placeholder must do so too.
  constexpr ByteView kLength4096 = "\x7f\x81\x1f";
  out.append(kLength4096).append(4096, 'x');
  std::optional<std::string> decoded = string.decode();
  if (!decoded) return false;
  real.emplace(*std::move(decoded));
  return true;
}

}  // namespace

LongHeaders::Status LongHeaders::receive(ByteView bytes) {
  while (status_ == Status::kOk && !bytes.empty()) {
    if (frame_) {
      collect_payload(bytes);
      continue;
    }
    if (header_.empty()) pass_frames(bytes);
    if (!bytes.empty()) collect_header(bytes);
  }
  return status_;
}

LongHeaders::Frame LongHeaders::parse_frame(ByteView header) {
  const auto number = [&](std::size_t offset, std::size_t size) {
    std::uint32_t out = 0;
    for (const char c : header.substr(offset, size)) out = out << 8U | static_cast<std::uint8_t>(c);
    return out;
  };
  return {.length = number(0, 3),
          .type = static_cast<std::uint8_t>(header[3]),
          .flags = static_cast<std::uint8_t>(header[4]),
          .stream = number(5, 4) & 0x7fffffffU};
}

/// A frame that violates the protocol is not intercepted, so that nghttp2 reports it.
bool LongHeaders::intercepts(const Frame& frame) const {
  if (stream_ != 0) return frame.type == NGHTTP2_CONTINUATION && frame.stream == stream_;
  return frame.type == NGHTTP2_HEADERS && (frame.flags & NGHTTP2_FLAG_END_HEADERS) == 0 &&
         frame.stream != 0 && frame.length <= kHttp2MaxFrameBytes;
}

/// Passes on everything before the first frame header that is incomplete or intercepted.
void LongHeaders::pass_frames(ByteView& bytes) {
  while (passing_ + kHttp2FrameHeaderBytes <= bytes.size()) {
    const Frame frame = parse_frame(bytes.substr(passing_));
    if (intercepts(frame)) break;
    passing_ += kHttp2FrameHeaderBytes + frame.length;
  }
  const ByteView passed = take_front(bytes, passing_);
  passing_ -= passed.size();
  feed(passed);
}

void LongHeaders::collect_header(ByteView& bytes) {
  header_ += take_front(bytes, kHttp2FrameHeaderBytes - header_.size());
  if (header_.size() < kHttp2FrameHeaderBytes) return;
  const std::string header = std::exchange(header_, {});
  const Frame frame = parse_frame(header);
  if (!intercepts(frame)) {
    passing_ = frame.length;
    return feed(header);
  }
  block_bytes_ += std::max<std::size_t>(frame.length, kMinCountedFrameBytes);
  if (block_bytes_ > max_block_bytes_) {
    status_ = Status::kTooLarge;
    return;
  }
  frame_ = frame;
  missing_ = frame.length;
  collect_payload(bytes);
}

void LongHeaders::collect_payload(ByteView& bytes) {
  const ByteView payload = take_front(bytes, missing_);
  fields_ += payload;
  missing_ -= payload.size();
  if (missing_ > 0) return;
  const Frame frame = *std::exchange(frame_, std::nullopt);
  if (frame.type == NGHTTP2_HEADERS) begin_block(frame);
  send_complete_fields();
  if ((frame.flags & NGHTTP2_FLAG_END_HEADERS) == 0) return;
  if (!fields_.empty()) status_ = Status::kMalformed;
  send_frame(NGHTTP2_CONTINUATION, NGHTTP2_FLAG_END_HEADERS, {});
  fields_.shrink_to_fit();
  block_bytes_ = stream_ = 0;
}

/// Sends the HEADERS frame without padding and fields, and leaves only its fields in `fields_`.
void LongHeaders::begin_block(const Frame& frame) {
  stream_ = frame.stream;
  const std::size_t priority_offset = (frame.flags & NGHTTP2_FLAG_PADDED) != 0 ? 1 : 0;
  const std::size_t priority_bytes = (frame.flags & NGHTTP2_FLAG_PRIORITY) != 0 ? 5 : 0;
  const std::size_t padding =
      priority_offset > 0 && !fields_.empty() ? static_cast<std::uint8_t>(fields_.front()) : 0;
  const std::size_t fields_offset = priority_offset + priority_bytes;
  // Let nghttp2 report a frame that is too short for its padding.
  if (fields_offset + padding > fields_.size()) {
    return send_frame(NGHTTP2_HEADERS, frame.flags, std::exchange(fields_, {}));
  }
  send_frame(NGHTTP2_HEADERS, frame.flags & (NGHTTP2_FLAG_END_STREAM | NGHTTP2_FLAG_PRIORITY),
             ByteView(fields_).substr(priority_offset, priority_bytes));
  fields_ = fields_.substr(fields_offset, fields_.size() - fields_offset - padding);
}

void LongHeaders::send_complete_fields() {
  ByteView rest = fields_;
  std::size_t short_bytes = 0;  // of the fields at the start of `rest` that need no change
  while (const auto field = first_hpack_field(rest.substr(short_bytes))) {
    if (!is_long(field->name) && !is_long(field->value)) {
      short_bytes += field->size();
      continue;
    }
    send_fragment(take_front(rest, std::exchange(short_bytes, 0)));
    rest.remove_prefix(field->size());
    std::string shortened(field->index);
    if (!shorten(field->name, shortened, name_) || !shorten(field->value, shortened, value_)) {
      status_ = Status::kMalformed;
    }
    send_fragment(shortened);
    name_.reset();
    value_.reset();
  }
  send_fragment(take_front(rest, short_bytes));
  fields_.erase(0, fields_.size() - rest.size());
  if (fields_.capacity() > 4 * (fields_.size() + kHttp2MaxFrameBytes)) fields_.shrink_to_fit();
}

void LongHeaders::send_fragment(ByteView fragment) {
  while (!fragment.empty()) {
    send_frame(NGHTTP2_CONTINUATION, 0, take_front(fragment, kHttp2MaxFrameBytes));
  }
}

void LongHeaders::send_frame(std::uint8_t type, std::uint8_t flags, ByteView payload) {
  std::string frame;
  const auto append = [&](std::size_t number, unsigned size) {
    while (size-- > 0) frame += static_cast<char>(number >> (8 * size));
  };
  append(payload.size(), 3);
  append(type, 1);
  append(flags, 1);
  append(stream_, 4);
  feed(frame.append(payload));
}

void LongHeaders::feed(ByteView bytes) {
  if (status_ == Status::kOk && !bytes.empty() && !sink_.feed(bytes)) status_ = Status::kSinkFailed;
}

}  // namespace truss::net
