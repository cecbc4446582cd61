#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "truss/archive/keys.h"
#include "truss/archive/object_header.h"
#include "truss/archive/store.h"

struct ZSTD_CCtx_s;

// Format: an object is "TRUSSARC", a u32le version, and frames: the header, the blocks, and an
// empty frame. A frame is a u32le length, the bytes, and SHA-256(previous digest, length, bytes).
namespace truss::archive {

inline constexpr ByteView kMagic = "TRUSSARC";
inline constexpr std::uint32_t kFormatVersion = 1;
/// A block is closed when its records reach this size.
inline constexpr std::size_t kBlockBytes = 1 << 20;
/// The largest size of a frame, and of a block's uncompressed records.
inline constexpr std::size_t kMaxBlockBytes = 1 << 30;

/// Compresses blocks independently of each other, but reuses its memory.
/// *Thread:* one, for an object and all its copies.
class BlockCompressor {
 public:
  BlockCompressor();
  /// Returns: a view that is valid until the next call. *Errors:* kResourceExhausted.
  Result<ByteView> compress(ByteView records);

 private:
  std::shared_ptr<ZSTD_CCtx_s> context_;
  std::string buffer_;
};

/// Encodes an object. Call begin(), then block() for each block, then end(). *Thread:* one.
class ObjectEncoder {
 public:
  /// Encodes `header`. If `key` is not empty, it sets the header's key fields and encrypts the
  /// blocks. *Errors:* those of seal_object_key().
  Result<std::string> begin(ObjectHeader header, const Key& key);
  std::string block(ByteView compressed);
  std::string end() { return frame({}); }
  /// Returns the last frame's digest, which also covers all earlier frames.
  const std::string& digest() const { return digest_; }

 private:
  std::string frame(ByteView bytes);

  std::string object_key_;
  std::string digest_;
};

/// Reads an object sequentially, and returns no data before its digest has been verified.
/// *Errors:* kCorruption, naming the object and offset, also if the object is missing;
/// kFailedPrecondition for a newer format or a missing private key; the store's errors.
/// *Thread:* one.
class ObjectReader {
 public:
  static constexpr std::uint64_t kChunkBytes = 8 << 20;

  /// Reads the header. `store` is borrowed. \param chunk_bytes  the size of a remote store's reads
  static Result<ObjectReader> open(Store& store, const ObjectId& id,
                                   std::uint64_t chunk_bytes = kChunkBytes);

  const ObjectHeader& header() const { return header_; }
  /// Puts the next block's records into `records`. Returns: false at the end.
  Result<bool> next_block(const Keys& keys, std::string& records);
  /// Verifies the remaining frames, which needs no key.
  Result<> skip_rest();

  /// Returns the digest of the last frame that was read.
  const std::string& digest() const { return digest_; }
  std::uint64_t bytes_read() const { return offset_; }
  /// Returns a kCorruption error that names the object.
  Unexpected corrupt(const std::string& what) const;

 private:
  ObjectReader(Store& store, std::string name, std::uint64_t chunk_bytes)
      : store_(&store), name_(std::move(name)), chunk_bytes_(chunk_bytes) {}
  std::string path() const { return join_path(store_->address(), name_); }
  Result<> read_header(const ObjectId& id);
  Result<> unlock(const Keys& keys);
  /// peek() returns up to `size` bytes at `offset_`. next_frame() verifies the next frame and
  /// returns its payload. Both views are valid until the next call of either function.
  Result<ByteView> peek(std::size_t size);
  Result<ByteView> next_frame();

  Store* store_;
  std::string name_;
  std::uint64_t chunk_bytes_;
  ObjectHeader header_;
  std::string object_key_;
  std::string digest_;
  std::string buffer_;
  std::uint64_t buffer_offset_ = 0;
  std::uint64_t offset_ = 0;  ///< The offset of the next frame.
  bool fetched_all_ = false;  ///< The store has returned the object's last byte.
  bool ended_ = false;        ///< The empty frame that ends the object has been read.
};

/// Reads only the header, with one small request.
Result<ObjectHeader> read_header(Store& store, const ObjectId& id);
/// Reads and verifies a whole object. Returns: its last digest.
Result<std::string> check_object(Store& store, const ObjectId& id);

}  // namespace truss::archive
