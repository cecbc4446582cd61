#include "truss/common/bytes.h"

#include <atomic>
#include <new>

#include "truss/common/memory_meter.h"

namespace truss {
namespace {

/// What is smaller costs more to count than it matters.
constexpr std::size_t kCounted = 4096;
std::atomic<std::uint64_t> in_use{0};

}  // namespace

std::uint64_t shared_bytes_in_use() { return in_use.load(std::memory_order_relaxed); }

SharedBytes SharedBytes::uninitialised(std::size_t size) {
  SharedBytes out;
  if (size == 0) return out;
  void* memory = ::operator new(sizeof(Block) + size);
  out.block_ = new (memory) Block;
  out.block_->size = size;
  if (size >= kCounted) in_use.fetch_add(size, std::memory_order_relaxed);
  return out;
}

SharedBytes SharedBytes::copy(ByteView bytes) {
  return build(bytes.size(), [&](char* p) { std::memcpy(p, bytes.data(), bytes.size()); });
}

void SharedBytes::free(Block* block) {
  const std::uint32_t place = block->place;
  const std::size_t size = block->size;
  block->~Block();
  if (place != 0) return leave(reinterpret_cast<Run*>(reinterpret_cast<char*>(block) - place), 1);
  if (size >= kCounted) in_use.fetch_sub(size, std::memory_order_relaxed);
  ::operator delete(block);
}

void SharedBytes::release() {
  // The only owner needs no atomic step: nobody else could take a copy meanwhile.
  if (block_ && (block_->references.load(std::memory_order_acquire) == 1 ||
                 block_->references.fetch_sub(1, std::memory_order_acq_rel) == 1)) {
    free(block_);
  }
  block_ = nullptr;
}

}  // namespace truss
