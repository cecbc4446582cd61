#include "truss/net/http2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "http/header_rules.h"
#include "http/long_headers.h"
#include "truss/common/check.h"

/// This function is null before nghttp2 1.67.
extern "C" [[gnu::weak]] void nghttp2_option_set_glitch_rate_limit(nghttp2_option*, std::uint64_t,
                                                                   std::uint64_t);
/// This function is null in the releases of nghttp2 that do not limit their queue of frames.
extern "C" [[gnu::weak]] void nghttp2_option_set_max_outbound_queue_size(nghttp2_option*,
                                                                         std::size_t);

namespace truss::net {
namespace {

constexpr std::int32_t kMaxWindow = 0x7fffffff;
constexpr std::uint32_t kUnlimitedStreams = 0xffffffff;
/// Every peer takes frames of this size; our clients take larger ones, which cost both ends less.
constexpr std::uint32_t kUsualFrameBytes = 16u << 10;
constexpr std::uint32_t kClientFrameBytes = 64u << 10;
/// nghttp2 would count every reset, so its limit is out of reach. The server has a ResetPolicy.
constexpr std::uint64_t kResetBurst = 1'000'000;
constexpr std::uint64_t kResetRate = 1'000'000;
constexpr std::size_t kMaxUnsentFrames = 1'000;
/// Running requests that a client may have us reset by breaking the protocol.
constexpr std::uint32_t kMostProvokedResets = 1'000;
/// grpc-go sizes its windows by the bytes that arrive before the acknowledgment of this ping.
constexpr std::uint64_t kGrpcGoBandwidthPing = 0x02041010090e0707;

/// One byte of HPACK can stand for a field of 4 KiB, again and again. An honest header unpacks to
/// no more than both tables and a small multiple of its size; what the open streams of a connection
/// have beyond that is bounded.
constexpr std::size_t kTablesBytes = 8u << 10;
constexpr std::size_t kHonestRatio = 4;
constexpr std::size_t kMostInflatedBytes = 128u << 10;
constexpr std::size_t kHpackEntryOverhead = 32;  // RFC 7541 §4.1

/// nghttp2 copies what it is given here unless told otherwise, so the views need not outlive the
/// call; a header of ours has at most a dozen fields.
class NativeFields {
 public:
  explicit NativeFields(std::span<const HeaderField> fields) : size_(fields.size()) {
    if (size_ > inline_.size()) heap_.resize(size_);
    nghttp2_nv* out = data();
    for (const HeaderField& f : fields) {
      *out++ = {bytes(f.name), bytes(f.value), f.name.size(), f.value.size(),
                f.constant ? kUncopied : std::uint8_t{NGHTTP2_NV_FLAG_NONE}};
    }
  }
  nghttp2_nv* data() { return heap_.empty() ? inline_.data() : heap_.data(); }
  std::size_t size() const { return size_; }

 private:
  static std::uint8_t* bytes(std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));  // NOLINT: C interface
  }
  static constexpr std::uint8_t kUncopied =
      NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;

  std::size_t size_;
  std::array<nghttp2_nv, 12> inline_;
  std::vector<nghttp2_nv> heap_;
};

ByteView view(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

std::array<std::uint8_t, 8> opaque_bytes(std::uint64_t opaque) {
  std::array<std::uint8_t, 8> out;
  for (std::size_t i = 0; i < 8; ++i) out[i] = static_cast<std::uint8_t>(opaque >> (56 - 8 * i));
  return out;
}

std::uint64_t opaque_value(const std::uint8_t* bytes) {
  std::uint64_t out = 0;
  for (std::size_t i = 0; i < 8; ++i) out = (out << 8) | bytes[i];
  return out;
}

/// Replaces the value of the first setting in the SETTINGS frame at the start of `frame`.
void set_first_setting(std::span<char> frame, std::uint32_t value) {
  constexpr std::size_t kValueOffset = 11;
  if (frame.size() < kValueOffset + 4 || frame[3] != NGHTTP2_SETTINGS) return;
  for (std::size_t i = 0; i < 4; ++i)
    frame[kValueOffset + i] = static_cast<char>(value >> (24 - 8 * i));
}

/// Before 1.65, nghttp2 lets streams take turns. Since then, it sends all data of the oldest stream
/// first, unless the streams are incremental in the sense of RFC 9218. Only a server can mark them
/// so, and only after it has disabled the priorities of RFC 7540 in its settings.
bool needs_incremental_streams() { return nghttp2_version(0x014100) != nullptr; }

}  // namespace

