#include "tls/tunnel_stream.h"

#include <cerrno>
#include <string_view>

namespace truss::net {
namespace {

constexpr std::size_t kMaxResponseBytes = 16 << 10;

/// Whether the response's status is 2xx.
bool is_success(std::string_view answer) {
  return answer.starts_with("HTTP/1.") && answer.substr(8, 2) == " 2";
}

}  // namespace

IoOutcome TunnelStream::open() {
  if (is_open_) return inner_->open();
  if (const IoOutcome asked = ask(); asked.kind != IoOutcome::Kind::kDone) return asked;
  if (const IoOutcome heard = hear(); heard.kind != IoOutcome::Kind::kDone) return heard;
  if (!is_success(answer_)) {
    refusal_ = "the proxy rejected the CONNECT request with " +
               truss::quoted(answer_.substr(0, answer_.find('\r')));
    return {.kind = IoOutcome::Kind::kBroken, .sys_errno = EPROTO};
  }
  is_open_ = true;
  return inner_->open();
}

/// Sends the rest of the CONNECT request.
IoOutcome TunnelStream::ask() {
  while (!request_.empty()) {
    IoOutcome put = proxy_->write(request_);
    put.needs_room = put.kind == IoOutcome::Kind::kWouldBlock;
    if (put.kind != IoOutcome::Kind::kDone) return put;
    request_.erase(0, put.bytes);
  }
  return {};
}

/// Reads the proxy's response one byte at a time, because the bytes after it belong to the tunnel.
IoOutcome TunnelStream::hear() {
  while (!answer_.ends_with("\r\n\r\n")) {
    if (answer_.size() == kMaxResponseBytes) {
      refusal_ = "the headers of the proxy's response exceed 16 KiB";
      return {.kind = IoOutcome::Kind::kBroken, .sys_errno = EPROTO};
    }
    char next = 0;
    const IoOutcome got = proxy_->read({&next, 1});
    if (got.kind != IoOutcome::Kind::kDone) return got;
    answer_ += next;
  }
  return {};
}

}  // namespace truss::net
