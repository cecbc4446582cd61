#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "grpc/call_state.h"
#include "grpc/ping_policy.h"
#include "grpc/reset_policy.h"
#include "http/http2_exchange.h"
#include "http/request_account.h"
#include "http/service_table.h"
#include "io/mailbox.h"
#include "io/session.h"
#include "truss/common/clock.h"
#include "truss/net/http2_session.h"
#include "truss/net/server.h"

namespace truss::net {

/// Which requests that aren't gRPC are taken for plain HTTP. The others get grpc-go's refusal.
enum class WebRequests : std::uint8_t {
  kNone,
  kOfRoutes,  ///< to a path that has a route of its own
  kAll,       ///< etcd's TLS ports
  kOnly,      ///< gRPC isn't served here
};

/// The server's side of one HTTP/2 connection: routes gRPC calls to handlers, enforces limits and
/// deadlines, answers what is malformed as grpc-go does; plain HTTP requests among them go to the
/// routes of HTTP/1 (Http2Exchange).
///
/// Lives on: one net thread.
class GrpcServerSession final : public Session, private Http2Handler, private Http2ExchangeOwner {
 public:
  GrpcServerSession(const ServiceTable& table, const ServerOptions& options, Clock& clock,
                    std::shared_ptr<Mailbox> mailbox, RemoteEnd remote, SessionOwner& owner,
                    WebRequests web = WebRequests::kOfRoutes);

  Result<void> receive(ByteView bytes) override;
  void pull(std::string& out, std::size_t limit_bytes) override;
  Duration write_timeout() const override { return options_.write_timeout; }
  bool reads_while_blocked() const override { return !http2_.has_frame_backlog(); }
  bool finished() const override { return given_up_ || http2_.finished(); }
  std::optional<MonoTime> next_time() const override;
  void on_time(MonoTime now) override;
  void begin_shutdown() override;
  void finish_shutdown(const DrainPolicy& open_ended) override;
  bool ends_with_response() const override {
    return draining_ && has_had_request_ && http2_.stream_count() == 0 && !ping_sent_;
  }
  void set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) override;
  std::vector<Backlog> backlogs(MonoTime now) override;
  std::size_t running_request_bytes() const override { return request_memory_; }
  bool has_short_request() const override { return http2_.stream_count() > open_streams_; }
  void lost(const Error& why) override;

  /// Carries out a command of a call's handler.
  void apply(CallState& call, Command& command);

 private:
  Http2Stream* on_request() override;
  void on_header(Http2Stream& stream, std::string_view name, std::string_view value) override;
  void on_headers_complete(Http2Stream& stream, bool trailers) override;
  void on_data(Http2Stream& stream, ByteView bytes) override;
  void on_remote_end(Http2Stream& stream) override;
  void on_trailers_due(Http2Stream& stream) override;
  void on_sent(Http2Stream& stream, std::size_t bytes) override;
  void on_closed(Http2Stream& stream, Http2Code code) override;
  void on_ping(bool ack, std::uint64_t opaque) override;
  void on_settings() override { handshake_deadline_.reset(); }

  Http2Session& http2() override { return http2_; }
  bool reply_room(Http2Stream& stream, std::size_t bytes) const override;
  void weigh(Http2Stream& stream) override { weigh(call_of(stream)); }
  bool hold(Http2Stream& stream, std::size_t body_bytes, std::size_t missing_bytes) override;
  void changed() override { owner_.session_changed(); }
  bool is_web(const CallState& call) const;
  void open_web(CallState& call);

  void take_metadata(CallState& call, std::string_view name, std::string_view value);
  bool hold_head(CallState& call);
  void hold_messages(CallState& call);
  bool check_head(CallState& call);
  void route(CallState& call);
  void receive_stream(CallState& call, ByteView bytes);
  std::size_t deliver(CallState& call, ByteView bytes, std::size_t max_messages = SIZE_MAX);
  void deliver_message(CallState& call, SharedBytes message);
  void half_close(CallState& call);
  Error unknown_method(const CallState& call) const;
  Error cut_short(const CallState& call) const;
  Error deadline_error() const;
  bool old_dialect() const { return options_.grpc_dialect == GrpcDialect::kGo126; }
  void resume_receiving(CallState& call);
  static void resume_later(CallState& call);

