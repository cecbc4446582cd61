#include "format/object.h"

#include <zstd.h>

#include <algorithm>

#include "format/crypto.h"
#include "truss/common/coding.h"

namespace truss::archive {
namespace {

constexpr std::size_t kLengthBytes = 4;
constexpr std::size_t kPreambleBytes = kMagic.size() + 4;
constexpr std::uint64_t kLocalPieceBytes = 256 << 10;

std::string le32(std::size_t number) {
  std::string bytes(4, '\0');
  store_le(bytes.data(), static_cast<std::uint32_t>(number));
  return bytes;
}

bool decompress_block(ByteView compressed, std::string& records) {
  const auto size = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
  constexpr std::size_t kBestRatio = ZSTD_BLOCKSIZE_MAX / 4;  // a run of one byte
  if (size > std::min(kMaxBlockBytes, compressed.size() * kBestRatio)) return false;
  records.resize(size);
  return ZSTD_decompress(records.data(), size, compressed.data(), compressed.size()) == size;
}

}  // namespace

Result<std::string> compress_block(ByteView records) {
  const std::size_t bound = ZSTD_compressBound(records.size());
  if (bound >= kMaxBlockBytes)
    return fail(Code::kResourceExhausted, "a revision of more than 1 GB can't be archived");
  std::string room(bound, '\0');
  const std::size_t size =
      ZSTD_compress(room.data(), bound, records.data(), records.size(), ZSTD_CLEVEL_DEFAULT);
  if (ZSTD_isError(size) != 0)
    return fail(Code::kResourceExhausted, std::string("zstd: ") + ZSTD_getErrorName(size));
  return room.substr(0, size);
}

Result<std::string> ObjectEncoder::begin(Head head, const Key& key) {
  head.key_id = key.id();
  head.sealed_key.clear();
  if (!head.key_id.empty()) {
    object_key_ = random_bytes(kKeyBytes);
    TRUSS_ASSIGN(head.sealed_key, seal_object_key(key, object_key_));
  }
  const std::string preamble = std::string(kMagic) + le32(kFormatVersion);
  digest_ = sha256({preamble});
  return preamble + frame(encode_head(head));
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
                                        std::uint64_t piece_bytes) {
  ObjectReader reader(store, id.name(),
                      store.remote() ? piece_bytes : std::min(piece_bytes, kLocalPieceBytes));
  TRUSS_TRY(reader.read_head(id));
  return reader;
}

Result<> ObjectReader::read_head(const ObjectId& id) {
  TRUSS_ASSIGN(const ByteView preamble, peek(kPreambleBytes));
  if (preamble.size() < kPreambleBytes || !preamble.starts_with(kMagic))
    return damaged("it doesn't begin as an archive's objects do");
  const auto version = load_le<std::uint32_t>(preamble.data() + kMagic.size());
  digest_ = sha256({preamble});
  offset_ = kPreambleBytes;
  TRUSS_ASSIGN(const ByteView bytes, next_frame());  // first: a flipped bit is no later format
  if (version != kFormatVersion) {
    return fail(Code::kFailedPrecondition, path() + " has format " + std::to_string(version) +
                                               ": it needs a later release of snapctl");
  }
  auto decoded = decode_head(bytes);
  if (!decoded) return damaged(decoded.error().message);
  head_ = *std::move(decoded);
  if (head_.id != id) return damaged("it was written as " + head_.id.name());
  return {};
}

Result<> ObjectReader::unlock(const Keys& keys) {
  if (!object_key_.empty()) return {};
  for (const Key& key : keys) {
    if (key.secret_half.empty() || key.id() != head_.key_id) continue;
    const auto opened = open_object_key(key, head_.sealed_key);
    if (!opened) return damaged(opened.error().message);
    object_key_ = *opened;
    return {};
  }
  return fail(Code::kFailedPrecondition, path() + " is encrypted to key " + to_hex(head_.key_id) +
                                             ": --decrypt-with FILE names its secret half");
}

Result<bool> ObjectReader::next_block(const Keys& keys, std::string& records) {
  const std::string digest_before = digest_;
  TRUSS_ASSIGN(ByteView bytes, next_frame());
  if (ended_) return false;
  Result<std::string> decrypted;
  if (!head_.key_id.empty()) {
    TRUSS_TRY(unlock(keys));
    decrypted = decrypt_block(object_key_, digest_before, bytes);
    if (!decrypted) return damaged(decrypted.error().message);
    bytes = *decrypted;
  }
  if (!decompress_block(bytes, records)) return damaged("a block doesn't decompress");
  return true;
}

Result<> ObjectReader::skip_rest() {
  while (!ended_) TRUSS_TRY(next_frame());
  return {};
}

Unexpected ObjectReader::damaged(const std::string& what) const {
  return fail(Code::kCorruption, path() + " is damaged: " + what);
}

Result<ByteView> ObjectReader::peek(std::size_t size) {
  const std::uint64_t buffer_end = buffer_offset_ + buffer_.size();
  if (offset_ + size > buffer_end && !fetched_all_) {
    const std::uint64_t wanted = std::max(piece_bytes_, offset_ + size - buffer_end);
    const auto piece = store_->read(name_, buffer_end, wanted);
    if (!piece && piece.error().code == Code::kNotFound)
      return fail(Code::kCorruption, path() + " is missing");
    if (!piece) return Unexpected(piece.error());
    fetched_all_ = piece->size() < wanted;
    buffer_.erase(0, offset_ - buffer_offset_).append(*piece);
    buffer_offset_ = offset_;
  }
  return ByteView(buffer_).substr(offset_ - buffer_offset_, size);
}

Result<ByteView> ObjectReader::next_frame() {
  const auto bad = [&](const char* what) {
    return damaged("the frame at offset " + std::to_string(offset_) + " " + what);
  };
  TRUSS_ASSIGN(const ByteView length, peek(kLengthBytes));
  if (length.size() < kLengthBytes) return bad("is cut off");
  const std::size_t size = load_le<std::uint32_t>(length.data());
  if (size > kMaxBlockBytes) return bad("is too long");
  const std::size_t whole = kLengthBytes + size + kDigestBytes;
  TRUSS_ASSIGN(const ByteView frame, peek(whole + 1));
  if (frame.size() < whole) return bad("is cut off");
  digest_ = sha256({digest_, frame.substr(0, kLengthBytes + size)});
  if (digest_ != frame.substr(kLengthBytes + size, kDigestBytes)) return bad("has a wrong SHA-256");
  ended_ = size == 0;
  if (ended_ && frame.size() > whole) return bad("is the last, but bytes follow");
  offset_ += whole;
  return frame.substr(kLengthBytes, size);
}

Result<Head> read_head(Store& store, const ObjectId& id) {
  TRUSS_ASSIGN(const ObjectReader reader, ObjectReader::open(store, id, 4096));
  return reader.head();
}

Result<std::string> check_object(Store& store, const ObjectId& id) {
  // Small pieces: this also runs in the archiver, whose memory is bounded.
  TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store, id, 2 * kBlockBytes));
  TRUSS_TRY(reader.skip_rest());
  return reader.digest();
}

}  // namespace truss::archive
