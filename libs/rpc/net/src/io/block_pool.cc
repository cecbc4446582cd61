#include "io/block_pool.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace truss::net {

BlockPool::~BlockPool() {
  for (Block* first : spare_) {
    while (first != nullptr) std::free(std::exchange(first, first->next));
  }
}

void* BlockPool::allocate(std::size_t bytes) {
  bytes = (std::max<std::size_t>(bytes, 1) + kGrain - 1) / kGrain * kGrain;
  const std::size_t kind = class_of(bytes);
  if (kind < kClasses && spare_[kind] != nullptr) {
    Block* const block = spare_[kind];
    spare_[kind] = block->next;
    spare_bytes_ -= bytes;
    return block + 1;
  }
  auto* const block = static_cast<Block*>(std::malloc(sizeof(Block) + bytes));
  if (block == nullptr) return nullptr;
  block->bytes = bytes;
  return block + 1;
}

void BlockPool::free(void* memory) {
  if (memory == nullptr) return;
  Block* const block = block_of(memory);
  const std::size_t kind = class_of(block->bytes);
  if (kind >= kClasses || spare_bytes_ + block->bytes > kMostSpareBytes) return std::free(block);
  block->next = spare_[kind];
  spare_[kind] = block;
  spare_bytes_ += block->bytes;
}

void* BlockPool::resize(void* memory, std::size_t bytes) {
  if (memory == nullptr) return allocate(bytes);
  const std::size_t had = block_of(memory)->bytes;
  if (bytes <= had) return memory;
  void* const more = allocate(bytes);
  if (more == nullptr) return nullptr;
  std::memcpy(more, memory, had);
  free(memory);
  return more;
}

namespace {

BlockPool* self(void* user) { return static_cast<BlockPool*>(user); }

}  // namespace

nghttp2_mem BlockPool::interface() {
  return {this, [](std::size_t bytes, void* user) { return self(user)->allocate(bytes); },
          [](void* memory, void* user) { self(user)->free(memory); },
          [](std::size_t count, std::size_t size, void* user) -> void* {
            if (size != 0 && count > SIZE_MAX / 2 / size) return nullptr;
            void* const memory = self(user)->allocate(count * size);
            return memory == nullptr ? nullptr : std::memset(memory, 0, count * size);
          },
          [](void* memory, std::size_t bytes, void* user) {
            return self(user)->resize(memory, bytes);
          }};
}

}  // namespace truss::net
