#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "truss/archive/head.h"
#include "truss/archive/keys.h"
#include "truss/archive/store.h"

// Format: "TRUSSARC", u32le version, then frames: the head, the blocks, an empty one. A frame is
// u32le length, bytes, and the SHA-256 of the digest before, the length and the bytes.
namespace truss::archive {

inline constexpr ByteView kMagic = "TRUSSARC";
inline constexpr std::uint32_t kFormatVersion = 1;
/// A block is closed once it has so many bytes of records.
inline constexpr std::size_t kBlockBytes = 1 << 20;
/// Of a frame, and of a block's records.
inline constexpr std::size_t kMaxBlockBytes = 1 << 30;

/// *Errors:* kResourceExhausted.
Result<std::string> compress_block(ByteView records);

/// Makes the bytes of an object: begin(), block() for each, end(). *Thread:* one.
class ObjectEncoder {
 public:
  /// Fills in what `head` says of the key. *Errors:* as seal_object_key().
  Result<std::string> begin(Head head, const Key& key);
  std::string block(ByteView compressed);
  std::string end() { return frame({}); }
  /// Of the last frame, and so of all before it.
  const std::string& digest() const { return digest_; }

 private:
  std::string frame(ByteView bytes);

  std::string object_key_;
  std::string digest_;
};

/// Reads an object once, and hands out nothing before its digest was compared.
/// *Errors:* kCorruption naming object and offset, also for an object that is gone;
/// kFailedPrecondition for a later format or a key that isn't at hand; those of the store.
/// *Thread:* one.
class ObjectReader {
 public:
  static constexpr std::uint64_t kPieceBytes = 8 << 20;

  /// Reads the head. `store` is borrowed. \param piece_bytes  to ask a remote store for at a time
  static Result<ObjectReader> open(Store& store, const ObjectId& id,
                                   std::uint64_t piece_bytes = kPieceBytes);

  const Head& head() const { return head_; }
  /// Puts the next block's records into `records`. Returns: false at the end.
  Result<bool> next_block(const Keys& keys, std::string& records);
  /// Checks what is left, for which no key is needed.
  Result<> skip_rest();

  /// Of the last frame read.
  const std::string& digest() const { return digest_; }
  std::uint64_t bytes_read() const { return offset_; }
  /// kCorruption, with the object's name.
  Unexpected damaged(const std::string& what) const;

 private:
  ObjectReader(Store& store, std::string name, std::uint64_t piece_bytes)
      : store_(&store), name_(std::move(name)), piece_bytes_(piece_bytes) {}
  std::string path() const { return join_path(store_->address(), name_); }
  Result<> read_head(const ObjectId& id);
  Result<> unlock(const Keys& keys);
  /// Views live until the next call of either.
  Result<ByteView> peek(std::size_t size);
  Result<ByteView> next_frame();

  Store* store_;
  std::string name_;
  std::uint64_t piece_bytes_;
  Head head_;
  std::string object_key_;
  std::string digest_;
  std::string buffer_;
  std::uint64_t buffer_offset_ = 0;
  std::uint64_t offset_ = 0;  ///< of the next frame
  bool fetched_all_ = false;
  bool ended_ = false;
};

/// The head alone, by one small request.
Result<Head> read_head(Store& store, const ObjectId& id);
/// Reads all of an object. Returns: its last digest.
Result<std::string> check_object(Store& store, const ObjectId& id);

}  // namespace truss::archive
