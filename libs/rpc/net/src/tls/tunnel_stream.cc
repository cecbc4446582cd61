#include "tls/tunnel_stream.h"

#include <cerrno>
#include <string_view>

namespace truss::net {
namespace {

constexpr std::size_t kLongestAnswer = 16 << 10;

bool says_yes(std::string_view answer) {
  return answer.starts_with("HTTP/1.") && answer.substr(8, 2) == " 2";
}

}  // namespace

IoOutcome TunnelStream::open() {
  if (is_open_) return inner_->open();
  if (const IoOutcome asked = ask(); asked.kind != IoOutcome::Kind::kDone) return asked;
  if (const IoOutcome heard = hear(); heard.kind != IoOutcome::Kind::kDone) return heard;
  if (!says_yes(answer_)) {
    refusal_ = "the proxy answers " + truss::quoted(answer_.substr(0, answer_.find('\r')));
    return {.kind = IoOutcome::Kind::kBroken, .sys_errno = EPROTO};
  }
  is_open_ = true;
  return inner_->open();
}

IoOutcome TunnelStream::ask() {
  while (!request_.empty()) {
    IoOutcome put = proxy_.write(request_);
    put.needs_room = put.kind == IoOutcome::Kind::kWouldBlock;
    if (put.kind != IoOutcome::Kind::kDone) return put;
    request_.erase(0, put.bytes);
  }
  return {};
}

/// Byte by byte: what follows the answer is the other end's.
IoOutcome TunnelStream::hear() {
  while (!answer_.ends_with("\r\n\r\n")) {
    if (answer_.size() == kLongestAnswer) {
      refusal_ = "the proxy's answer has no end";
      return {.kind = IoOutcome::Kind::kBroken, .sys_errno = EPROTO};
    }
    char next = 0;
    const IoOutcome got = proxy_.read({&next, 1});
    if (got.kind != IoOutcome::Kind::kDone) return got;
    answer_ += next;
  }
  return {};
}

}  // namespace truss::net
