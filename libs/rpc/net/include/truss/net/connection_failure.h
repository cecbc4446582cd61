#pragma once

#include <cerrno>
#include <cstdint>
#include <string_view>

#include "truss/common/error.h"

namespace truss::net {

/// Why a request of an HttpClient or a Channel got no response.
enum class ConnectionFailure : std::uint8_t {
  kOther,
  kRefused,            ///< The host is up, but nothing listens on the port.
  kUnreachable,        ///< The lookup of the name or the TCP connection failed for another reason.
  kServerWithoutTls,   ///< The client used TLS, and the server did not.
  kUntrustedServer,    ///< No trusted CA has signed the server's certificate.
  kClientCertificate,  ///< The server requires a client certificate, or has rejected it.
  kTls,                ///< TLS failed for another reason.
  kClosed,             ///< The server closed the connection.
  kReset,
};

inline bool is_dial_failure(ConnectionFailure failure) {
  return failure == ConnectionFailure::kRefused || failure == ConnectionFailure::kUnreachable;
}

inline bool is_tls_failure(ConnectionFailure failure) {
  return failure >= ConnectionFailure::kServerWithoutTls && failure <= ConnectionFailure::kTls;
}

/// Classifies an error of this library. Error has no field for the kind, so this function is the
/// one place that knows the library's messages. Every phrase contains a space, so that no host name
/// or URL in the message can match it.
inline ConnectionFailure connection_failure_of(const Error& error) {
  using enum ConnectionFailure;
  const auto has = [&](std::string_view phrase) {
    return error.message.find(phrase) != std::string::npos;
  };
  if (error.sys_errno == ECONNREFUSED) return kRefused;
  if (has("dial tcp ") || has("dial unix")) return kUnreachable;
  if (has("responded without TLS") || has("does not look like a TLS handshake"))
    return kServerWithoutTls;
  if (has("signed by an untrusted CA")) return kUntrustedServer;
  if (has("client certificate") || has("remote error")) return kClientCertificate;
  if (has(" certificate") || has(" tls: ")) return kTls;
  if (has(" EOF")) return kClosed;
  return has("reset by peer") ? kReset : kOther;
}

}  // namespace truss::net
