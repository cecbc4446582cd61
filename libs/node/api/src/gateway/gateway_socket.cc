#include "gateway/gateway_socket.h"

#include <algorithm>
#include <utility>

#include "truss/common/spelling.h"

namespace truss::api {
namespace {

std::string_view cookie(std::string_view all, std::string_view name) {
  while (!all.empty()) {
    const std::string_view one = all.substr(0, all.find(';'));
    all.remove_prefix(std::min(all.size(), one.size() + 1));
    const std::string_view pair = trim_space(one);
    if (pair.starts_with(name) && pair.substr(name.size()).starts_with('=')) {
      return pair.substr(name.size() + 1);
    }
  }
  return {};
}

}  // namespace

/// `socket_` decodes the WebSocket frames, and its callback appends each message to `received_`.
/// The messages are passed to `call` without the lock.
void GatewaySocket::receive(ByteView bytes, GatewayStream& call) {
  std::string received;
  bool finished = false;
  std::size_t held_bytes = 0;
  {
    const std::lock_guard lock(mutex_);
    socket_.receive(bytes);
    flush();
    received.swap(received_);
    finished = socket_.finished();
    held_bytes = socket_.held_bytes();
  }
  if (!received.empty()) call.feed(received, false);
  reply_.holds(held_bytes + call.held_bytes());
  if (!finished) return;
  call.gone();
  reply_.end();
}

std::size_t GatewaySocket::flush() {
  const std::string out = socket_.pull();
  return out.empty() ? reply_.queued_bytes() : reply_.write(out);
}

std::size_t GatewaySocket::write(std::string line) {
  while (line.ends_with('\n')) line.pop_back();
  const std::lock_guard lock(mutex_);
  socket_.send(line);
  return flush();
}

void GatewaySocket::end() {
  const std::lock_guard lock(mutex_);
  socket_.close();
  flush();
  reply_.end();
}

void GatewaySocket::refuse(const Error& error, server::CompatLevel level) {
  write(error_body(error, level));
  end();
}

std::string socket_authorization(const net::HttpRequest& request) {
  constexpr std::string_view kBearer = "Bearer,";
  if (const auto token = cookie(request.header("cookie"), "token"); !token.empty()) {
    return "Bearer " + std::string(token);
  }
  const std::string_view protocols = request.header("sec-websocket-protocol");
  if (!protocols.starts_with(kBearer)) return {};
  return "Bearer " + std::string(trim_space(protocols.substr(kBearer.size())));
}

}  // namespace truss::api
