#include "format/object.h"

#include <zstd.h>

#include <algorithm>

#include "format/crypto.h"
#include "truss/common/check.h"
#include "truss/common/coding.h"

// An object is a preamble and frames: the header, the compressed blocks, and an empty frame.
// Each frame is a length, the bytes, and a SHA-256 digest that also covers the previous digest.
namespace truss::archive {
namespace {

constexpr std::size_t kLengthBytes = 4;
constexpr std::size_t kPreambleBytes = kMagic.size() + 4;
constexpr std::uint64_t kLocalChunkBytes = 256 << 10;

std::string le32(std::size_t number) {
  std::string bytes(4, '\0');
  store_le(bytes.data(), static_cast<std::uint32_t>(number));
  return bytes;
}

/// Returns false if the block is corrupt. An implausible size is rejected before it is allocated.
bool decompress_block(ByteView compressed, std::string& records) {
  const auto size = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
  constexpr std::size_t kBestRatio = ZSTD_BLOCKSIZE_MAX / 4;  // Reached by a run of one byte.
  if (size > std::min(kMaxBlockBytes, compressed.size() * kBestRatio)) return false;
  records.resize(size);
  return ZSTD_decompress(records.data(), size, compressed.data(), compressed.size()) == size;
}

}  // namespace

BlockCompressor::BlockCompressor() : context_(ZSTD_createCCtx(), &ZSTD_freeCCtx) {
  TRUSS_CHECK(context_ != nullptr, "failed to allocate a compression context");
}

Result<ByteView> BlockCompressor::compress(ByteView records) {
  const std::size_t bound = ZSTD_compressBound(records.size());
  if (bound >= kMaxBlockBytes)
    return fail(Code::kResourceExhausted,
                "cannot archive a revision that contains more than 1 GiB of changes");
  buffer_.resize(bound);
  if (buffer_.capacity() > 4 * std::max(bound, kBlockBytes)) buffer_.shrink_to_fit();
  const std::size_t size = ZSTD_compressCCtx(context_.get(), buffer_.data(), bound, records.data(),
                                             records.size(), ZSTD_CLEVEL_DEFAULT);
  if (ZSTD_isError(size) != 0)
    return fail(Code::kResourceExhausted, std::string("zstd: ") + ZSTD_getErrorName(size));
  return ByteView(buffer_).substr(0, size);
}

Result<std::string> ObjectEncoder::begin(ObjectHeader header, const Key& key) {
  header.sealed_key.clear();
  if (!key.public_key.empty()) {
    header.key_id = key.id();
    object_key_ = random_bytes(kKeyBytes);
    TRUSS_ASSIGN(header.sealed_key, seal_object_key(key, object_key_));
  }
  const std::string preamble = std::string(kMagic) + le32(kFormatVersion);
  digest_ = sha256({preamble});
  return preamble + frame(encode_header(header));
}

std::string ObjectEncoder::block(ByteView compressed) {
  return object_key_.empty() ? frame(compressed)
                             : frame(encrypt_block(object_key_, digest_, compressed));
}

std::string ObjectEncoder::frame(ByteView bytes) {
  std::string out = le32(bytes.size());
  out.reserve(kLengthBytes + bytes.size() + kDigestBytes);
  out += bytes;
  digest_ = sha256({digest_, out});
  out += digest_;
  return out;
}

Result<ObjectReader> ObjectReader::open(Store& store, const ObjectId& id,
                                        std::uint64_t chunk_bytes) {
  ObjectReader reader(store, id.name(),
                      store.remote() ? chunk_bytes : std::min(chunk_bytes, kLocalChunkBytes));
  TRUSS_TRY(reader.read_header(id));
  return reader;
}

Result<> ObjectReader::read_header(const ObjectId& id) {
  TRUSS_ASSIGN(const ByteView preamble, peek(kPreambleBytes));
  if (preamble.size() < kPreambleBytes || !preamble.starts_with(kMagic))
    return corrupt("the file does not start with the signature of a backup archive file");
  const auto version = load_le<std::uint32_t>(preamble.data() + kMagic.size());
  digest_ = sha256({preamble});
  offset_ = kPreambleBytes;
  // The digest is verified first, so that a flipped bit is not mistaken for a newer format.
  TRUSS_ASSIGN(const ByteView bytes, next_frame());
  if (version != kFormatVersion) {
    return fail(Code::kFailedPrecondition, path() + " has format version " +
                                               std::to_string(version) +
                                               ", which requires a newer release of snapctl");
  }
  auto decoded = decode_header(bytes);
  if (!decoded) return corrupt(decoded.error().message);
  header_ = *std::move(decoded);
  if (header_.id != id)
    return corrupt("the file was renamed or copied: its header gives its name as " +
                   header_.id.name());
  return {};
}

Result<> ObjectReader::unlock(const Keys& keys) {
  if (!object_key_.empty()) return {};
  for (const Key& key : keys) {
    if (key.private_key.empty() || key.id() != header_.key_id) continue;
    const auto opened = open_object_key(key, header_.sealed_key);
    if (!opened) return corrupt(opened.error().message);
    object_key_ = *opened;
    return {};
  }
  return fail(Code::kFailedPrecondition, path() + " is encrypted with key " +
                                             to_hex(header_.key_id) +
                                             "; pass the private key with --decrypt-with FILE");
}

Result<bool> ObjectReader::next_block(const Keys& keys, std::string& records) {
  const std::string digest_before = digest_;
  TRUSS_ASSIGN(ByteView bytes, next_frame());
  if (ended_) return false;
  Result<std::string> decrypted;
  if (!header_.key_id.empty()) {
    TRUSS_TRY(unlock(keys));
    decrypted = decrypt_block(object_key_, digest_before, bytes);
    if (!decrypted) return corrupt(decrypted.error().message);
    bytes = *decrypted;
  }
  if (!decompress_block(bytes, records)) return corrupt("a data block cannot be decompressed");
  return true;
}

Result<> ObjectReader::skip_rest() {
  while (!ended_) TRUSS_TRY(next_frame());
  return {};
}

Unexpected ObjectReader::corrupt(const std::string& what) const {
  return fail(Code::kCorruption, path() + " is corrupt: " + what);
}

Result<ByteView> ObjectReader::peek(std::size_t size) {
  const std::uint64_t buffer_end = buffer_offset_ + buffer_.size();
  if (offset_ + size > buffer_end && !fetched_all_) {
    const std::uint64_t requested = std::max(chunk_bytes_, offset_ + size - buffer_end);
    const auto chunk = store_->read(name_, buffer_end, requested);
    if (!chunk && chunk.error().code == Code::kNotFound)
      return fail(Code::kCorruption, path() + " is missing");
    if (!chunk) return Unexpected(chunk.error());
    fetched_all_ = chunk->size() < requested;
    buffer_.erase(0, offset_ - buffer_offset_).append(*chunk);
    buffer_offset_ = offset_;
  }
  return ByteView(buffer_).substr(offset_ - buffer_offset_, size);
}

Result<ByteView> ObjectReader::next_frame() {
  const auto bad = [&](const char* what) {
    return corrupt("the frame at offset " + std::to_string(offset_) + " " + what);
  };
  TRUSS_ASSIGN(const ByteView length, peek(kLengthBytes));
  if (length.size() < kLengthBytes) return bad("is truncated");
  const std::size_t size = load_le<std::uint32_t>(length.data());
  if (size > kMaxBlockBytes) return bad("is too long");
  const std::size_t frame_bytes = kLengthBytes + size + kDigestBytes;
  TRUSS_ASSIGN(const ByteView frame, peek(frame_bytes + 1));  // One more reveals trailing bytes.
  if (frame.size() < frame_bytes) return bad("is truncated");
  digest_ = sha256({digest_, frame.substr(0, kLengthBytes + size)});
  if (digest_ != frame.substr(kLengthBytes + size, kDigestBytes))
    return bad("has a wrong SHA-256 checksum");
  ended_ = size == 0;
  if (ended_ && frame.size() > frame_bytes)
    return bad("marks the end of the file, but more bytes follow");
  offset_ += frame_bytes;
  return frame.substr(kLengthBytes, size);
}

Result<ObjectHeader> read_header(Store& store, const ObjectId& id) {
  TRUSS_ASSIGN(const ObjectReader reader, ObjectReader::open(store, id, 4096));
  return reader.header();
}

Result<std::string> check_object(Store& store, const ObjectId& id) {
  // The chunks are small because this also runs in the archiver, whose memory is bounded.
  TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store, id, 2 * kBlockBytes));
  TRUSS_TRY(reader.skip_rest());
  return reader.digest();
}

}  // namespace truss::archive
