#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "truss/common/clock.h"

namespace truss::net {

/// How a server drains: it sends its clients to other servers, but keeps its ports open for
/// monitoring.
///
/// - Open HTTP/2 connections get a graceful GOAWAY. Calls that were already on the wire are refused
///   with REFUSED_STREAM, which gRPC clients retry elsewhere.
/// - Open streams end at once, and other calls after `grace`, with UNAVAILABLE. HTTP requests are
///   interrupted at the same times; see HttpReply::on_interrupt().
/// - A new HTTP/2 connection gets the server's SETTINGS frame only after its first request. gRPC
///   clients wait for that frame before they use a connection, so they never use this one. Other
///   HTTP/2 clients do not wait. A connection without a request is soon closed.
/// - New HTTP requests reach their handlers with `HttpRequest::drained` set.
struct DrainPolicy {
  /// Whether requests for this gRPC method or HTTP path are turned away. Others are served.
  std::function<bool(std::string_view path)> covers;
  /// The status message of the calls that are turned away before they began.
  std::string refusal;
  /// The status message of the calls that are ended after they began.
  std::string interruption;
  Duration grace{};  ///< how long open calls other than streams may still run
  /// Whether connections to 127.0.0.1 and ::1 are unaffected. It is ignored if the server listens
  /// only on loopback addresses, because all its clients then come through a local proxy.
  bool spares_loopback = false;
  /// Whether the ports with ListenAddress::keeps_clients drain too.
  bool covers_all_ports = false;
};

}  // namespace truss::net
