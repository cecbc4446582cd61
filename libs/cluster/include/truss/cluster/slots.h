#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

/// Where the data of two members differ they find by hashes of parts of them. Each key falls into
/// one of kSlots slots by the CRC-32C of its bytes: the same one on every member, without
/// agreement.
namespace truss::cluster {

inline constexpr std::size_t kSlots = 4096;

/// What a member has stored at one revision, slot by slot.
struct SlotHashes {
  std::int64_t revision = 0;
  /// CRC-32C of the records, key and value, of a slot's live keys in order of revision; 0: none.
  /// Without any slots: the member is still reading its data, ask again.
  std::vector<std::uint32_t> slots = std::vector<std::uint32_t>(kSlots);
  std::uint64_t started = 0;  ///< another number each time that the member is started

  friend bool operator==(const SlotHashes&, const SlotHashes&) = default;
};

/// A live key as it is stored.
struct StoredKey {
  static constexpr std::size_t kShownBytes = 128;

  std::string key;                ///< its first kShownBytes
  std::uint32_t key_hash = 0;     ///< CRC-32C of the whole key
  std::int64_t revision = 0;      ///< when it was changed last
  std::uint32_t record_hash = 0;  ///< as of SlotHashes; 0: the record is gone
  std::int64_t sub = 0;           ///< which change of its revision it was

  friend bool operator==(const StoredKey&, const StoredKey&) = default;
};

/// Asks for the keys of some slots at a revision.
struct SlotKeysRequest {
  std::int64_t revision = 0;
  std::vector<std::uint32_t> slots;

  friend bool operator==(const SlotKeysRequest&, const SlotKeysRequest&) = default;
};

/// The keys of some slots, in their order.
struct SlotKeys {
  static constexpr std::size_t kMost = 8192;  ///< at once: a MiB or so

  std::vector<StoredKey> keys;
  bool more = false;  ///< there are others, beyond the last

  friend bool operator==(const SlotKeys&, const SlotKeys&) = default;
};

/// A record of a live key as it lies in the database.
struct StoredRecord {
  std::string key;    ///< the revision, as its bytes are there
  std::string value;  ///< a KeyValue

  friend bool operator==(const StoredRecord&, const StoredRecord&) = default;
};

/// Asks a member for those without a value, and to compare the others with what most members have.
/// It answers with what was asked for, and names those that it replaced, without their values.
struct StoredRecords {
  static constexpr std::size_t kMost = 256;
  static constexpr std::size_t kMostBytes = 2u << 20;  ///< of an answer, unless it is one record

  std::vector<StoredRecord> records;

  friend bool operator==(const StoredRecords&, const StoredRecords&) = default;
};

}  // namespace truss::cluster
