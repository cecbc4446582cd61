#pragma once

#include <asio/generic/stream_protocol.hpp>
#include <asio/ip/tcp.hpp>
#include <memory>
#include <string>
#include <system_error>

#include "io/loop_executor.h"
#include "tls/byte_stream.h"
#include "truss/common/error.h"

/// Asio's sockets as this library uses them: their types, addresses and options.
namespace truss::net {

/// TCP or a Unix stream socket.
using SocketProtocol = asio::generic::stream_protocol;
using SocketAddress = SocketProtocol::endpoint;
/// A socket must not outlive its event loop.
using Socket = asio::basic_stream_socket<SocketProtocol, LoopExecutor>;
/// A connected, non-blocking socket. It stays in one place, because streams refer to it.
using SocketPtr = std::unique_ptr<Socket>;

inline bool is_unix_address(const std::string& address) { return address.starts_with("unix:"); }
/// Parses `unix:PATH`. Errors: kInvalidArgument.
Result<SocketAddress> parse_unix_address(const std::string& address);
/// Fails with kInvalidArgument unless `address` has the form `HOST:PORT`.
Result<> check_host_port(const std::string& address);
/// Returns `127.0.0.1:40112`, `[::1]:40112`, or `@` for a Unix socket.
std::string address_text(const SocketAddress& address);
/// Returns the address_text() of the other end, or `?` if the connection has been reset.
std::string peer_name(const Socket& socket);
/// Whether the socket's own address is 127.0.0.1 or ::1.
bool is_on_loopback(const Socket& socket);
/// Returns the text of a system error with a lower-case first letter, as in Go.
std::string go_error(const std::error_code& error);

/// Keeps child processes from inheriting a descriptor. Asio does not do this.
void close_on_exec(int descriptor);
/// Registers a connected socket afresh with `loop`, and makes it non-blocking. The socket must have
/// no pending operation. On an error, closes the socket and returns null.
SocketPtr move_to_loop(Socket socket, LoopExecutor loop, std::error_code& error);
/// Disables Nagle's algorithm, and enables TCP keepalive probes after `keepalive` of silence.
void tune_socket(Socket& socket, Duration keepalive = std::chrono::seconds(30));
/// Lets the kernel hold at most about `bytes` that it has not sent yet.
void limit_unsent(Socket& socket, std::size_t bytes);

/// Converts the result of a non-blocking read or write.
IoOutcome io_outcome(const std::error_code& error, std::size_t bytes);

/// The unencrypted bytes of a non-blocking socket, which must outlive the stream.
class SocketStream final : public ByteStream {
 public:
  explicit SocketStream(Socket& socket) : socket_(socket) {}
  IoOutcome read(std::span<char> into) override;
  IoOutcome write(ByteView bytes) override;
  void end_writing() override;

 private:
  Socket& socket_;
};

}  // namespace truss::net
