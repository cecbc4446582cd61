#pragma once

#include <nghttp2/nghttp2.h>

#include <array>
#include <cstddef>

namespace truss::net {

/// Memory of one HTTP/2 session. What nghttp2 frees with one stream it gets again for the next, so
/// that a call takes none from the heap.
///
/// Lives on: the session's thread.
class BlockPool {
 public:
  BlockPool() = default;
  BlockPool(const BlockPool&) = delete;
  BlockPool& operator=(const BlockPool&) = delete;
  /// Everything given out must have come back.
  ~BlockPool();

  /// For nghttp2's constructors; the pool must outlive the session.
  nghttp2_mem interface();

  void* allocate(std::size_t bytes);
  void* resize(void* block, std::size_t bytes);
  void free(void* block);
  std::size_t spare_bytes() const { return spare_bytes_; }

 private:
  static constexpr std::size_t kGrain = 64;
  static constexpr std::size_t kClasses = 16;            ///< up to 1024 bytes; longer ones pass
  static constexpr std::size_t kMostSpareBytes = 32768;  ///< a quiet connection keeps no more

  struct alignas(std::max_align_t) Block {
    std::size_t bytes;  ///< behind this header, room for a multiple of kGrain if short
    Block* next;        ///< while it is spare
  };
  static std::size_t class_of(std::size_t bytes) { return (bytes - 1) / kGrain; }
  static Block* block_of(void* memory) { return static_cast<Block*>(memory) - 1; }

  std::array<Block*, kClasses> spare_{};
  std::size_t spare_bytes_ = 0;
};

}  // namespace truss::net
