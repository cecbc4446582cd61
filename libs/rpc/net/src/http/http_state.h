#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "io/mailbox.h"
#include "truss/net/http.h"

namespace truss::net {

/// The transport of an HTTP exchange: an HTTP/1.x connection or an HTTP/2 stream. Each
/// implementation writes responses in its own wire format.
///
/// Thread: one net thread.
class HttpCarrier {
 public:
  virtual ~HttpCarrier() = default;
  /// Executes a command from the exchange's handler.
  void apply(HttpState& state, Command& command);

 private:
  /// Whether part of the response for `state` has yet to be written.
  virtual bool owes_answer(const HttpState& state) const = 0;
  virtual void write_whole(HttpState& state, const CommandExtra& answer) = 0;
  virtual void write_head(HttpState& state, const CommandExtra& answer) = 0;
  virtual void write_chunk(HttpState& state, SharedBytes chunk) = 0;
  virtual void write_end(HttpState& state, const Metadata& trailers) = 0;
  virtual void abort() = 0;
  /// Called when the handler is ready for more of the request body.
  virtual void resume_body() = 0;
  /// Called after each command, because the command may have produced output.
  virtual void applied() = 0;
};

/// The state of one HTTP exchange, shared by its reply handle and its connection. The handler may
/// run on any thread. It push()es commands to `mailbox`, and the connection's event loop run()s
/// them.
struct HttpState final : CommandTarget, std::enable_shared_from_this<HttpState> {
  HttpState(std::shared_ptr<Mailbox> box, std::size_t high_water, HttpCarrier& by)
      : mailbox(std::move(box)), high_water_bytes(high_water), carrier(&by) {}

  void run(Command& command) override;
  void push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra);
  /// Records that `bytes` queued by write() have been passed to the kernel. Calls `writable` if the
  /// queue was full and has now dropped below `low_water`.
  void wrote(std::size_t bytes, std::size_t low_water);
  /// Asks the handler to complete its response now. Returns false if the caller must cut it off.
  bool interrupt(const Error& why);
  /// Ends the exchange. Calls `gone` if `client_left` is true.
  void close(bool client_left);

  const std::shared_ptr<Mailbox> mailbox;
  const std::size_t high_water_bytes;

  // Shared between threads.
  std::atomic<bool> closed{false};      ///< the client disconnected, or the response is complete
  std::atomic<bool> answered{false};    ///< send() or begin() was called
  std::atomic<bool> above_high{false};  ///< `queued` has reached `high_water_bytes`
  std::atomic<std::size_t> queued{0};   ///< response bytes that have not been sent yet
  std::atomic<bool> body_paused{false};
  std::atomic<std::size_t> held_by_handler{0};  ///< memory for the request's body, in bytes

  // Net thread only.
  HttpCarrier* carrier;                           ///< null once the exchange is over
  std::function<void()> gone;                     ///< called if the client disconnects
  std::function<void()> writable;                 ///< called when a full queue has drained
  std::function<void(ByteView, bool)> body;       ///< gets body chunks; the flag marks the last
  std::function<void()> stall;                    ///< called if the request body times out
  std::function<void(const Error&)> interrupted;  ///< called on a shutdown or a drain
  bool was_interrupted = false;
  Metadata extra_headers;
  bool head_only = false;  ///< the request is a HEAD request
  bool http10 = false;     ///< the client uses HTTP/1.0
};

}  // namespace truss::net
