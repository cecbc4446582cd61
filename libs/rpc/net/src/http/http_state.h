#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "io/mailbox.h"
#include "truss/net/http.h"

namespace truss::net {

/// What carries an exchange: a connection of HTTP/1.x, or a stream of HTTP/2. Each writes answers
/// its own way.
///
/// Lives on: one net thread.
class HttpCarrier {
 public:
  virtual ~HttpCarrier() = default;
  /// Carries out a command of the exchange's handler.
  void apply(HttpState& state, Command& command);

 private:
  /// Whether some of the answer to `state` is still to be written.
  virtual bool owes_answer(const HttpState& state) const = 0;
  virtual void write_whole(HttpState& state, const CommandExtra& answer) = 0;
  virtual void write_head(HttpState& state, const CommandExtra& answer) = 0;
  virtual void write_chunk(HttpState& state, SharedBytes chunk) = 0;
  virtual void write_end(HttpState& state, const Metadata& trailers) = 0;
  virtual void abort() = 0;
  /// The handler takes more of the request's body.
  virtual void resume_body() = 0;
  /// A command was carried out: there may be something to write.
  virtual void applied() = 0;
};

/// One HTTP exchange: reply handle and what its connection keeps of it.
struct HttpState final : CommandTarget, std::enable_shared_from_this<HttpState> {
  HttpState(std::shared_ptr<Mailbox> box, std::size_t high_water, HttpCarrier& by)
      : mailbox(std::move(box)), high_water_bytes(high_water), carrier(&by) {}

  void run(Command& command) override;
  void push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra);
  /// `bytes` that write() counted are with the kernel: calls `writable` if that is due.
  void wrote(std::size_t bytes, std::size_t low_water);
  /// The exchange is over. `why` the client left: calls `gone`.
  void close(bool client_left);

  const std::shared_ptr<Mailbox> mailbox;
  const std::size_t high_water_bytes;

  // Shared between threads.
  std::atomic<bool> closed{false};    ///< the client has gone or the answer is complete
  std::atomic<bool> answered{false};  ///< send() or begin() was called
  std::atomic<bool> above_high{false};
  std::atomic<std::size_t> queued{0};
  std::atomic<bool> body_paused{false};
  std::atomic<std::size_t> held_by_handler{0};  ///< see HttpReply::holds

  // Net thread only.
  HttpCarrier* carrier;  ///< null once the exchange is over
  std::function<void()> gone;
  std::function<void()> writable;
  std::function<void(ByteView, bool)> body;
  std::function<void()> stall;
  Metadata extra_headers;
  bool head_only = false;
  bool http10 = false;
};

}  // namespace truss::net
