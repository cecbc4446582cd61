#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <utility>

namespace truss::net {

/// Divides a pool of memory among the receive buffers of TCP sockets.
///
/// The kernel enlarges a buffer while its connection is fast or long. It stops doing so once a
/// program sets the size, and `net.core.rmem_max` caps that size. Buffers are therefore left alone
/// until their growth exceeds the pool. The largest ones are then halved, and double again while
/// the pool has room. A halved buffer still holds its data, so no other one grows until that is
/// read.
///
/// Thread: any.
class ReceiveBuffers {
 public:
  /// Linux's initial size. It is not taken from the pool, and no buffer is made smaller.
  static constexpr std::size_t kInitialBytes = 128 << 10;

  /// Notes the present size of a socket's buffer, and keeps all buffers within `pool_bytes`.
  void update(int socket, std::uint64_t pool_bytes);
  /// Call it before each read. A nearby sender can fill a buffer during the read that enlarges it,
  /// so no further buffer may begin to grow while the pool is nearly used up.
  void prepare_read(int socket);
  /// Call it before the socket is closed.
  void remove(int socket);

 private:
  struct Buffer {
    std::size_t bytes = kInitialBytes;
    std::size_t excess_bytes = 0;  ///< what it held beyond `bytes` at its last change or update
    bool may_double = false;       ///< its size is set, and is below the kernel's maximum
  };

  void record(int socket, std::size_t bytes, std::size_t excess_bytes);
  void resize(int socket, std::size_t bytes);

  std::atomic<bool> is_nearly_used_up_ = false;
  std::mutex mutex_;  // guards the rest
  std::map<int, Buffer> buffers_;
  std::set<std::pair<std::size_t, int>> by_size_;
  std::uint64_t growth_bytes_ = 0;  ///< of all buffers beyond kInitialBytes
  std::uint64_t excess_bytes_ = 0;  ///< of all buffers
};

}  // namespace truss::net
