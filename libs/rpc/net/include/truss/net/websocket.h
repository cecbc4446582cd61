#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/net/http.h"

namespace truss::net {

/// True if the client wants to go on as a WebSocket.
bool asks_for_websocket(const HttpRequest& request);
/// Header fields of the answer 101 that agrees.
/// Errors: kInvalidArgument, saying what is wrong with the request.
Result<Metadata> accept_websocket(const HttpRequest& request);

/// The server's end of a WebSocket (RFC 6455) as bytes in and bytes out: knows no socket. Frames,
/// pings and the closing handshake are wslay's.
///
/// Thread: one at a time.
class WebSocket {
 public:
  /// `on_message` gets each whole message, text or not, inside receive().
  WebSocket(std::size_t max_message_bytes, std::function<void(ByteView)> on_message);
  ~WebSocket();
  WebSocket(const WebSocket&) = delete;
  WebSocket& operator=(const WebSocket&) = delete;

  /// Bytes of the client. What is no WebSocket ends it, with a reason for the client.
  void receive(ByteView bytes);
  /// Memory that the unfinished message takes.
  std::size_t held_bytes() const;
  /// Queues a text message; none after close().
  void send(ByteView text);
  /// Tells the client that this is the end.
  void close();
  /// Takes what is to be sent.
  std::string pull();
  /// The client said the end, or what it said was none of our language: send what pull() gives,
  /// then close the connection.
  bool finished() const;

 private:
  struct Native;
  std::unique_ptr<Native> native_;
};

}  // namespace truss::net