  void send_headers(CallState& call);
  void finish(CallState& call, std::unique_ptr<CommandExtra> status);
  void fail_call(CallState& call, Error error);
  /// Answers a call by its header: at the request's end, or when that is too long in coming.
  void refuse(CallState& call, Error status, std::string_view http_status = "200");
  void send_refusal(CallState& call);
  /// Status in the first header, nothing else; `http_status` 200 but for requests that aren't gRPC.
  void answer_at_once(CallState& call, const Error& status, const Metadata& fields,
                      std::string_view http_status);
  void expire_deadlines(MonoTime now);
  void expire(CallState& call);
  void drop_deadline(const CallState& call);
  void check_keepalive(MonoTime now);
  void forget(CallState& call, const Error& why);

  void answer(CallState& call, Command& command);
  void send(CallState& call, MessageSeries messages);
  static void push_packed(CallState& call, const MessageSeries& messages);
  void weigh(CallState& call);
  void drop_backlog(CallState& call, bool is_resumable);
  Error no_reply_room() const;
  Error too_large(std::size_t message_bytes) const;

  bool is_drained(std::string_view path) const {
    return drain_policy_ != nullptr && drain_policy_->covers(path);
  }
  void check_drain(MonoTime now);
  void interrupt_calls(const DrainPolicy& drain_policy, bool grace_is_over);
  void reject_drained_call(CallState& call);

  /// Estimates of the memory of any open call, and of what the handler of a stream adds.
  static constexpr std::size_t kOpenCallBytes = 2 << 10;
  static constexpr std::size_t kOpenStreamBytes = 8 << 10;
  /// Returns the memory of the calls that are not gRPC streams, with their unsent responses.
  std::size_t call_bytes() const {
    return (http2_.stream_count() - open_streams_) * kOpenCallBytes + request_memory_ +
           unary_reply_bytes_;
  }

  using DeadlineKey = std::pair<MonoTime, std::int32_t>;

  const ServiceTable& table_;
  const ServerOptions& options_;
  Clock& clock_;
  std::shared_ptr<Mailbox> mailbox_;
  std::shared_ptr<const RemoteEnd> remote_;
  SessionOwner& owner_;
  Http2Session http2_;
  const WebRequests web_;
  PingPolicy ping_policy_;
  ResetPolicy reset_policy_;
  absl::btree_map<DeadlineKey, CallState*> deadlines_;
  RequestAccount account_{options_, table_, remote_->address};
  std::size_t header_share_ = 0;         ///< of `account_`, for an incomplete header field
  std::size_t request_memory_ = 0;       ///< sum of CallState::request_memory
  std::size_t queued_reply_bytes_ = 0;   ///< sum of CallState::charged_bytes
  std::size_t leading_reply_bytes_ = 0;  ///< the same, but at most 64 KiB of each call
  std::size_t unary_reply_bytes_ = 0;    ///< the part of the latter that is not of gRPC streams
  std::size_t open_streams_ = 0;         ///< the calls that have a StreamHandler
  MemoryAccount::Charge call_memory_{table_.memory(), MemoryAccount::Kind::kCalls, remote_->address,
                                     kCallStepBytes};
  MemoryAccount::Charge stream_memory_{table_.memory(), MemoryAccount::Kind::kStreams,
                                       remote_->address};
  MonoTime sent_at_;  ///< when a call's output last left; set only with a memory limit
  MonoTime now_;      ///< of the latest receive()
  std::optional<MonoTime> handshake_deadline_;
  std::optional<MonoTime> ping_sent_;
  bool draining_ = false;

  std::shared_ptr<const DrainPolicy> drain_policy_;
  std::optional<MonoTime> silent_until_;  ///< nothing is sent until a request comes, by this time
  std::optional<MonoTime> grace_ends_;
  bool has_had_request_ = false;
  bool has_spoken_ = false;  ///< the server's SETTINGS have been sent, or are due
  bool given_up_ = false;    ///< no request came by `silent_until_`
};

}  // namespace truss::net
