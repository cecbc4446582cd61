#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "truss/common/bytes.h"
#include "truss/net/tls.h"

namespace truss::net {

/// What came of one non-blocking read or write.
struct IoOutcome {
  enum class Kind : std::uint8_t { kDone, kWouldBlock, kEnd, kBroken };
  Kind kind = Kind::kDone;
  std::size_t bytes = 0;    ///< with kDone
  int sys_errno = 0;        ///< with kBroken
  bool needs_room = false;  ///< with kWouldBlock of open(): again when the socket takes more
};

/// Why a client was turned away before its first byte, and what it said of itself.
struct Rejection {
  std::string error;        ///< as Go says it: `tls: client didn't provide a certificate`
  std::string detail = {};  ///< more, in our words
  std::string server_name = {};
  CertificateNames names = {};  ///< of the certificate that it showed
};

/// The bytes of one connection as the protocol sees them. Plain TCP and unix sockets (io/socket.h);
/// TLS (tls_stream.h) stands between the same calls.
///
/// Lives on: one net thread.
class ByteStream {
 public:
  virtual ~ByteStream() = default;
  /// Asked until it says kDone, before anything else: whether bytes can pass.
  virtual IoOutcome open() { return {}; }
  /// `into`: at least 16 KiB.
  virtual IoOutcome read(std::span<char> into) = 0;
  virtual IoOutcome write(ByteView bytes) = 0;
  /// After read(): there is more here already, of which the socket will not tell.
  virtual bool has_more() const { return false; }
  /// After write(): what was taken and still waits for the socket; write({}) tries again.
  virtual std::size_t held_bytes() const { return 0; }
  /// Tells the peer that nothing more will be written.
  virtual void end_writing() = 0;
  /// After kBroken: what happened, if there is more to say than the errno.
  virtual std::string trouble() const { return {}; }
  /// After open() of a server's end said kBroken or kEnd, or took too long.
  virtual Rejection rejection() const { return {"EOF"}; }
  /// Common name of the other end's certificate, once that is verified; nullopt: none was shown.
  virtual std::optional<std::string> common_name() const { return std::nullopt; }
  /// The display_name_of() that certificate, or an empty string if none was shown.
  virtual std::string certificate_name() const { return {}; }
  /// Call it once, after open(). `revoked` then runs on any thread, possibly several times, if a
  /// reloaded revocation list has the other end's certificate.
  virtual void on_revoked(const std::function<void(const Rejection&)>& /*revoked*/) {}
  /// Whether the bytes pass by TLS.
  virtual bool secure() const { return false; }
  /// What TLS's handshake agreed on (ALPN): `h2`, `http/1.1`; empty: nothing.
  virtual std::string_view protocol() const { return {}; }
};

}  // namespace truss::net