struct Http2Session::Native final : LongHeaders::Sink {
  bool feed(ByteView bytes) override {
    const auto* data = reinterpret_cast<const std::uint8_t*>(bytes.data());
    const ssize_t taken = nghttp2_session_mem_recv(session, data, bytes.size());
    if (taken < 0) error = static_cast<int>(taken);
    return taken >= 0;
  }

  nghttp2_session* session = nullptr;
  std::optional<LongHeaders> long_headers;  ///< servers only
  int error = 0;                            ///< of feed()
  HeaderRules rules;               ///< of the block being received: blocks never interleave
  std::size_t block_bytes = 0;     ///< of that block, unpacked
  std::size_t inflated_bytes = 0;  ///< of all streams
  std::uint32_t provoked_resets = 0;
  std::size_t pull_limit_bytes = 0;  ///< of the present call of pull()
  /// nghttp2 would close the connection for one stream too many, so it is not told this limit.
  /// begin_headers() enforces it, and pull() writes it into the first frame.
  std::uint32_t max_streams = kUnlimitedStreams;
  bool must_announce_max_streams = false;
  bool window_exhausted = false;    ///< the last pull() left nothing of the connection's window
  bool owes_bandwidth_ack = false;  ///< see defer_ping_ack()
  bool server = true;
  ~Native() override { nghttp2_session_del(session); }
};

