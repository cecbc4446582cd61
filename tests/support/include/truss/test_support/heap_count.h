#pragma once

#include <cstddef>

namespace truss::test_support {

/// Allocations by `operator new` so far, of a program that has `tests/support/heap_count.cc` among
/// its sources. Thread: one, the rest quiet.
std::size_t heap_allocations();

/// Returns the bytes that `operator new` has allocated, and that have not been deleted.
std::ptrdiff_t heap_bytes();
/// Returns the maximum of heap_bytes() since the previous call.
std::ptrdiff_t take_peak_heap_bytes();

/// Of 200 rounds, after as many to warm up.
template <class Round>
std::size_t heap_allocations(Round&& round) {
  for (int i = 0; i < 200; ++i) round();
  const std::size_t before = heap_allocations();
  for (int i = 0; i < 200; ++i) round();
  return heap_allocations() - before;
}

}  // namespace truss::test_support
