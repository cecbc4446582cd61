#pragma once

#include <mutex>
#include <string>

#include "gateway/gateway_json.h"
#include "gateway/gateway_stream.h"
#include "truss/net/websocket.h"

namespace truss::api {

/// A gateway call over a WebSocket. Each client message is a JSON value, and each response line is
/// sent as one message. Source: grpc-websocket-proxy.
///
/// Thread: the same rules as for LineSink, but receive() runs on the connection's thread.
class GatewaySocket final : public LineSink {
 public:
  /// `reply` must already have sent the status 101.
  GatewaySocket(net::HttpReply reply, std::size_t max_message_bytes)
      : reply_(std::move(reply)),
        socket_(max_message_bytes, [this](ByteView text) { received_.append(text).append("\n"); }) {
  }

  /// Decodes bytes from the client and passes the messages to `call`.
  void receive(ByteView bytes, GatewayStream& call);

  void begin(int /*status*/, net::Metadata /*headers*/) override {}
  std::size_t write(std::string line) override;
  std::size_t queued_bytes() const override { return reply_.queued_bytes(); }
  void end() override;
  void refuse(const Error& error, server::CompatLevel level) override;
  void pause_receiving(bool paused) override { reply_.pause_body(paused); }
  bool closed() const override { return reply_.closed(); }

 private:
  std::size_t flush();

  net::HttpReply reply_;
  std::mutex mutex_;  ///< guards the fields below and the order of writes
  net::WebSocket socket_;
  std::string received_;
};

/// Returns the Authorization value of a WebSocket client, or an empty string. Browsers cannot set
/// that header, so the token arrives as the subprotocol `Bearer, TOKEN` or as the cookie `token`.
std::string socket_authorization(const net::HttpRequest& request);

}  // namespace truss::api
