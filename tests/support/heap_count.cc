#include "truss/test_support/heap_count.h"

#include <malloc.h>

#include <atomic>
#include <cstdlib>
#include <new>

namespace {
std::atomic<std::size_t> g_heap_allocations{0};
std::atomic<std::ptrdiff_t> g_heap_bytes{0};
std::atomic<std::ptrdiff_t> g_peak_heap_bytes{0};

/// The order is relaxed, so that counting hides no data race from the thread sanitizer.
void count_heap_block(void* block, std::ptrdiff_t sign) {
  constexpr auto kOrder = std::memory_order_relaxed;
  const auto change = sign * static_cast<std::ptrdiff_t>(::malloc_usable_size(block));
  const std::ptrdiff_t now = g_heap_bytes.fetch_add(change, kOrder) + change;
  std::ptrdiff_t peak = g_peak_heap_bytes.load(kOrder);
  while (peak < now && !g_peak_heap_bytes.compare_exchange_weak(peak, now, kOrder)) {
  }
}
}  // namespace

std::ptrdiff_t truss::test_support::heap_bytes() { return g_heap_bytes; }

std::ptrdiff_t truss::test_support::take_peak_heap_bytes() {
  return g_peak_heap_bytes.exchange(g_heap_bytes);
}

std::size_t truss::test_support::heap_allocations() {
  return g_heap_allocations.load(std::memory_order_relaxed);
}

void* operator new(std::size_t size, const std::nothrow_t& /*tag*/) noexcept {
  g_heap_allocations.fetch_add(1, std::memory_order_relaxed);
  void* const block = std::malloc(size);
  count_heap_block(block, 1);
  return block;
}
void* operator new(std::size_t size) {
  if (void* p = operator new(size, std::nothrow)) return p;
  throw std::bad_alloc();
}
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"
void operator delete(void* p) noexcept {
  count_heap_block(p, -1);
  std::free(p);
}
void operator delete(void* p, std::size_t) noexcept { operator delete(p); }
