#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "truss/peer/transport.h"

namespace truss::peertool {

/// A database of nothing in particular, made in memory.
class Filler final : public cluster::SnapshotSource {
 public:
  explicit Filler(std::uint64_t bytes) : size_(bytes) {}
  std::uint64_t size_bytes() const override { return size_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= size_) return 0;
    into = into.first(std::min<std::uint64_t>(into.size(), size_ - offset));
    std::fill(into.begin(), into.end(), 'x');
    return into.size();
  }

 private:
  const std::uint64_t size_;
};

}  // namespace truss::peertool
