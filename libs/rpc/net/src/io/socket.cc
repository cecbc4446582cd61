#include "io/socket.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <asio/local/stream_protocol.hpp>
#include <cstring>

#include "truss/common/url.h"

namespace truss::net {
namespace {

/// Sets an option for which Asio has no type. It has no effect on a Unix socket.
void set_tcp_option(Socket& socket, int name, int value) {
  ::setsockopt(socket.native_handle(), IPPROTO_TCP, name, &value, sizeof(value));
}

}  // namespace

Result<SocketAddress> parse_unix_address(const std::string& address) {
  const std::string path = address.substr(address.find(':') + 1);
  if (path.empty() || path.size() >= sizeof(sockaddr_un::sun_path)) {
    return fail(Code::kInvalidArgument, "invalid unix socket path of " +
                                            std::to_string(path.size()) +
                                            " bytes (the length must be 1 to 107): " + path);
  }
  return SocketAddress(asio::local::stream_protocol::endpoint(path));
}

Result<> check_host_port(const std::string& address) {
  const HostPort parts = split_host_port(address);
  if (parts.port && !parts.ambiguous) return {};
  const char* const problem = parts.port ? "too many colons" : "missing port";
  return fail(Code::kInvalidArgument, "address " + address + ": " + problem + " in address");
}

std::string address_text(const SocketAddress& address) {
  if (address.protocol().family() == AF_UNIX) return "@";
  asio::ip::tcp::endpoint endpoint;
  std::memcpy(endpoint.data(), address.data(), std::min(address.size(), endpoint.capacity()));
  asio::ip::address host = endpoint.address();
  if (host.is_v6() && host.to_v6().is_v4_mapped()) {
    host = asio::ip::make_address_v4(asio::ip::v4_mapped, host.to_v6());
  }
  const std::string name = host.to_string();
  return (host.is_v6() ? "[" + name + "]" : name) + ":" + std::to_string(endpoint.port());
}

std::string peer_name(const Socket& socket) {
  std::error_code error;
  const SocketAddress peer = socket.remote_endpoint(error);
  return error ? "?" : address_text(peer);
}

bool is_on_loopback(const Socket& socket) {
  std::error_code error;
  const std::string own = address_text(socket.local_endpoint(error));
  return own.starts_with("127.0.0.1:") || own.starts_with("[::1]:");
}

std::string go_error(const std::error_code& error) {
  std::string text = error.message();
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z') text[0] = static_cast<char>(text[0] + 32);
  return text;
}

void close_on_exec(int descriptor) { ::fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

SocketPtr move_to_loop(Socket socket, LoopExecutor loop, std::error_code& error) {
  const SocketProtocol protocol = socket.local_endpoint(error).protocol();
  if (error) return nullptr;
  auto moved = std::make_unique<Socket>(loop);
  const int descriptor = socket.release(error);
  moved->assign(protocol, descriptor, error);
  if (error) {
    ::close(descriptor);
    return nullptr;
  }
  moved->non_blocking(true, error);
  return error ? nullptr : std::move(moved);
}

void tune_socket(Socket& socket, Duration keepalive) {
  const auto seconds = std::max(1, static_cast<int>(keepalive / std::chrono::seconds(1)));
  std::error_code ignored;
  socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket.set_option(Socket::keep_alive(true), ignored);
  set_tcp_option(socket, TCP_KEEPIDLE, seconds);
  set_tcp_option(socket, TCP_KEEPINTVL, seconds);
}

void limit_unsent(Socket& socket, std::size_t bytes) {
  const auto limit = static_cast<int>(std::min<std::size_t>(bytes, 1u << 30));
  set_tcp_option(socket, TCP_NOTSENT_LOWAT, limit);
}

IoOutcome io_outcome(const std::error_code& error, std::size_t bytes) {
  if (!error) return {.bytes = bytes};
  if (error == asio::error::would_block) return {.kind = IoOutcome::Kind::kWouldBlock};
  if (error == asio::error::eof) return {.kind = IoOutcome::Kind::kEnd};
  return {.kind = IoOutcome::Kind::kBroken, .sys_errno = error.value()};
}

IoOutcome SocketStream::read(std::span<char> into) {
  std::error_code error;
  const std::size_t size = socket_.read_some(asio::buffer(into.data(), into.size()), error);
  return io_outcome(error, size);
}

IoOutcome SocketStream::write(ByteView bytes) {
  std::error_code error;
  const std::size_t size = socket_.write_some(asio::buffer(bytes.data(), bytes.size()), error);
  return io_outcome(error, size);
}

void SocketStream::end_writing() {
  std::error_code ignored;
  socket_.shutdown(Socket::shutdown_send, ignored);
}

}  // namespace truss::net
