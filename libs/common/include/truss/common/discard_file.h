#pragma once

#include <algorithm>

#include "truss/common/file_system.h"

namespace truss {

/// A file that accepts every write, and keeps only its size. Thread: one.
class DiscardFile final : public File {
 public:
  Result<std::size_t> pread(std::span<char>, std::uint64_t) override { return 0; }
  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    size_ = std::max<std::uint64_t>(size_, offset + bytes.size());
    return {};
  }
  Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t offset) override {
    for (const ByteView piece : pieces) offset += piece.size();
    size_ = std::max(size_, offset);
    return {};
  }
  Result<> sync_data() override { return {}; }
  Result<> sync() override { return {}; }
  Result<std::uint64_t> size() override { return size_; }
  Result<> truncate(std::uint64_t size) override {
    size_ = size;
    return {};
  }
  Result<> allocate(std::uint64_t size) override {
    size_ = std::max(size_, size);
    return {};
  }
  Result<> try_lock(LockKind, bool) override { return {}; }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t, MapOptions) override {
    return fail(Code::kUnimplemented, "a file that discards its data cannot be mapped");
  }

 private:
  std::uint64_t size_ = 0;
};

}  // namespace truss
