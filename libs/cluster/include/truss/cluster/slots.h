#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

/// Members locate differences in their data by comparing the hashes of key partitions, called
/// slots. The CRC-32C of a key selects one of kSlots slots, so all members assign a key to the same
/// slot without coordination.
namespace truss::cluster {

inline constexpr std::size_t kSlots = 4096;

/// The hash of each slot of a member's data at one revision.
struct SlotHashes {
  std::int64_t revision = 0;
  /// For each slot, the CRC-32C of the records (key and value) of its live keys in revision order,
  /// or 0 if it has no keys. An empty vector means that the member is still scanning its data, and
  /// the caller should retry.
  std::vector<std::uint32_t> slots = std::vector<std::uint32_t>(kSlots);
  std::uint64_t started = 0;  ///< changes each time the member starts

  friend bool operator==(const SlotHashes&, const SlotHashes&) = default;
};

/// Describes the stored record of a live key.
struct StoredKey {
  static constexpr std::size_t kShownBytes = 128;

  std::string key;                ///< the first kShownBytes bytes of the key
  std::uint32_t key_hash = 0;     ///< CRC-32C of the whole key
  std::int64_t revision = 0;      ///< the revision of the key's last change
  std::uint32_t record_hash = 0;  ///< computed as in SlotHashes; 0 if the record is missing
  std::int64_t sub = 0;           ///< the sub-revision of the key's last change

  friend bool operator==(const StoredKey&, const StoredKey&) = default;
};

/// A request for the keys in the given slots at one revision.
struct SlotKeysRequest {
  std::int64_t revision = 0;
  std::vector<std::uint32_t> slots;

  friend bool operator==(const SlotKeysRequest&, const SlotKeysRequest&) = default;
};

/// The keys in the requested slots, in key order.
struct SlotKeys {
  static constexpr std::size_t kMost = 8192;  ///< maximum keys per response (about 1 MiB)

  std::vector<StoredKey> keys;
  bool more = false;  ///< more keys follow the last one in `keys`

  friend bool operator==(const SlotKeys&, const SlotKeys&) = default;
};

}  // namespace truss::cluster