/// nghttp2's callbacks, each a thin turn to the handler.
struct Http2Session::Callbacks {
  static Http2Session& self(void* user) { return *static_cast<Http2Session*>(user); }
  static Http2Stream* stream(nghttp2_session* session, std::int32_t id) {
    return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session, id));
  }

  static int begin_headers(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS) return 0;
    Http2Session& me = self(user);
    const std::int32_t id = frame->hd.stream_id;
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      const bool has_room = me.stream_count_ < me.native_->max_streams;
      Http2Stream* fresh = has_room ? me.handler_.on_request() : nullptr;
      if (fresh == nullptr) {
        return nghttp2_submit_rst_stream(session, 0, id, NGHTTP2_REFUSED_STREAM);
      }
      fresh->stream_id_ = id;
      nghttp2_session_set_stream_user_data(session, id, fresh);
      me.link(*fresh);
      const nghttp2_extpri incremental{.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
      (void)nghttp2_session_change_extpri_stream_priority(session, id, &incremental, 1);
    }
    const Http2Stream* s = stream(session, id);
    const bool trailers = s != nullptr && s->headers_done_;
    me.native_->block_bytes = 0;
    me.native_->rules.begin(trailers             ? HeaderRules::Block::kTrailers
                            : me.native_->server ? HeaderRules::Block::kRequest
                                                 : HeaderRules::Block::kResponse);
    return 0;
  }

  static void refuse(nghttp2_session* session, Http2Stream& s,
                     std::uint32_t code = NGHTTP2_PROTOCOL_ERROR) {
    s.malformed_ = true;
    nghttp2_submit_rst_stream(session, 0, s.stream_id_, code);
  }

  /// Counts one more field of a block of which `wire_bytes` have come. False: it is one too many.
  static bool may_unpack(Native& native, Http2Stream& s, std::size_t field_bytes,
                         std::size_t wire_bytes) {
    native.block_bytes += field_bytes + kHpackEntryOverhead;
    const std::size_t allowed = kTablesBytes + kHonestRatio * wire_bytes + s.inflated_bytes_;
    if (native.block_bytes <= allowed) return true;
    const std::size_t more = native.block_bytes - allowed;
    if (native.inflated_bytes + more > kMostInflatedBytes) return false;
    native.inflated_bytes += more;
    s.inflated_bytes_ += static_cast<std::uint32_t>(more);
    return true;
  }

  static int header(nghttp2_session* session, const nghttp2_frame* frame, const std::uint8_t* name,
                    std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                    std::uint8_t /*flags*/, void* user) {
    Http2Stream* s = stream(session, frame->hd.stream_id);
    if (s == nullptr || s->malformed_) return 0;
    Http2Session& me = self(user);
    if (!may_unpack(*me.native_, *s, name_size + value_size, frame->hd.length)) {
      refuse(session, *s, NGHTTP2_ENHANCE_YOUR_CALM);
      return 0;
    }
    ByteView real_name = view(name, name_size);
    ByteView real_value = view(value, value_size);
    if (const auto& long_headers = me.native_->long_headers) {
      real_name = long_headers->name(real_name);
      real_value = long_headers->value(real_value);
    }
    if (!me.native_->rules.accept(real_name, real_value)) {
      refuse(session, *s);
      return 0;
    }
    me.handler_.on_header(*s, real_name, real_value);
    return 0;
  }

  static int frame_received(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    Http2Session& me = self(user);
    switch (frame->hd.type) {
      case NGHTTP2_HEADERS:
      case NGHTTP2_DATA:
        stream_frame(me, session, frame);
        break;
      case NGHTTP2_PING:
        ping_frame(me, (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0,
                   opaque_value(frame->ping.opaque_data));
        if (me.failed_) return NGHTTP2_ERR_CALLBACK_FAILURE;
        break;
      case NGHTTP2_GOAWAY:
        me.handler_.on_goaway(frame->goaway.last_stream_id,
                              static_cast<Http2Code>(frame->goaway.error_code),
                              view(frame->goaway.opaque_data, frame->goaway.opaque_data_len));
        break;
      case NGHTTP2_SETTINGS:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) me.handler_.on_settings();
        break;
      default:
        break;
    }
    return 0;
  }

  /// Returns whether the ping is acknowledged after the output of the next pull(), instead of
  /// before it. A client whose window holds back the responses then also counts the data that it
  /// has just allowed, and so enlarges the window in fewer round trips.
  static bool defer_ping_ack(Native& native, std::uint64_t opaque) {
    if (!native.server || !native.window_exhausted || opaque != kGrpcGoBandwidthPing) return false;
    return !std::exchange(native.owes_bandwidth_ack, true);
  }

  /// Queues the acknowledgment that defer_ping_ack() has deferred. Returns whether there was one.
  static bool submit_deferred_ack(Http2Session& me) {
    if (!std::exchange(me.native_->owes_bandwidth_ack, false)) return false;
    me.acknowledge_ping(kGrpcGoBandwidthPing);
    return true;
  }

  static void ping_frame(Http2Session& me, bool ack, std::uint64_t opaque) {
    if (!ack && !me.handler_.delays_ping_ack(opaque) && !defer_ping_ack(*me.native_, opaque))
      me.acknowledge_ping(opaque);
    if (!me.failed_) me.handler_.on_ping(ack, opaque);
  }

  static void stream_frame(Http2Session& me, nghttp2_session* session, const nghttp2_frame* frame) {
    Http2Stream* s = stream(session, frame->hd.stream_id);
    if (s == nullptr || s->malformed_) return;
    const bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    const bool headers = frame->hd.type == NGHTTP2_HEADERS;
    if (headers && s->headers_done_ && !ends) {
      return refuse(session, *s);
    }
    if (ends) s->remote_ended_ = true;
    if (headers) me.handler_.on_headers_complete(*s, std::exchange(s->headers_done_, true));
    if (s->remote_ended_) me.handler_.on_remote_end(*s);
  }

  static int data_chunk(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id,
                        const std::uint8_t* data, std::size_t size, void* user) {
    Http2Session& me = self(user);
    Http2Stream* s = stream(session, id);
    if (s != nullptr && !s->malformed_ && s->headers_done_) {
      me.handler_.on_data(*s, view(data, size));
    } else {
      me.consume_connection(size);
    }
    return 0;
  }

  static int stream_closed(nghttp2_session* session, std::int32_t id, std::uint32_t code,
                           void* user) {
    Http2Stream* s = stream(session, id);
    if (s == nullptr) return 0;
    Http2Session& me = self(user);
    nghttp2_session_set_stream_user_data(session, id, nullptr);
    me.unlink(*s);
    me.handler_.on_closed(*s, static_cast<Http2Code>(code));
    return 0;
  }

  static void reset_sent(Http2Session& me, const Http2Stream* s, std::uint32_t code) {
    if (!me.native_->server || s == nullptr || !s->headers_done_) return;
    const bool provoked = s->malformed_ || code == NGHTTP2_PROTOCOL_ERROR ||
                          code == NGHTTP2_FLOW_CONTROL_ERROR || code == NGHTTP2_STREAM_CLOSED ||
                          code == NGHTTP2_FRAME_SIZE_ERROR;
    if (provoked && ++me.native_->provoked_resets > kMostProvokedResets) {
      me.goaway(Http2Code::kEnhanceYourCalm, "too_many_stream_errors");
    }
  }

  static int frame_sent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_RST_STREAM) {
      reset_sent(self(user), stream(session, frame->hd.stream_id), frame->rst_stream.error_code);
    }
    const bool ends = (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
                      (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (!ends || nghttp2_session_check_server_session(session) == 0) return 0;
    Http2Stream* s = stream(session, frame->hd.stream_id);
    // The answer is complete and the client still sends: nobody will read that.
    if (s != nullptr && !s->remote_ended_) {
      nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
  }

  static ssize_t read_body(nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* /*buf*/,
                           std::size_t length, std::uint32_t* flags, nghttp2_data_source* source,
                           void* user) {
    auto& s = *static_cast<Http2Stream*>(source->ptr);
    const std::size_t available = s.out_.size_bytes();
    if (available == 0 && !s.local_ending_) {
      s.deferred_ = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    const std::size_t count = std::min(available, length);
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (count == available && s.local_ending_) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (s.trailers_follow_) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        self(user).handler_.on_trailers_due(s);
      }
    }
    return static_cast<ssize_t>(count);
  }

  /// nghttp2 keeps room for a frame of the size last allowed, so only long bodies get more.
  static ssize_t frame_limit(nghttp2_session* session, std::uint8_t /*type*/, std::int32_t id,
                             std::int32_t session_window, std::int32_t stream_window,
                             std::uint32_t peer_limit, void* /*user*/) {
    const Http2Stream* s = stream(session, id);
    const bool is_long = s != nullptr && s->out_.size_bytes() > kUsualFrameBytes;
    const std::uint32_t most = is_long ? std::min(peer_limit, kClientFrameBytes) : kUsualFrameBytes;
    return std::min({session_window, stream_window, static_cast<std::int32_t>(most)});
  }

  static int write_body(nghttp2_session* /*session*/, nghttp2_frame* /*frame*/,
                        const std::uint8_t* frame_header, std::size_t length,
                        nghttp2_data_source* source, void* user) {
    constexpr std::size_t kFrameHeaderBytes = 9;
    Http2Session& me = self(user);
    auto& s = *static_cast<Http2Stream*>(source->ptr);
    me.pull_target_->append(view(frame_header, kFrameHeaderBytes));
    s.out_.write(length, *me.pull_target_);
    if (length > 0) me.handler_.on_sent(s, length);
    // Without a pause, nghttp2 would go on and copy as much as the peer's window allows.
    return me.pull_target_->size() >= me.native_->pull_limit_bytes ? NGHTTP2_ERR_PAUSE : 0;
  }

  static nghttp2_session_callbacks* table() {
    nghttp2_session_callbacks* out = nullptr;
    TRUSS_CHECK(nghttp2_session_callbacks_new(&out) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(out, begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(out, header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(out, frame_received);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(out, data_chunk);
    nghttp2_session_callbacks_set_on_stream_close_callback(out, stream_closed);
    nghttp2_session_callbacks_set_on_frame_send_callback(out, frame_sent);
    nghttp2_session_callbacks_set_send_data_callback(out, write_body);
    nghttp2_session_callbacks_set_data_source_read_length_callback(out, frame_limit);
    return out;
  }

  static nghttp2_option* options() {
    nghttp2_option* out = nullptr;
    TRUSS_CHECK(nghttp2_option_new(&out) == 0);
    nghttp2_option_set_no_auto_window_update(out, 1);
    nghttp2_option_set_no_auto_ping_ack(out, 1);
    nghttp2_option_set_no_closed_streams(out, 1);
    nghttp2_option_set_no_http_messaging(out, 1);  // HeaderRules are as lenient as grpc-go
    nghttp2_option_set_stream_reset_rate_limit(out, kResetBurst, kResetRate);
    // Data that crosses the reset of its stream counts as a glitch, but is routine in gRPC.
    if (nghttp2_option_set_glitch_rate_limit != nullptr)
      nghttp2_option_set_glitch_rate_limit(out, kResetBurst, kResetRate);
    // Calls above the peer's stream limit wait in that queue, and must not fail the connection.
    if (nghttp2_option_set_max_outbound_queue_size != nullptr)
      nghttp2_option_set_max_outbound_queue_size(out, SIZE_MAX);
    nghttp2_option_set_peer_max_concurrent_streams(out, 100);
    return out;
  }
};

Http2Session::Http2Session(const Http2Options& options, Http2Handler& handler)
    : handler_(handler), native_(std::make_unique<Native>()) {
  native_->server = options.server;
  nghttp2_session_callbacks* callbacks = Callbacks::table();
  nghttp2_option* native_options = Callbacks::options();
  // A header list that is moderately above the limit fails only its own request.
  const std::size_t max_block_bytes = 2 * std::size_t{options.max_header_list_bytes} + (128u << 10);
  if (options.server) {
    native_->long_headers.emplace(max_block_bytes, *native_);
    nghttp2_option_set_max_continuations(native_options, SIZE_MAX);  // LongHeaders limits them.
  } else {
    nghttp2_option_set_max_send_header_block_length(native_options, max_block_bytes);
  }
  const auto make = options.server ? nghttp2_session_server_new2 : nghttp2_session_client_new2;
  const int made = make(&native_->session, callbacks, this, native_options);
  nghttp2_option_del(native_options);
  nghttp2_session_callbacks_del(callbacks);
  TRUSS_CHECK(made == 0, "failed to create an nghttp2 session");

  std::array<nghttp2_settings_entry, 4> settings;
  std::size_t count = 0;
  if (options.server && options.max_concurrent_streams != kUnlimitedStreams) {
    native_->max_streams = options.max_concurrent_streams;
    native_->must_announce_max_streams = true;
    settings[count++] = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kUnlimitedStreams};
  }
  if (!options.server) {
    settings[count++] = {NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
    settings[count++] = {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, kClientFrameBytes};
  }
  settings[count++] = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, options.stream_window_bytes};
  settings[count++] = {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, options.max_header_list_bytes};
  if (options.server && needs_incremental_streams())
    settings[count++] = {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1};
  TRUSS_CHECK(nghttp2_submit_settings(native_->session, 0, settings.data(), count) == 0);
  const auto window = static_cast<std::int32_t>(
      std::min<std::uint32_t>(options.connection_window_bytes, kMaxWindow));
  TRUSS_CHECK(nghttp2_session_set_local_window_size(native_->session, 0, 0, window) == 0);
}

Http2Session::~Http2Session() = default;

void Http2Session::link(Http2Stream& stream) {
  stream.next_ = first_;
  stream.previous_ = nullptr;
  if (first_ != nullptr) first_->previous_ = &stream;
  first_ = &stream;
  ++stream_count_;
}

void Http2Session::unlink(Http2Stream& stream) {
  (stream.previous_ != nullptr ? stream.previous_->next_ : first_) = stream.next_;
  if (stream.next_ != nullptr) stream.next_->previous_ = stream.previous_;
  stream.previous_ = stream.next_ = nullptr;
  --stream_count_;
  native_->inflated_bytes -= std::exchange(stream.inflated_bytes_, 0);
}

Result<void> Http2Session::receive(ByteView bytes) {
  if (failed_) return fail(Code::kInternal, "http2: session already failed");
  if (native_->long_headers) {
    const LongHeaders::Status status = native_->long_headers->receive(bytes);
    if (status == LongHeaders::Status::kTooLarge) {
      goaway(Http2Code::kEnhanceYourCalm, "header_list_too_large");
    } else if (status == LongHeaders::Status::kMalformed) {
      goaway(Http2Code::kCompressionError, {});
    }
  } else {
    native_->feed(bytes);
  }
  if (native_->error == 0) return {};
  failed_ = true;
  return fail(Code::kInternal, std::string("http2: ") + nghttp2_strerror(native_->error));
}

std::size_t Http2Session::buffered_header_bytes() const {
  return native_->long_headers ? native_->long_headers->buffered_bytes() : 0;
}

void Http2Session::pull(std::string& out, std::size_t limit_bytes) {
  pull_target_ = &out;
  native_->pull_limit_bytes = limit_bytes;
  while (out.size() < limit_bytes) {
    const std::uint8_t* data = nullptr;
    const std::size_t before = out.size();
    const ssize_t size = nghttp2_session_mem_send(native_->session, &data);
    if (size < 0) {
      failed_ = true;
      break;
    }
    if (size > 0) out.append(view(data, static_cast<std::size_t>(size)));
    if (size == 0 && out.size() == before && !Callbacks::submit_deferred_ack(*this)) break;
    if (std::exchange(native_->must_announce_max_streams, false))
      set_first_setting(std::span(out).subspan(before), native_->max_streams);
  }
  Callbacks::submit_deferred_ack(*this);  // If `out` is full, it opens the next output.
  native_->window_exhausted = nghttp2_session_get_remote_window_size(native_->session) <= 0;
  pull_target_ = nullptr;
}

bool Http2Session::has_frame_backlog() const {
  return nghttp2_session_get_outbound_queue_size(native_->session) >= kMaxUnsentFrames;
}

bool Http2Session::finished() const {
  return failed_ || closing_ ||
         (nghttp2_session_want_read(native_->session) == 0 &&
          nghttp2_session_want_write(native_->session) == 0);
}

void Http2Session::respond(Http2Stream& stream, std::span<const HeaderField> fields, bool end) {
  NativeFields native(fields);
  nghttp2_data_provider body{{.ptr = &stream}, Callbacks::read_body};
  // Fails only for a stream that is gone already; its on_closed has told the owner.
  (void)nghttp2_submit_response(native_->session, stream.stream_id_, native.data(), native.size(),
                                end ? nullptr : &body);
}

bool Http2Session::request(Http2Stream& stream, std::span<const HeaderField> fields) {
  NativeFields native(fields);
  nghttp2_data_provider body{{.ptr = &stream}, Callbacks::read_body};
  const std::int32_t id = nghttp2_submit_request(native_->session, nullptr, native.data(),
                                                 native.size(), &body, &stream);
  if (id < 0) return false;
  stream.stream_id_ = id;
  link(stream);
  return true;
}

std::uint32_t Http2Session::peer_stream_limit() const {
  return nghttp2_session_get_remote_settings(native_->session,
                                             NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
}

void Http2Session::resume(Http2Stream& stream) {
  if (!stream.deferred_) return;
  stream.deferred_ = false;
  (void)nghttp2_session_resume_data(native_->session, stream.stream_id_);
}

void Http2Session::end_body(Http2Stream& stream, bool trailers_follow) {
  stream.local_ending_ = true;
  stream.trailers_follow_ = trailers_follow;
  resume(stream);
}

void Http2Session::submit_trailers(Http2Stream& stream, std::span<const HeaderField> fields) {
  NativeFields native(fields);
  (void)nghttp2_submit_trailer(native_->session, stream.stream_id_, native.data(), native.size());
}

void Http2Session::reset(Http2Stream& stream, Http2Code code) {
  (void)nghttp2_submit_rst_stream(native_->session, 0, stream.stream_id_,
                                  static_cast<std::uint32_t>(code));
}

void Http2Session::consume(Http2Stream& stream, std::size_t bytes) {
  (void)nghttp2_session_consume(native_->session, stream.stream_id_, bytes);
}

void Http2Session::consume_connection(std::size_t bytes) {
  (void)nghttp2_session_consume_connection(native_->session, bytes);
}

void Http2Session::consume_stream(Http2Stream& stream, std::size_t bytes) {
  (void)nghttp2_session_consume_stream(native_->session, stream.stream_id_, bytes);
}

bool Http2Session::has_send_window(const Http2Stream& stream) const {
  return nghttp2_session_get_stream_remote_window_size(native_->session, stream.stream_id_) > 0;
}

void Http2Session::widen_window(Http2Stream& stream, std::size_t bytes) {
  const auto window = static_cast<std::int32_t>(std::min<std::size_t>(bytes, kMaxWindow));
  (void)nghttp2_session_set_local_window_size(native_->session, 0, stream.stream_id_, window);
}

void Http2Session::ping(std::uint64_t opaque) {
  const auto bytes = opaque_bytes(opaque);
  (void)nghttp2_submit_ping(native_->session, 0, bytes.data());
}

/// nghttp2 reports a flood when too many acknowledgments are unsent.
void Http2Session::acknowledge_ping(std::uint64_t opaque) {
  const auto bytes = opaque_bytes(opaque);
  if (nghttp2_submit_ping(native_->session, NGHTTP2_FLAG_ACK, bytes.data()) != 0) failed_ = true;
}

void Http2Session::announce_shutdown() { (void)nghttp2_submit_shutdown_notice(native_->session); }

void Http2Session::goaway(Http2Code code, std::string_view debug) {
  if (closing_) return;
  const auto* data = reinterpret_cast<const std::uint8_t*>(debug.data());
  (void)nghttp2_submit_goaway(native_->session, 0,
                              nghttp2_session_get_last_proc_stream_id(native_->session),
                              static_cast<std::uint32_t>(code), data, debug.size());
  if (code != Http2Code::kNoError) closing_ = true;
}

}  // namespace truss::net
