#pragma once

#include <string>
#include <vector>

#include "index/received_index_impl.h"
#include "truss/bolt/survey.h"
#include "truss/common/file_system.h"

/// A checkpoint saves the key index for the next start. Each of its files (a segment) lists the
/// records, without values, of some leaf pages. Numbers are varints, except for checksums.
///
///   header:  8 magic bytes, the bolt transaction that was read, the number of leaves
///   leaf:    page, number of pages, first main revision, u32 checksum, u32 key checksum
///   record:  bytes shared with the previous key, (further bytes << 3 | flags), those bytes, the
///            number of its leaf, main revision minus the leaf's first, sub revision, size,
///            [main revision minus create revision, version], [lease]
///   trailer: u32 CRC-32C of all other bytes
///
/// The records are sorted by key, and then by revision.
namespace truss::mvcc {

/// The limit on the size of a segment, and on the total size of its keys.
inline constexpr std::uint64_t kMaxSegmentBytes = 64 << 20;

struct SegmentLeaf {
  bolt::LeafName name;
  std::uint64_t pages = 0;
  std::uint64_t first_main = 0;
};

/// Collects leaves of the bucket `key`, in key order, and encodes them.
class SegmentBuilder {
 public:
  /// Errors: kCorruption if a record cannot be decoded or is out of order.
  Result<> add(const bolt::LeafName& name, const bolt::PageRef& leaf);
  bool is_full() const { return records_.size() >= kFullRecords || keys_.size() >= kFullKeyBytes; }
  const std::vector<SegmentLeaf>& leaves() const { return leaves_; }
  std::string encode(std::uint64_t txid) const;

 private:
  static constexpr std::size_t kFullRecords = 128 << 10;
  static constexpr std::size_t kFullKeyBytes = kMaxSegmentBytes / 4;

  struct Record {
    RecordFacts facts;  ///< without the key, which is in `keys_`
    std::size_t key_offset;
    std::size_t key_size;
    std::size_t leaf;
  };
  ByteView key_of(const Record& record) const {
    return {keys_.data() + record.key_offset, record.key_size};
  }
  std::vector<const Record*> sorted() const;
  void encode(const Record& record, ByteView previous_key, std::string& out) const;

  std::vector<SegmentLeaf> leaves_;
  std::vector<Record> records_;
  std::string keys_;
};

/// Decodes a segment, whose bytes are not trusted.
class SegmentReader {
 public:
  /// Verifies the checksum and decodes the leaves. Errors: kCorruption.
  static Result<std::unique_ptr<SegmentReader>> open(std::string bytes);

  /// Releases the bytes of a large segment. next() then reads them again from the segment's file, a
  /// chunk at a time. If that fails, or the file has changed, the segment counts as malformed. Call
  /// it before next().
  void stream_from(FileSystem& fs, std::string path);

  std::uint64_t txid() const { return txid_; }
  const std::vector<SegmentLeaf>& leaves() const { return leaves_; }
  /// Makes next() return the records of a leaf. It skips those of all other leaves.
  void select(std::size_t leaf) { selected_[leaf] = true; }

  /// Moves to the next record. Returns false at the end, or if the segment is malformed.
  bool next();
  bool is_malformed() const { return malformed_; }
  /// Its key is valid until the next call of next().
  const RecordFacts& record() const { return record_; }

 private:
  explicit SegmentReader(std::string bytes) : bytes_(std::move(bytes)) {}
  void read_leaves();
  /// Extends `rest_` to at least `size` bytes, or to the end of the records.
  void buffer(std::uint64_t size) {
    if (rest_.size() < size && stream_.offset < stream_.end) read_chunk(size);
  }
  void read_chunk(std::uint64_t min_size);
  /// Returns the number of the record's leaf.
  std::size_t read_record();
  // These three return zero or nothing, and set `malformed_`, if the input is invalid.
  std::uint64_t number(std::uint64_t max = UINT64_MAX);
  std::uint32_t checksum();
  ByteView take(std::uint64_t size);

  /// The records that follow `rest_` in a file.
  struct Stream {
    FileSystem* fs = nullptr;
    std::string path;
    std::uint64_t offset = 0;
    std::uint64_t end = 0;
    std::uint32_t checksum = 0;  ///< of the bytes before `offset`
    std::uint32_t final_checksum = 0;
  };

  Stream stream_;
  std::string bytes_;
  ByteView rest_;
  bool malformed_ = false;
  std::uint64_t txid_ = 0;
  std::vector<SegmentLeaf> leaves_;
  std::vector<bool> selected_;
  std::string key_;
  std::uint64_t key_bytes_ = 0;
  RecordFacts record_;
};

}  // namespace truss::mvcc
