#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "truss/bolt/bolt.h"

/// Skimming lists a bucket's records without reading the large values. Each leaf ends with a table
/// of its records' checksums, which stand in for those values when the leaf is verified.
namespace truss::bolt {

/// Records below this size are always read and verified by skim() and Bucket::remove_all().
inline constexpr std::uint64_t kSkimmedRecordBytes = 8 << 10;

struct SkimmedRecord {
  KeyValue pair;
  /// The verified entry of the leaf's checksum table. If it is set, the value was not verified.
  std::optional<std::uint32_t> stored_checksum{};

  /// Returns crc32c(value, crc32c(key, seed)). It reads the value only without a stored checksum.
  std::uint32_t crc(std::uint32_t seed) const;
};

/// Receives the leaves of skim().
class Skimmer {
 public:
  virtual ~Skimmer() = default;
  /// Whether another source confirms the key of this unverified record, and every part of its value
  /// that leaf() will use. Otherwise, the whole leaf is read and verified.
  virtual bool recognizes(const KeyValue& pair) = 0;
  /// Takes the records of one leaf in key order. Returns false to stop.
  virtual Result<bool> leaf(std::span<const SkimmedRecord> records) = 0;
};

/// Shows the records from `from` on to `skimmer` without reading large values.
/// Errors: kCorruption; kFailedPrecondition in a write transaction; those of the skimmer.
[[nodiscard]] Result<> skim(const Bucket& bucket, ByteView from, Skimmer& skimmer);

}  // namespace truss::bolt
