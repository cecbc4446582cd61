#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/http_routing.h"
#include "http/http_state.h"
#include "http/service_table.h"
#include "truss/common/clock.h"
#include "truss/net/http2_session.h"
#include "truss/net/server.h"

namespace truss::net {

/// The operations that an Http2Exchange needs from the session that owns its stream.
class Http2ExchangeOwner {
 public:
  virtual ~Http2ExchangeOwner() = default;
  virtual Http2Session& http2() = 0;
  /// Whether `bytes` more may be queued on `stream`, given what the client has not read yet.
  virtual bool reply_room(Http2Stream& stream, std::size_t bytes) const = 0;
  /// Updates the memory accounting after the amount of data queued on `stream` has changed.
  virtual void weigh(Http2Stream& stream) = 0;
  /// Records that the request on `stream` now holds `body_bytes` in addition to its header, and
  /// has announced `missing_bytes` more. Returns false if that exceeds the memory budget.
  virtual bool hold(Http2Stream& stream, std::size_t body_bytes, std::size_t missing_bytes) = 0;
  /// Tells the session that it may have new output to send.
  virtual void changed() = 0;
};

/// Handles one non-gRPC HTTP request on an HTTP/2 stream. It is the HTTP/2 counterpart of
/// Http1ServerSession.
///
/// Thread: one net thread. The object lives as long as its stream.
class Http2Exchange final : public HttpCarrier {
 public:
  /// The server's objects that an exchange uses.
  struct Place {
    const ServiceTable& table;
    const ServerOptions& options;
    Clock& clock;
    std::shared_ptr<Mailbox> mailbox;
  };
  /// Created once the request's headers have been received and parsed into `request`.
  Http2Exchange(Place place, Http2ExchangeOwner& home, Http2Stream& stream, HttpRequest request);
  ~Http2Exchange() override;

  void data(ByteView bytes);
  /// Called when the client has sent the whole request.
  void remote_end();
  /// Called when `bytes` of the response have moved to the connection's output.
  void sent(std::size_t bytes);
  /// Called when the response body has been sent and its trailers must follow.
  void trailers_due();
  /// See HttpState::interrupt().
  bool interrupt(const Error& why) { return state_->interrupt(why); }
  const HttpTarget& target() const { return target_; }

 private:
  bool owes_answer(const HttpState& /*state*/) const override { return !answered_; }
  void write_whole(HttpState& state, const CommandExtra& answer) override;
  void write_head(HttpState& state, const CommandExtra& answer) override;
  void write_chunk(HttpState& state, SharedBytes chunk) override;
  void write_end(HttpState& state, const Metadata& trailers) override;
  void abort() override { reset(Http2Code::kInternalError); }
  void resume_body() override;
  void applied() override { home_.changed(); }

  void take_body(ByteView bytes);
  void hold_body();
  void dispatch();
  void send_head(const CommandExtra& answer, std::optional<std::size_t> length, bool end);
  void push(SharedBytes bytes);
  void reset(Http2Code code);

  const Place place_;
  Http2ExchangeOwner& home_;
  Http2Stream& stream_;
  HttpRequest request_;
  const HttpTarget target_;
  const std::shared_ptr<HttpState> state_;
  Metadata trailers_;
  std::size_t counted_ = 0;  ///< unsent bytes that are included in state_->queued
  /// The flow-control credit that is withheld while the handler has paused the body.
  std::size_t withheld_ = 0;
  bool dispatched_ = false;
  bool answered_ = false;  ///< the handler has produced the whole response
};

}  // namespace truss::net
