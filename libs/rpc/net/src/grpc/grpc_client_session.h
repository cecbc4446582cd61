#pragma once

#include <absl/container/btree_map.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "io/io_thread_impl.h"
#include "io/session.h"
#include "truss/net/channel.h"
#include "truss/net/connection_observer.h"
#include "truss/net/grpc_frame.h"
#include "truss/net/http2_session.h"

namespace truss::net {

class GrpcClientSession;

/// Http2Session opens at most this many streams until it has the server's settings.
inline constexpr std::uint32_t kAssumedStreamLimit = 100;

/// One call of a client.
///
/// Lives on: the channel's net thread, but for the atomics.
struct ClientCall final : Http2Stream, std::enable_shared_from_this<ClientCall> {
  ClientCall(IoThread::Impl& loop, std::size_t max_message, std::size_t high_water)
      : thread(loop.weak_from_this()),
        high_water_bytes(high_water),
        deframer(max_message, kAtOnceBytes) {}

  /// One call at a time waits for each answer, so a server that lies gains little by it.
  static constexpr std::size_t kAtOnceBytes = 1u << 20;

  std::weak_ptr<IoThread::Impl> thread;  ///< A ClientStream can outlive the loop.
  std::size_t high_water_bytes;
  std::string_view path;
  CallOptions options;
  std::atomic<bool> over{false};
  std::atomic<bool> above_high{false};
  std::atomic<std::size_t> queued{0};

  GrpcClientSession* session = nullptr;  ///< null before it starts and once it is over
  std::shared_ptr<ClientCall> self;
  Channel::Done done;                            ///< unary
  std::shared_ptr<ClientStreamHandler> handler;  ///< streams
  std::optional<MonoTime> deadline;
  GrpcDeframer deframer;
  SharedBytes response;
  bool sent_data = false;
  bool got_response = false;
  bool cancelled = false;
  bool paused = false;
  bool window_is_wide = false;
  std::size_t window_due = 0;  ///< bytes received while paused
  int http_status = 0;
  std::string foreign_content_type;  ///< of a response that is not gRPC
  std::optional<Error> status;       ///< from grpc-status, or our own verdict
  std::string status_message;
  Metadata trailers;
};

/// The gRPC client's side of one connection.
///
/// Lives on: one net thread.
class GrpcClientSession final : public Session, private Http2Handler {
 public:
  /// `options` must outlive the session, which raises its `keepalive` for later connections.
  GrpcClientSession(ChannelOptions& options, Clock& clock, std::string authority,
                    SessionOwner& owner);

  /// Starts a call whose fields are filled in. `half_close`: out() is the whole request.
  void start(const std::shared_ptr<ClientCall>& call, bool half_close);
  void send(ClientCall& call, SharedBytes message);
  void half_close(ClientCall& call);
  void cancel(ClientCall& call, Error why);
  void pause_receiving(ClientCall& call, bool paused);
  /// Whether new calls need another connection.
  bool draining() const { return draining_ || is_used_up(); }
  /// Takes no more calls, and closes the connection after the last one.
  void retire() {
    calls_ = options_.max_calls_per_connection;
    owner_.session_changed();
  }
  /// Whether the server has never completed the handshake, or has stopped responding.
  bool unresponsive() const { return handshake_deadline_ || gave_up_; }
  std::uint32_t stream_limit() const { return http2_.peer_stream_limit(); }
  bool has_calls() const { return http2_.stream_count() > 0; }
  void report_activity() const {
    if (const auto observer = observer_.lock()) observer->on_activity();
  }

  Result<void> receive(ByteView bytes) override;
  void pull(std::string& out, std::size_t limit_bytes) override { http2_.pull(out, limit_bytes); }
  bool finished() const override {
    return http2_.finished() || gave_up_ || (is_used_up() && http2_.stream_count() == 0);
  }
  /// If both ends stopped reading while their sockets are full, neither would ever continue.
  bool reads_while_blocked() const override { return true; }
  bool lingers() const override { return !gave_up_; }
  std::optional<MonoTime> next_time() const override;
  void on_time(MonoTime now) override;
  void begin_shutdown() override { http2_.goaway(Http2Code::kNoError, {}); }
  void lost(const Error& why) override;

 private:
  Http2Stream* on_request() override { return nullptr; }
  void on_header(Http2Stream& stream, std::string_view name, std::string_view value) override;
  void on_headers_complete(Http2Stream& stream, bool trailers) override;
  void on_data(Http2Stream& stream, ByteView bytes) override;
  void on_remote_end(Http2Stream& stream) override;
  void on_sent(Http2Stream& stream, std::size_t bytes) override;
  void on_closed(Http2Stream& stream, Http2Code code) override;
  void on_goaway(std::int32_t last_stream_id, Http2Code code, ByteView debug) override;
  void on_settings() override;
  void on_ping(bool ack, std::uint64_t opaque) override;

  bool is_unprocessed(const ClientCall& refused) const;
  std::string reason_of(const Error& why) const;
  bool keeps_alive() const {
    return options_.keepalive > Duration::zero() && http2_.stream_count() > 0;
  }
  bool is_used_up() const { return calls_ >= options_.max_calls_per_connection; }
  MonoTime keepalive_due() const;
  void note_alive();
  void check_alive(MonoTime now);
  void deliver(ClientCall& call, SharedBytes message);
  void end(ClientCall& call, Error status);

  ChannelOptions& options_;
  Clock& clock_;
  std::string authority_;
  SessionOwner& owner_;
  Http2Session http2_;
  absl::btree_map<std::pair<MonoTime, std::int32_t>, ClientCall*> deadlines_;
  std::vector<ClientCall*> ending_on_goaway_;  ///< end() removes each call.
  std::optional<MonoTime> handshake_deadline_;
  MonoTime alive_at_{};                ///< with keepalive: when the server last said something
  std::optional<MonoTime> pinged_at_;  ///< since then
  bool gave_up_ = false;               ///< no answer in time
  bool not_http2_ = false;             ///< what came
  bool draining_ = false;
  bool truss_drains_ = false;  ///< The server has sent kShutdownOpaque.
  std::weak_ptr<ConnectionObserver> observer_;
  std::uint32_t calls_ = 0;
  std::uint32_t calls_before_settings_ = 0;
  std::int32_t last_stream_id_ = INT32_MAX;  ///< of the last GOAWAY
  int http1_status_ = 0;  ///< of an HTTP/1 response that came instead of SETTINGS
};

}  // namespace truss::net
