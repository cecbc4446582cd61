#include "frame_buffer.h"

#include <algorithm>

#include "truss/common/check.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"

namespace truss::wal {
namespace {

constexpr std::size_t kMaxHeadBytes = kFrameHeaderBytes + 2 + 6 + 11;
constexpr std::size_t kMaxPaddingBytes = 8;
constexpr std::size_t kFirstBytes = 4 * kDirectAlign;
constexpr std::size_t kMostKeptBytes = 2 << 20;  ///< more is for rare large batches

constexpr std::size_t round_up(std::size_t bytes) {
  return (bytes + kDirectAlign - 1) & -kDirectAlign;
}

/// Writes what goes before the data of a record: frame length, type, crc, and tag and length of the
/// data. Returns one past the last byte.
char* write_head(char* head, RecordType type, std::uint32_t crc, std::uint64_t data_bytes) {
  char* p = head + kFrameHeaderBytes;
  *p++ = 0x08;
  *p++ = static_cast<char>(type);
  *p++ = 0x10;
  p = write_varint(p, crc);
  if (data_bytes > 0) {
    *p++ = 0x1a;
    p = write_varint(p, data_bytes);
  }
  const auto head_bytes = static_cast<std::uint64_t>(p - head) - kFrameHeaderBytes;
  store_le(head, frame_length_field(head_bytes + data_bytes));
  return p;
}

/// Length of that head if the crc takes all of its five bytes, as 15 in 16 do.
std::size_t usual_head_bytes(std::uint64_t data_bytes) {
  return kFrameHeaderBytes + 2 + 6 + (data_bytes > 0 ? 1 + varint_size(data_bytes) : 0);
}

}  // namespace

void BlockBuffer::resize(std::size_t least) {
  const std::size_t capacity = round_up(std::max({least, 2 * size_, kFirstBytes}));
  std::unique_ptr<char[], Free> other(
      static_cast<char*>(::operator new[](capacity, std::align_val_t{kDirectAlign})));
  if (size_ > 0) std::memcpy(other.get(), data_.get(), size_);
  data_ = std::move(other);
  capacity_ = capacity;
}

ByteView BlockBuffer::padded(std::size_t zeros) {
  std::memset(room(zeros), 0, zeros);
  return {data_.get(), size_ + zeros};
}

void BlockBuffer::drop_full_blocks() {
  const std::size_t full = size_ & -kDirectAlign;
  if (full > 0 && size_ > full) std::memcpy(data_.get(), data_.get() + full, size_ - full);
  size_ -= full;
  if (capacity_ > kMostKeptBytes) resize(0);
}

FrameBuffer::FrameBuffer(std::uint32_t crc, ByteView begun) : crc_(crc), written_(begun.size()) {
  TRUSS_CHECK(begun.size() < kDirectAlign);
  if (begun.empty()) return;
  std::memcpy(buffer_.room(begun.size()), begun.data(), begun.size());
  buffer_.add(begun.size());
}

/// The data is written to where it is likely to end up, so that the crc, which comes before it, can
/// be taken over all of it at once. `write(char*)` writes `data_bytes`.
template <class Write>
void FrameBuffer::add_record(RecordType type, std::size_t data_bytes, Write write) {
  char* const frame = buffer_.room(kMaxHeadBytes + data_bytes + kMaxPaddingBytes);
  char* const data = frame + usual_head_bytes(data_bytes);
  write(data);
  crc_ = crc32c({data, data_bytes}, crc_);
  char* const place = write_head(frame, type, crc_, data_bytes);
  if (place != data) std::memmove(place, data, data_bytes);
  char* const end = place + data_bytes;
  store_le(end, std::uint64_t{0});  // padding, up to the next multiple of eight
  buffer_.add((static_cast<std::size_t>(end - frame) + 7) & ~std::size_t{7});
}

void FrameBuffer::add(RecordType type, ByteView data) {
  add_record(type, data.size(), [data](char* p) { std::copy(data.begin(), data.end(), p); });
}

void FrameBuffer::add_crc() { add(RecordType::kCrc, {}); }

void FrameBuffer::add_entry(const raft::Entry& entry) {
  add_record(RecordType::kEntry, raft::encoded_size(entry), [&entry](char* p) {
    const ByteView payload = entry.data.view();
    std::copy(payload.begin(), payload.end(), raft::write_entry_head(p, entry));
  });
}

Result<> FrameBuffer::write_to(File& file, std::uint64_t offset) {
  auto written = file.pwrite(buffer_.view().substr(written_), offset);
  end_write();
  return written;
}

Result<> FrameBuffer::write_sectors_to(File& file, std::uint64_t offset, std::uint64_t end,
                                       std::size_t sector_bytes) {
  TRUSS_CHECK(offset % kDirectAlign == written_,
              "frames must directly follow the frames already written");
  TRUSS_CHECK(end >= offset + bytes() && end % sector_bytes == 0);
  const std::size_t rewritten = offset % sector_bytes;
  const ByteView from_block_start = buffer_.padded(end - offset - bytes());
  auto written = file.pwrite(from_block_start.substr(written_ - rewritten), offset - rewritten);
  end_write();
  return written;
}

void FrameBuffer::end_write() {
  buffer_.drop_full_blocks();
  written_ = buffer_.size();
}

void FrameBuffer::next_file() {
  TRUSS_CHECK(empty(), "the previous file still has unwritten frames");
  buffer_.clear();
  written_ = 0;
}

}  // namespace truss::wal
