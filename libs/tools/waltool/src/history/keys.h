#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/schema/fingerprint.h"
#include "truss/waltool/operation.h"

/// Numbers the keys of a history, so that their names need not be held in memory.
namespace truss::waltool::history {

using KeyId = std::uint32_t;

/// The keys from `first` to before `end`. An `end` of one zero byte means that there is no limit.
struct KeyRange {
  std::string first;
  std::string end;

  bool contains(ByteView name) const { return is_in_range(name, first, end); }
};

struct Keys {
  /// Searches all keys. Use a KeyIndex for more than a few lookups.
  std::optional<KeyId> find(ByteView name) const {
    const auto found = std::ranges::find(fingerprints, schema::fingerprint(name));
    if (found == fingerprints.end()) return std::nullopt;
    return static_cast<KeyId>(found - fingerprints.begin());
  }

  std::vector<schema::Fingerprint> fingerprints;  ///< indexed by KeyId
  std::vector<KeyRange> ranges;
};

/// The names of selected keys.
class KeyNames {
 public:
  void add(KeyId key, ByteView name) {
    if (places_.try_emplace(key, bytes_.size(), name.size()).second) bytes_ += name;
  }
  /// Returns an empty name if it was not added. The next add() invalidates the result.
  ByteView operator[](KeyId key) const {
    const auto found = places_.find(key);
    if (found == places_.end()) return {};
    return ByteView(bytes_).substr(found->second.first, found->second.second);
  }

 private:
  std::string bytes_;
  absl::flat_hash_map<KeyId, std::pair<std::size_t, std::size_t>> places_;  ///< offset and size
};

/// Finds keys by name, and adds new ones to `keys`, which must be empty at first.
class KeyIndex {
 public:
  explicit KeyIndex(Keys& keys)
      : keys_(keys), ids_(0, ByFingerprint{&keys}, ByFingerprint{&keys}) {}

  /// Returns nullopt for a new key, unless it `adds` that key.
  std::optional<KeyId> find(ByteView name, bool adds) {
    const schema::Fingerprint key = schema::fingerprint(name);
    if (next_ < keys_.fingerprints.size() && keys_.fingerprints[next_] == key) return next_++;
    const auto add = [&](const auto& construct) {
      keys_.fingerprints.push_back(key);
      construct(static_cast<KeyId>(keys_.fingerprints.size() - 1));
    };
    const auto found = adds ? ids_.lazy_emplace(key, add) : ids_.find(key);
    if (found == ids_.end()) return std::nullopt;
    next_ = *found;
    return next_++;
  }
  /// Returns the position of the new range in Keys::ranges.
  KeyId add_range(ByteView first, ByteView end) {
    keys_.ranges.push_back({std::string(first), std::string(end)});
    return static_cast<KeyId>(keys_.ranges.size() - 1);
  }

 private:
  /// Hashes and compares both KeyIds and fingerprints.
  struct ByFingerprint {
    using is_transparent = void;
    const schema::Fingerprint& of(KeyId key) const { return keys->fingerprints[key]; }
    static const schema::Fingerprint& of(const schema::Fingerprint& key) { return key; }
    std::size_t operator()(const auto& key) const { return of(key).low; }
    bool operator()(const auto& a, const auto& b) const { return of(a) == of(b); }

    const Keys* keys;
  };

  Keys& keys_;
  absl::flat_hash_set<KeyId, ByFingerprint, ByFingerprint> ids_;
  /// The database often lists keys in the order of the WAL, so this key is tried before `ids_`.
  KeyId next_ = 0;
};

/// The positions in an array, grouped by the keys of its elements.
class KeyGroups {
 public:
  using Positions = std::span<const std::uint32_t>;

  KeyGroups() = default;
  /// Groups the positions below `size` in ascending order. `key_at` returns nullopt to omit one.
  KeyGroups(const Keys& keys, std::size_t size, const auto& key_at)
      : begins_(keys.fingerprints.size() + 1) {
    for (std::size_t n = 0; n < size; ++n)
      if (const std::optional<KeyId> key = key_at(n)) ++begins_[*key];
    std::partial_sum(begins_.begin(), begins_.end(), begins_.begin());
    positions_.resize(begins_.back());
    for (auto n = static_cast<std::uint32_t>(size); n-- > 0;)
      if (const std::optional<KeyId> key = key_at(n)) positions_[--begins_[*key]] = n;
  }

  Positions operator[](KeyId key) const {
    return {positions_.data() + begins_[key], positions_.data() + begins_[key + 1]};
  }
  /// Returns the positions of one key after another.
  Positions all() const { return positions_; }
  /// Orders the positions of each key by the result of `projection`.
  void sort(const auto& projection) {
    for (std::size_t key = 0; key + 1 < begins_.size(); ++key) {
      std::ranges::sort(positions_.data() + begins_[key], positions_.data() + begins_[key + 1], {},
                        projection);
    }
  }

 private:
  std::vector<std::uint32_t> begins_;
  std::vector<std::uint32_t> positions_;
};

}  // namespace truss::waltool::history
