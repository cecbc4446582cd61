#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace truss::mvcc {

/// A size in bytes, rounded up by at most an eighth so that it fits into one byte.
class SizeClass {
 public:
  SizeClass() = default;
  explicit SizeClass(std::size_t bytes) {
    const std::size_t below = std::clamp<std::size_t>(bytes, 9, UINT32_MAX) - 1;
    const auto shift = static_cast<std::size_t>(std::bit_width(below)) - 4;
    code_ = static_cast<std::uint8_t>(8 * shift + (below >> shift) - 7);
  }

  std::uint64_t bytes() const { return std::uint64_t{8U + code_ % 8U} << code_ / 8U; }
  friend auto operator<=>(SizeClass, SizeClass) = default;

 private:
  std::uint8_t code_ = 0;
};

}  // namespace truss::mvcc
