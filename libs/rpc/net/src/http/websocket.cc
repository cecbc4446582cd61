#include "truss/net/websocket.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <boost/beast/websocket/detail/frame.hpp>
#include <boost/beast/websocket/detail/mask.hpp>
#include <boost/beast/websocket/detail/utf8_checker.hpp>
#include <optional>
#include <utility>

#include "truss/common/base64.h"
#include "truss/common/spelling.h"

namespace truss::net {
namespace {

// Beast's websocket::stream needs an event loop of Boost.Asio, so only the layer below it is used.
namespace beast_frames = boost::beast::websocket::detail;
using CloseCode = boost::beast::websocket::close_code;
using Opcode = beast_frames::opcode;

constexpr std::string_view kGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";  // RFC 6455 §4.2.2
constexpr std::size_t kKeyBytes = 16;
constexpr std::size_t kMaskBytes = 4;
constexpr std::uint64_t kMaxShortPayloadBytes = 125;
constexpr std::uint16_t kMaxCloseCode = 4999;  // RFC 6455 §7.4.2; Beast accepts larger codes.

/// Whether `token` appears in a comma-separated list such as `keep-alive, Upgrade`.
bool lists(std::string_view fields, std::string_view token) {
  while (!fields.empty()) {
    const std::string_view one = fields.substr(0, fields.find(','));
    fields.remove_prefix(std::min(fields.size(), one.size() + 1));
    if (equals_ignoring_case(trim_space(one), token)) return true;
  }
  return false;
}

std::string accept_key(std::string_view key) {
  const std::string text = std::string(key) + std::string(kGuid);
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return base64_encode({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

/// Returns the size of the frame header that begins with `start`, as far as `start` reveals it.
std::size_t frame_header_bytes(ByteView start) {
  // The top bit of the second byte says that a mask follows. Its other bits are the length, where
  // 126 and 127 announce a length field of 2 and 8 bytes.
  if (start.size() < 2 || (start[1] & 0x80) == 0) return 2;
  const int length = start[1] & 0x7f;
  return 2 + (length == 126 ? 2 : 0) + (length == 127 ? 8 : 0) + kMaskBytes;
}

/// Decodes the complete header of a client's frame. Returns nullopt if it violates RFC 6455 §5.2.
std::optional<beast_frames::frame_header> decode_frame_header(ByteView bytes) {
  // The reserved bits must be zero, and a client must mask its frames.
  if ((bytes[0] & 0x70) != 0 || (bytes[1] & 0x80) == 0) return std::nullopt;
  const auto* const data = reinterpret_cast<const unsigned char*>(bytes.data());
  beast_frames::frame_header frame{};
  frame.fin = (data[0] & 0x80) != 0;
  frame.op = static_cast<Opcode>(data[0] & 0x0f);
  frame.key = boost::endian::load_little_u32(data + bytes.size() - kMaskBytes);
  frame.len = data[1] & 0x7f;
  // An extended length must use the shortest encoding.
  if (frame.len == 126) {
    frame.len = boost::endian::load_big_u16(data + 2);
    if (frame.len <= kMaxShortPayloadBytes) return std::nullopt;
  } else if (frame.len == 127) {
    frame.len = boost::endian::load_big_u64(data + 2);
    if (frame.len <= UINT16_MAX || frame.len > INT64_MAX) return std::nullopt;
  }
  const bool is_small = frame.fin && frame.len <= kMaxShortPayloadBytes;
  if (is_reserved(frame.op) || (is_control(frame.op) && !is_small)) return std::nullopt;
  return frame;
}

}  // namespace

bool asks_for_websocket(const HttpRequest& request) {
  return lists(request.header("connection"), "upgrade") &&
         lists(request.header("upgrade"), "websocket");
}

Result<Metadata> accept_websocket(const HttpRequest& request) {
  if (request.method != "GET") {
    return fail(Code::kInvalidArgument, "websocket: request method is not GET");
  }
  if (!lists(request.header("sec-websocket-version"), "13")) {
    return fail(Code::kInvalidArgument,
                "websocket: unsupported version: 13 not found in 'Sec-Websocket-Version' header");
  }
  const std::string_view key = request.header("sec-websocket-key");
  if (const auto bytes = base64_decode(key); !bytes || bytes->size() != kKeyBytes) {
    return fail(Code::kInvalidArgument,
                "websocket: 'Sec-WebSocket-Key' header must be Base64 encoded value of 16-byte in "
                "length");
  }
  return Metadata{{"Upgrade", "websocket"},
                  {"Connection", "Upgrade"},
                  {"Sec-WebSocket-Accept", accept_key(key)}};
}

/// Alternates between reading a frame's header and its payload, which `frame` being set indicates.
/// Data frames add up to `message`. Control frames may arrive between them.
struct WebSocket::Native {
  Native(std::size_t limit, std::function<void(ByteView)> sink)
      : max_message_bytes(limit), on_message(std::move(sink)) {}

  /// Takes the leading part of `bytes` that belongs to a frame header, and returns its size.
  std::size_t take_header(ByteView bytes) {
    const ByteView piece = bytes.substr(0, frame_header_bytes(header) - header.size());
    header.append(piece);
    if (header.size() == frame_header_bytes(header)) begin_frame();
    return piece.size();
  }

  void begin_frame() {
    frame = decode_frame_header(header);
    header.clear();
    if (!frame) return reject(CloseCode::protocol_error);
    if (!is_control(frame->op)) {
      const bool continues = frame->op == Opcode::cont;
      if (continues != message_kind.has_value()) return reject(CloseCode::protocol_error);
      if (frame->len > max_message_bytes - message.size()) return reject(CloseCode::too_big);
      if (!continues) message_kind = frame->op;
    }
    beast_frames::prepare_key(mask, frame->key);
    if (frame->len == 0) end_frame();
  }

  /// Takes the leading part of `bytes` that belongs to the frame's payload, and returns its size.
  std::size_t take_payload(ByteView bytes) {
    const std::size_t size = std::min<std::uint64_t>(bytes.size(), frame->len);
    std::string& payload = is_control(frame->op) ? control : message;
    payload.append(bytes.substr(0, size));
    auto* const added = reinterpret_cast<std::uint8_t*>(payload.data()) + payload.size() - size;
    beast_frames::mask_inplace(boost::asio::mutable_buffer(added, size), mask);
    frame->len -= size;
    if (!is_control(frame->op) && message_kind == Opcode::text && !utf8.write(added, size)) {
      reject(CloseCode::bad_payload);
    } else if (frame->len == 0) {
      end_frame();
    }
    return size;
  }

  void end_frame() {
    if (frame->op == Opcode::ping) queue(Opcode::pong, control);
    if (frame->op == Opcode::close) return_close_frame();
    if (!is_control(frame->op) && frame->fin) end_message();
    control.clear();
    frame.reset();
  }

  void end_message() {
    message_kind.reset();
    if (!utf8.finish()) return reject(CloseCode::bad_payload);
    on_message(std::exchange(message, {}));
  }

  void return_close_frame() {
    boost::beast::websocket::close_reason reason;
    boost::beast::error_code error;
    beast_frames::read_close(reason, boost::asio::buffer(control), error);
    if (reason.code > kMaxCloseCode) return reject(CloseCode::protocol_error);
    const bool is_bad_text = error == boost::beast::websocket::error::bad_close_payload;
    if (error) return reject(is_bad_text ? CloseCode::bad_payload : CloseCode::protocol_error);
    queue(Opcode::close, control);
    finished = true;
  }

  void reject(CloseCode code) {
    queue_close_frame(code);
    finished = true;
  }

  void queue_close_frame(CloseCode code) {
    const std::array<char, 2> payload = {static_cast<char>(code >> 8), static_cast<char>(code)};
    queue(Opcode::close, {payload.data(), payload.size()});
  }

  /// Queues a frame, unless a close frame precedes it.
  void queue(Opcode opcode, ByteView payload) {
    if (has_closed) return;
    has_closed = opcode == Opcode::close;
    beast_frames::frame_header sent{};
    sent.fin = true;
    sent.op = opcode;
    sent.len = payload.size();
    beast_frames::fh_buffer encoded;
    beast_frames::write(encoded, sent);
    out.append(static_cast<const char*>(encoded.data().data()), encoded.size()).append(payload);
  }

  const std::size_t max_message_bytes;
  const std::function<void(ByteView)> on_message;
  std::string header;                               ///< the unfinished header of the next frame
  std::optional<beast_frames::frame_header> frame;  ///< `len` counts the bytes that are missing
  beast_frames::prepared_key mask{};
  std::string control;                 ///< the unfinished payload of a control frame
  std::optional<Opcode> message_kind;  ///< set while a message is unfinished
  std::string message;
  beast_frames::utf8_checker utf8{};
  std::string out;
  bool has_closed = false;  ///< a close frame is queued or sent
  bool finished = false;
};

WebSocket::WebSocket(std::size_t max_message_bytes, std::function<void(ByteView)> on_message)
    : native_(std::make_unique<Native>(max_message_bytes, std::move(on_message))) {}

WebSocket::~WebSocket() = default;

void WebSocket::receive(ByteView bytes) {
  while (!bytes.empty() && !native_->finished) {
    bytes.remove_prefix(native_->frame ? native_->take_payload(bytes)
                                       : native_->take_header(bytes));
  }
}

std::size_t WebSocket::held_bytes() const { return native_->message.size(); }

void WebSocket::send(ByteView text) { native_->queue(Opcode::text, text); }

void WebSocket::close() { native_->queue_close_frame(CloseCode::normal); }

std::string WebSocket::pull() { return std::exchange(native_->out, {}); }

bool WebSocket::finished() const { return native_->finished; }

}  // namespace truss::net
