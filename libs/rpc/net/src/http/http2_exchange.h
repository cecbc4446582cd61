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

/// What an exchange needs of the session that its stream belongs to.
class Http2Home {
 public:
  virtual ~Http2Home() = default;
  virtual Http2Session& http2() = 0;
  /// False while too much waits for a client that takes nothing.
  virtual bool reply_room() const = 0;
  /// What waits on `stream` has changed.
  virtual void weigh(Http2Stream& stream) = 0;
  /// The request on `stream` holds so much beside its header now. False: there is no room for it.
  virtual bool hold(Http2Stream& stream, std::size_t body_bytes) = 0;
  virtual void changed() = 0;
};

/// One plain HTTP request on a stream of HTTP/2: what Http1ServerSession is for its connection.
///
/// Lives on: one net thread, for as long as its stream.
class Http2Exchange final : public HttpCarrier {
 public:
  struct Place {
    const ServiceTable& table;
    const ServerOptions& options;
    Clock& clock;
    std::shared_ptr<Mailbox> mailbox;
  };
  /// The request's header is in; `request` has it.
  Http2Exchange(Place place, Http2Home& home, Http2Stream& stream, HttpRequest request);
  ~Http2Exchange() override;

  void data(ByteView bytes);
  /// The client has said all.
  void remote_end();
  /// `bytes` of the answer moved into the output.
  void sent(std::size_t bytes);
  void trailers_due();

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
  Http2Home& home_;
  Http2Stream& stream_;
  HttpRequest request_;
  const HttpTarget target_;
  const std::shared_ptr<HttpState> state_;
  Metadata trailers_;
  std::size_t counted_ = 0;   ///< bytes on their way that state_->queued counts
  std::size_t withheld_ = 0;  ///< of the stream's window, while the handler takes no more
  bool dispatched_ = false;
  bool answered_ = false;  ///< all of the answer is given
};

}  // namespace truss::net
