#pragma once

#include <mutex>
#include <string>

#include "gateway/gateway_json.h"
#include "gateway/gateway_stream.h"
#include "truss/net/websocket.h"

namespace truss::api {

/// A streaming call of the gateway by WebSocket: each message of the client is a JSON value, each
/// line of the answer a message. Source: grpc-websocket-proxy.
///
/// Thread: as LineSink; receive() on the connection's.
class GatewaySocket final : public LineSink {
 public:
  /// `reply` has begun with 101.
  GatewaySocket(net::HttpReply reply, std::size_t max_message_bytes)
      : reply_(std::move(reply)),
        socket_(max_message_bytes, [this](ByteView text) { said_.append(text).append("\n"); }) {}

  /// Bytes of the client, for `call`.
  void receive(ByteView bytes, GatewayStream& call);

  void begin(int /*status*/, net::Metadata /*headers*/) override {}
  std::size_t write(std::string line) override;
  void end() override;
  void refuse(const Error& error, server::CompatLevel level) override;
  void pause_receiving(bool paused) override { reply_.pause_body(paused); }
  bool closed() const override { return reply_.closed(); }

 private:
  std::size_t flush();

  net::HttpReply reply_;
  std::mutex mutex_;  ///< guards the rest, and the order of what is written
  net::WebSocket socket_;
  std::string said_;
};

/// Who a client of a WebSocket is: browsers can't set the field Authorization, so the token comes
/// as a protocol, `Bearer, TOKEN`, or as the cookie `token`. Empty: neither.
std::string socket_authorization(const net::HttpRequest& request);

}  // namespace truss::api
