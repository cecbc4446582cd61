#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/http_routing.h"
#include "http/http_state.h"
#include "http/request_account.h"
#include "http/service_table.h"
#include "io/mailbox.h"
#include "io/remote_end.h"
#include "io/session.h"
#include "truss/common/clock.h"
#include "truss/net/http.h"
#include "truss/net/http1_parser.h"
#include "truss/net/server.h"

namespace truss::net {

/// HTTP/1.x server side of one connection: one request at a time, pipelined ones wait.
///
/// Lives on: one net thread.
class Http1ServerSession final : public Session, public HttpCarrier, private Http1Events {
 public:
  Http1ServerSession(const ServiceTable& table, const ServerOptions& options, Clock& clock,
                     std::shared_ptr<Mailbox> mailbox, RemoteEnd remote, SessionOwner& owner);

  Result<void> receive(ByteView bytes) override;
  bool receive_end() override;
  bool wants_input() const override { return waiting_.size() < kMaxWaitingBytes && !body_held(); }
  void pull(std::string& out, std::size_t limit_bytes) override;
  void wrote(std::size_t bytes) override;
  Duration write_timeout() const override { return options_.write_timeout; }
  bool finished() const override { return closing_ && out_.empty(); }
  std::optional<MonoTime> next_time() const override;
  void on_time(MonoTime now) override;
  void begin_shutdown() override;
  void finish_shutdown(const DrainPolicy& open_ended) override { interrupt(open_ended, true); }
  bool ends_with_response() const override { return answer_done_ || shutting_down_; }
  void set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy) override;
  std::vector<Backlog> backlogs(MonoTime now) override;
  bool has_short_request() const override {
    return !target_.streams_body() && (current_ != nullptr || !out_.empty());
  }
  void lost(const Error& why) override;

 private:
  static constexpr std::size_t kMaxWaitingBytes = 64u << 10;
  static constexpr std::size_t kMaxUnreadBytes = 1u << 20;

  void on_head(Http1Head head) override;
  void on_body(ByteView piece) override;
  void on_message_end() override;

  bool owes_answer(const HttpState& state) const override;
  void write_whole(HttpState& state, const CommandExtra& answer) override;
  void write_head(HttpState& state, const CommandExtra& answer) override;
  void write_chunk(HttpState& state, SharedBytes bytes) override;
  void write_end(HttpState& state, const Metadata& trailers) override;
  void abort() override;
  void resume_body() override { last_heard_ = clock_.now(); }
  void applied() override { owner_.session_changed(); }

  /// Returns what is left of `bytes` for later requests.
  ByteView parse_more(ByteView bytes);
  void hold_request();
  void refuse(const Error& why);
  bool let_answer_stall();
  void dispatch();
  void hand_over(HttpState& state, const CommandExtra& answer);
  /// The handler does not take more of the body for now.
  bool body_held() const {
    const bool streams = !request_done_ || handed_over_;
    return current_ != nullptr && streams && current_->body_paused.load();
  }
  std::optional<MonoTime> silence_deadline() const;
  std::optional<MonoTime> input_deadline() const;
  void start_line(HttpState& state, const CommandExtra& answer);
  void complete_answer();
  void continue_after_answer();
  void next_request();
  void interrupt(const DrainPolicy& drain_policy, bool grace_is_over);

  const ServiceTable& table_;
  const ServerOptions& options_;
  Clock& clock_;
  std::shared_ptr<Mailbox> mailbox_;
  RemoteEnd remote_;
  SessionOwner& owner_;
  Http1Parser parser_;
  RequestAccount account_{options_, table_, remote_.address};
  std::size_t request_share_ = 0;

  HttpRequest request_;
  HttpTarget target_;
  std::shared_ptr<HttpState> current_;  ///< the exchange whose answer is due
  std::string waiting_;                 ///< bytes of later requests
  std::size_t waiting_from_ = 0;        ///< so many of them are parsed
  std::string out_;
  std::size_t in_flight_ = 0;  ///< bytes that pull() gave and the kernel has not taken
  std::size_t counted_ = 0;    ///< bytes of both that current_->queued counts
  std::optional<MonoTime> read_deadline_;
  std::shared_ptr<const DrainPolicy> drain_policy_;
  std::optional<MonoTime> grace_ends_;
  MonoTime last_heard_;  ///< or when the wait for the next bytes began
  bool has_had_request_ = false;
  bool dispatched_ = false;
  bool request_done_ = false;
  bool answer_done_ = false;
  bool keep_alive_ = true;
  bool shutting_down_ = false;
  bool closing_ = false;
  bool handed_over_ = false;
  bool stalled_ = false;  ///< the client's silence was told; what it still says is not heard
};

}  // namespace truss::net
