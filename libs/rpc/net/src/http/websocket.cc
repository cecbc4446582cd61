#include "truss/net/websocket.h"

#include <openssl/sha.h>
#include <wslay/wslay.h>

#include <algorithm>
#include <array>
#include <utility>

#include "truss/common/base64.h"
#include "truss/common/check.h"
#include "truss/common/spelling.h"
#include "truss/net/http_text.h"

namespace truss::net {
namespace {

constexpr std::string_view kGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";  // RFC 6455 §4.2.2
constexpr std::size_t kKeyBytes = 16;
constexpr std::size_t kFragmentOverhead = 64;  // wslay keeps each fragment in a list node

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

/// The wslay context and its callbacks, which read from `in` and write to `out`.
struct WebSocket::Native {
  static Native& self(void* user) { return *static_cast<Native*>(user); }

  static ssize_t read(wslay_event_context_ptr context, std::uint8_t* into, std::size_t size,
                      int /*flags*/, void* user) {
    Native& me = self(user);
    const std::size_t taken = std::min(size, me.in.size());
    if (taken == 0) {
      wslay_event_set_error(context, WSLAY_ERR_WOULDBLOCK);
      return -1;
    }
    std::copy_n(me.in.begin(), taken, into);
    me.in.remove_prefix(taken);
    return static_cast<ssize_t>(taken);
  }

  static ssize_t write(wslay_event_context_ptr /*context*/, const std::uint8_t* from,
                       std::size_t size, int /*flags*/, void* user) {
    self(user).out.append(reinterpret_cast<const char*>(from), size);
    return static_cast<ssize_t>(size);
  }

  static void frame_begins(wslay_event_context_ptr /*context*/,
                           const wslay_event_on_frame_recv_start_arg* arg, void* user) {
    Native& me = self(user);
    me.in_fragment = !wslay_is_ctrl_frame(arg->opcode);
    if (me.in_fragment) me.held_bytes += kFragmentOverhead;
  }

  static void frame_continues(wslay_event_context_ptr /*context*/,
                              const wslay_event_on_frame_recv_chunk_arg* arg, void* user) {
    Native& me = self(user);
    if (me.in_fragment) me.held_bytes += arg->data_length;
  }

  static void message(wslay_event_context_ptr /*context*/, const wslay_event_on_msg_recv_arg* arg,
                      void* user) {
    if (wslay_is_ctrl_frame(arg->opcode)) return;
    self(user).held_bytes = 0;
    self(user).on_message({reinterpret_cast<const char*>(arg->msg), arg->msg_length});
  }

  std::function<void(ByteView)> on_message;
  ByteView in;
  std::string out;
  std::size_t held_bytes = 0;
  bool in_fragment = false;  ///< the current frame is a data frame, not a control frame
  wslay_event_context_ptr context = nullptr;
  ~Native() { wslay_event_context_free(context); }
};

WebSocket::WebSocket(std::size_t max_message_bytes, std::function<void(ByteView)> on_message)
    : native_(std::make_unique<Native>()) {
  native_->on_message = std::move(on_message);
  wslay_event_callbacks callbacks{};
  callbacks.recv_callback = Native::read;
  callbacks.send_callback = Native::write;
  callbacks.on_frame_recv_start_callback = Native::frame_begins;
  callbacks.on_frame_recv_chunk_callback = Native::frame_continues;
  callbacks.on_msg_recv_callback = Native::message;
  TRUSS_CHECK(wslay_event_context_server_init(&native_->context, &callbacks, native_.get()) == 0);
  wslay_event_config_set_max_recv_msg_length(native_->context, max_message_bytes);
}

WebSocket::~WebSocket() = default;

void WebSocket::receive(ByteView bytes) {
  native_->in = bytes;
  // wslay handles invalid input itself, by queuing a close frame with the reason.
  while (!native_->in.empty() && wslay_event_want_read(native_->context) != 0) {
    if (wslay_event_recv(native_->context) != 0) break;
  }
  native_->in = {};
}

std::size_t WebSocket::held_bytes() const { return native_->held_bytes; }

void WebSocket::send(ByteView text) {
  const wslay_event_msg message{WSLAY_TEXT_FRAME,
                                reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
  // Fails only after the WebSocket has been closed.
  (void)wslay_event_queue_msg(native_->context, &message);
}

void WebSocket::close() {
  (void)wslay_event_queue_close(native_->context, WSLAY_CODE_NORMAL_CLOSURE, nullptr, 0);
}

std::string WebSocket::pull() {
  (void)wslay_event_send(native_->context);
  return std::exchange(native_->out, {});
}

bool WebSocket::finished() const {
  return wslay_event_get_close_received(native_->context) != 0 ||
         wslay_event_get_read_enabled(native_->context) == 0;
}

}  // namespace truss::net
