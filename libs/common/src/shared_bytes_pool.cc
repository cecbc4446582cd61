#include <sys/mman.h>

#include <new>

#include "truss/common/bytes.h"
#include "truss/common/large_pages.h"

namespace truss {
namespace {

constexpr std::size_t kAlign = 8;

/// Mapped, not from the heap: what a start reads is gone for good soon after, and a heap would keep
/// the room.
void* map_run(std::size_t bytes) {
  void* memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  prefer_large_pages(memory, bytes);
  return memory;
}

}  // namespace

void prefer_large_pages(void* memory, std::size_t bytes) {
  constexpr std::uintptr_t kLargePage = 2 << 20;
  const auto start = reinterpret_cast<std::uintptr_t>(memory);
  const std::uintptr_t first = (start + kLargePage - 1) & -kLargePage;
  const std::uintptr_t last = (start + bytes) & -kLargePage;
  if (first < last) ::madvise(reinterpret_cast<void*>(first), last - first, MADV_HUGEPAGE);
}

/// Head of a run. While blocks are still added the count is kOpen too high, so that nobody else
/// frees it, and adding one touches no shared count.
struct alignas(kAlign) SharedBytes::Run {
  static constexpr std::size_t kOpen = SIZE_MAX / 2;
  explicit Run(std::size_t size) : bytes(size) {}

  std::atomic<std::size_t> blocks{kOpen};
  const std::size_t bytes;
};

void SharedBytes::leave(Run* run, std::size_t blocks) {
  if (run->blocks.fetch_sub(blocks, std::memory_order_acq_rel) != blocks) return;
  const std::size_t bytes = run->bytes;
  run->~Run();
  ::munmap(run, bytes);
}

SharedBytesPool::~SharedBytesPool() { end_run(); }

void SharedBytesPool::begin_run() {
  end_run();
  run_ = new (map_run(run_bytes_)) SharedBytes::Run(run_bytes_);
  used_ = sizeof(SharedBytes::Run);
  made_ = 0;
  if (run_bytes_ < kLastRunBytes) run_bytes_ *= 2;
}

void SharedBytesPool::end_run() {
  if (run_ != nullptr) SharedBytes::leave(run_, SharedBytes::Run::kOpen - made_);
  run_ = nullptr;
}

SharedBytes SharedBytesPool::copy(ByteView bytes) {
  if (bytes.empty() || bytes.size() > run_bytes_ / 8) return SharedBytes::copy(bytes);
  const std::size_t room = (sizeof(SharedBytes::Block) + bytes.size() + kAlign - 1) & -kAlign;
  if (run_ == nullptr || run_->bytes - used_ < room) begin_run();
  auto* block = new (reinterpret_cast<char*>(run_) + used_) SharedBytes::Block;
  block->place = static_cast<std::uint32_t>(used_);
  block->size = bytes.size();
  std::memcpy(block->data(), bytes.data(), bytes.size());
  used_ += room;
  ++made_;
  SharedBytes out;
  out.block_ = block;
  return out;
}

}  // namespace truss
