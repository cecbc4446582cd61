#include "memory/receive_buffers.h"

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <unistd.h>

namespace truss::net {
namespace {

/// A socket whose buffer has grown as far as any system allows by default.
struct GrownSocket {
  static constexpr int kBytes = 384 << 10;

  GrownSocket() {
    const int half = kBytes / 2;
    REQUIRE(::setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &half, sizeof(half)) == 0);
  }
  GrownSocket(const GrownSocket&) = delete;
  GrownSocket& operator=(const GrownSocket&) = delete;
  ~GrownSocket() { ::close(descriptor); }

  int kibibytes() const {
    int bytes = 0;
    socklen_t size = sizeof(bytes);
    REQUIRE(::getsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &bytes, &size) == 0);
    return bytes >> 10;
  }

  const int descriptor = ::socket(AF_INET, SOCK_STREAM, 0);
};

}  // namespace

TEST_CASE("receive buffers shrink only while their pool is exceeded") {
  constexpr std::uint64_t kPoolBytes = 400 << 10;
  ReceiveBuffers buffers;
  const GrownSocket first;
  const GrownSocket second;
  buffers.update(first.descriptor, kPoolBytes);
  CHECK(first.kibibytes() == 384);
  buffers.update(second.descriptor, kPoolBytes);
  CHECK(first.kibibytes() + second.kibibytes() == 384 + 192);
  buffers.update(second.descriptor, 0);
  CHECK(first.kibibytes() == 128);
  CHECK(second.kibibytes() == 128);
  for (int i = 0; i < 3; ++i) buffers.update(first.descriptor, kPoolBytes);
  // The kernel's maximum is 416 KiB on some systems.
  CHECK((first.kibibytes() >= 416 && first.kibibytes() <= 512));
  buffers.update(second.descriptor, kPoolBytes);
  CHECK(second.kibibytes() == 128);
  buffers.remove(first.descriptor);
  for (int i = 0; i < 3; ++i) buffers.update(second.descriptor, kPoolBytes);
  CHECK(second.kibibytes() >= 416);
}

}  // namespace truss::net
