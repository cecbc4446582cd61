#pragma once

#include <memory>
#include <string>

#include "calls/method.h"
#include "codec/json_scanner.h"
#include "gateway/gateway_json.h"
#include "truss/common/executor.h"

namespace truss::api {

/// One streaming call of the gateway: takes the request's JSON values piece by piece and hands them
/// to the method's handler; what that answers goes out through its JsonLines.
/// Lives on: the connection's thread. Its end is the handler's.
class GatewayStream {
 public:
  struct Rules {
    server::CompatLevel level;
    std::size_t max_value_bytes;  ///< of one JSON value
  };
  GatewayStream(const Method& method, std::shared_ptr<JsonLines> port,
                std::shared_ptr<net::StreamHandler> handler, Rules rules);
  ~GatewayStream();
  GatewayStream(const GatewayStream&) = delete;
  GatewayStream& operator=(const GatewayStream&) = delete;

  /// Ends the call with DEADLINE_EXCEEDED then; MonoTime::max(): never. `timers` outlives this.
  void end_at(MonoTime deadline, Executor& timers);
  void feed(ByteView piece, bool last);
  /// Of the unfinished value.
  std::size_t held_bytes() const { return buffer_.size(); }
  void writable();
  /// The client has left.
  void gone() { done({Code::kCanceled, "context canceled"}); }

 private:
  bool step(ByteView& rest, bool last);
  void bad(Error error);
  void end();
  void done(const Error& why);

  const Method& method_;
  std::shared_ptr<JsonLines> port_;
  std::shared_ptr<net::StreamHandler> handler_;  ///< null once it was told the end
  const Rules rules_;
  std::string buffer_;
  JsonScanner scanner_;  ///< of the value that `buffer_` begins with
  Executor* timers_ = nullptr;
  TimerId timer_ = TimerId::kNone;
  bool first_ = true;
  bool ended_ = false;  ///< nothing more is read
};

}  // namespace truss::api
