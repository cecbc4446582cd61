#pragma once

#include <memory>
#include <string>

#include "calls/method.h"
#include "codec/json_scanner.h"
#include "gateway/gateway_json.h"
#include "truss/common/executor.h"

namespace truss::api {

/// One streaming call of the gateway. It parses JSON values from the request body as they arrive
/// and passes them to the method's handler, which responds through JsonLines. Destroying the stream
/// ends the handler.
/// Lives on: the connection's thread.
class GatewayStream {
 public:
  struct Rules {
    server::CompatLevel level;
    std::size_t max_value_bytes;  ///< size limit for one JSON value
    std::uint64_t max_txn_ops = UINT64_MAX;
  };
  GatewayStream(const Method& method, std::shared_ptr<JsonLines> port,
                std::shared_ptr<net::StreamHandler> handler, Rules rules);
  ~GatewayStream();
  GatewayStream(const GatewayStream&) = delete;
  GatewayStream& operator=(const GatewayStream&) = delete;

  /// Ends the call with DEADLINE_EXCEEDED at `deadline`, unless that is MonoTime::max(). `timers`
  /// must outlive this object.
  void end_at(MonoTime deadline, Executor& timers);
  void feed(ByteView chunk, bool last);
  /// Returns the buffered size of the incomplete value.
  std::size_t held_bytes() const { return buffer_.size(); }
  void writable();
  /// Cancels the call because the client has disconnected.
  void gone() { done({Code::kCanceled, "context canceled"}); }

 private:
  bool step(ByteView& rest, bool last);
  void bad(Error error);
  void end();
  void done(const Error& why);

  const Method& method_;
  std::shared_ptr<JsonLines> port_;
  std::shared_ptr<net::StreamHandler> handler_;  ///< null after on_done() was called
  const Rules rules_;
  std::string buffer_;
  JsonScanner scanner_;  ///< scans the value at the start of `buffer_`
  Executor* timers_ = nullptr;
  TimerId timer_ = TimerId::kNone;
  bool first_ = true;   ///< no request has been passed to the handler yet
  bool ended_ = false;  ///< nothing more is read
};

}  // namespace truss::api
