#include "truss/snap/state_file.h"

#include <algorithm>
#include <utility>

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/message.h"
#include "truss/snap/snap_file.h"

namespace truss::snap {
namespace {

constexpr ByteView kStateHeaderMagic = "truss-node-1\n";
constexpr std::size_t kStateIndexBytes = 8;
constexpr std::size_t kStateTrailerBytes = kStateIndexBytes + 4;
constexpr std::uint64_t kStatePieceBytes = 256 << 10;

constexpr auto kStateHeaderLayout = [](auto& header, auto& field) {
  field(1, header.last_command);
  field(2, header.durable);
  field(3, header.members);
};

Unexpected corrupt_state_file(const std::string& path, const std::string& why) {
  return fail(Code::kCorruption, path + ": the snapshot is corrupt: " + why);
}

}  // namespace

std::string encode_state_header(const StateHeader& header) {
  return std::string(kStateHeaderMagic) + encode_proto(header, kStateHeaderLayout);
}

std::optional<StateHeader> decode_state_header(ByteView data) {
  if (!data.starts_with(kStateHeaderMagic)) return std::nullopt;
  return decode_proto<StateHeader>(data.substr(kStateHeaderMagic.size()), kStateHeaderLayout);
}

std::string state_file_path(const std::string& dir, raft::Index index) {
  return join_path(dir, snap_db_file_name(index));
}

std::string dismissal_path(const std::string& dir) { return join_path(dir, "dismissal"); }

Result<StateWriter> StateWriter::create(FileSystem& fs, const std::string& dir, raft::Index index) {
  TRUSS_ASSIGN(auto file, DbReceiver::create(fs, dir));
  return StateWriter(std::move(file), index);
}

Result<> StateWriter::write(ByteView piece) {
  crc_ = crc32c(piece, crc_);
  return file_->write(piece);
}

Result<> StateWriter::finish() {
  std::string trailer(kStateTrailerBytes, '\0');
  store_le(trailer.data(), index_.value());
  store_le(trailer.data() + kStateIndexBytes, crc32c({trailer.data(), kStateIndexBytes}, crc_));
  TRUSS_TRY(file_->write(trailer));
  TRUSS_TRY(file_->finish(index_));
  return {};
}

Result<StateReader> StateReader::open(FileSystem& fs, const std::string& dir, raft::Index index) {
  StateReader reader;
  reader.path_ = state_file_path(dir, index);
  TRUSS_ASSIGN(reader.file_, fs.open(reader.path_, {}));
  TRUSS_ASSIGN(const std::uint64_t size, reader.file_->size());
  if (size < kStateTrailerBytes) return corrupt_state_file(reader.path_, "it is truncated");
  reader.size_ = size - kStateTrailerBytes;
  reader.trailer_.resize(kStateTrailerBytes);
  TRUSS_TRY(reader.file_->pread(reader.trailer_, reader.size_));
  if (load_le<std::uint64_t>(reader.trailer_.data()) != index.value())
    return corrupt_state_file(reader.path_, "it is truncated, or belongs to another index");
  return reader;
}

Result<ByteView> StateReader::next() {
  buffer_.resize(std::min(kStatePieceBytes, size_ - offset_));
  TRUSS_ASSIGN(const std::size_t read, file_->pread(buffer_, offset_));
  if (read < buffer_.size()) return corrupt_state_file(path_, "it is truncated");
  offset_ += read;
  crc_ = crc32c(buffer_, crc_);
  if (offset_ == size_ && crc32c({trailer_.data(), kStateIndexBytes}, crc_) !=
                              load_le<std::uint32_t>(trailer_.data() + kStateIndexBytes)) {
    return corrupt_state_file(path_, "its checksum does not match");
  }
  return buffer_;
}

Result<> verify_state_file(FileSystem& fs, const std::string& dir, raft::Index index,
                           const std::atomic<bool>* cancel) {
  TRUSS_ASSIGN(StateReader reader, StateReader::open(fs, dir, index));
  while (cancel == nullptr || !*cancel) {
    TRUSS_ASSIGN(const ByteView piece, reader.next());
    if (piece.empty()) return {};
  }
  return fail(Code::kCanceled, "the verification of a snapshot was canceled");
}

}  // namespace truss::snap
