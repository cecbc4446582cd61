#pragma once

#include <cstdint>
#include <memory>
#include <new>

#include "truss/common/bytes.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/wal/record.h"

namespace truss::wal {

/// The end of a file from a block's border on: bytes are written in place behind those that are
/// there. Fit for direct writes, which take whole blocks.
class BlockBuffer {
 public:
  /// Room for `most` bytes after the end; lives until the next call.
  char* room(std::size_t most) {
    if (capacity_ - size_ < most) resize(size_ + most);
    return data_.get() + size_;
  }
  /// Takes in what was written to the start of the room.
  void add(std::size_t bytes) { size_ += bytes; }
  std::size_t size() const { return size_; }
  ByteView view() const { return {data_.get(), size_}; }
  /// Returns the contents, followed by `zeros` zero bytes.
  ByteView padded(std::size_t zeros);
  /// Keeps the block that isn't full yet.
  void drop_full_blocks();
  void clear() { size_ = 0; }

 private:
  struct Free {
    void operator()(char* p) const { ::operator delete[](p, std::align_val_t{kDirectAlign}); }
  };
  void resize(std::size_t least);

  std::unique_ptr<char[], Free> data_;
  std::size_t capacity_ = 0;
  std::size_t size_ = 0;
};

/// Encodes records into frames and keeps them until they are written, in one write. Carries the
/// rolling CRC along.
class FrameBuffer {
 public:
  /// \param begun  what is already in the file, of the block that the first frame goes to
  explicit FrameBuffer(std::uint32_t crc = 0, ByteView begun = {});

  void add(RecordType type, ByteView data);
  void add_entry(const raft::Entry& entry);
  /// The record that begins a segment: the rolling CRC as it stands.
  void add_crc();

  std::uint32_t crc() const { return crc_; }
  std::uint64_t bytes() const { return buffer_.size() - written_; }
  bool empty() const { return bytes() == 0; }

  /// Writes all frames at `offset`, right behind those written before, and empties the buffer. On
  /// failure the buffer is spent too.
  Result<> write_to(File& file, std::uint64_t offset);
  /// Like write_to(), but in whole sectors, for a file that is open for direct writes. It rewrites
  /// the start of the sector that contains `offset`, and adds zeros up to the file offset `end`.
  Result<> write_sectors_to(File& file, std::uint64_t offset, std::uint64_t end,
                            std::size_t sector_bytes);
  /// The next frames go to the start of another file.
  void next_file();

 private:
  template <class Write>
  void add_record(RecordType type, std::size_t data_bytes, Write write);
  void end_write();

  std::uint32_t crc_;
  BlockBuffer buffer_;
  std::size_t written_ = 0;  ///< bytes at its start that are in the file
};

}  // namespace truss::wal
