#pragma once

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::wal {

/// A file seen through one buffer that is read as it moves: as long as it was made, or as the
/// largest piece asked for. *Thread:* one.
class FileWindow {
 public:
  /// \param size          bytes of the file; what lies behind is not looked at
  /// \param window_bytes  read at once
  FileWindow(File& file, std::uint64_t size, std::uint64_t window_bytes)
      : file_(file), size_(size), window_bytes_(window_bytes) {}

  std::uint64_t file_bytes() const { return size_; }
  /// From now on, a block that the disk cannot read appears as zeros. Its offset is added to
  /// `blocks`, which stays sorted.
  void skip_unreadable(std::vector<std::uint64_t>& blocks) { unreadable_ = &blocks; }

  /// `count` bytes at `offset`, fewer at the end of the file; lives until the next call.
  /// *Errors:* I/O.
  Result<ByteView> at(std::uint64_t offset, std::uint64_t count) {
    if (offset < start_ || offset - start_ > filled_ || count > filled_ - (offset - start_))
      TRUSS_TRY(load(offset, count));
    const std::uint64_t skip = offset - start_;
    if (skip >= filled_) return ByteView();
    return ByteView(buffer_.get() + skip, std::min(count, filled_ - skip));
  }

  /// What is in the buffer of the bytes from `offset` on; lives until the next at().
  ByteView loaded(std::uint64_t offset) const {
    if (offset < start_ || offset - start_ >= filled_) return {};
    return {buffer_.get() + (offset - start_), filled_ - (offset - start_)};
  }

 private:
  /// Moves the window to `offset`. The bytes that it already holds from there on are not read
  /// again.
  Result<> load(std::uint64_t offset, std::uint64_t count) {
    const std::uint64_t left = size_ - std::min(size_, offset);
    const std::uint64_t wanted = std::min(left, std::max(count, window_bytes_));
    const ByteView kept = loaded(offset).substr(0, wanted);
    std::unique_ptr<char[]> previous;  // owns `kept` while the buffer grows
    if (wanted > capacity_) {
      previous = std::exchange(buffer_, std::make_unique_for_overwrite<char[]>(wanted));
      capacity_ = wanted;
    }
    if (!kept.empty()) std::memmove(buffer_.get(), kept.data(), kept.size());
    start_ = offset;
    filled_ = kept.size();
    if (wanted == filled_) return {};
    const auto read = file_.pread({buffer_.get() + filled_, wanted - filled_}, offset + filled_);
    if (!read) return is_skipped(read.error()) ? load_blocks(wanted) : Unexpected(read.error());
    filled_ += *read;
    return {};
  }

  bool is_skipped(const Error& error) const {
    return unreadable_ != nullptr && (error.sys_errno == EIO || error.sys_errno == EBADMSG);
  }

  Result<> load_blocks(std::uint64_t wanted) {
    while (filled_ < wanted) {
      const std::uint64_t at = start_ + filled_;
      const std::uint64_t block = at - at % kDirectAlign;
      const std::span piece(buffer_.get() + filled_,
                            std::min(wanted - filled_, block + kDirectAlign - at));
      std::ranges::fill(piece, '\0');
      filled_ += piece.size();
      const auto known = std::ranges::lower_bound(*unreadable_, block);
      if (known != unreadable_->end() && *known == block) continue;
      const auto read = file_.pread(piece, at);
      if (read) continue;
      if (!is_skipped(read.error())) return Unexpected(read.error());
      unreadable_->insert(known, block);
    }
    return {};
  }

  File& file_;
  std::uint64_t size_;
  std::uint64_t window_bytes_;
  std::unique_ptr<char[]> buffer_;
  std::uint64_t capacity_ = 0;
  std::uint64_t start_ = 0;
  std::uint64_t filled_ = 0;
  std::vector<std::uint64_t>* unreadable_ = nullptr;
};

}  // namespace truss::wal
