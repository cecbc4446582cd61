#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"

namespace truss::proxy {

/// An LRU cache of responses for serializable ranges. It holds only responses with the header that
/// the cluster sent last. Any other header, whether it shows a write, a failover or a restore,
/// empties the cache. Entries also expire after a maximum age.
///
/// Thread: not thread-safe.
class RangeCache {
 public:
  /// \param max_bytes  limit on the total size of cached requests and responses
  RangeCache(std::size_t max_entries, std::size_t max_bytes, Duration max_age)
      : max_entries_(max_entries), max_bytes_(max_bytes), max_age_(max_age) {}

  /// Counts how often the cache has been emptied.
  using Generation = std::uint64_t;
  Generation generation() const { return generation_; }

  /// Must be called with the encoded header of every response from the cluster.
  void observe(ByteView header);
  /// Returns the cached response, if it is still valid. `key` is the encoded request with the
  /// caller's credentials.
  std::optional<SharedBytes> find(const std::string& key, MonoTime now);
  /// Caches the response whose header was observed last, unless the cache was emptied for another
  /// reason while its request was in flight. `requested` is the generation in which the request was
  /// sent.
  void add(std::string key, SharedBytes answer, Generation requested, MonoTime now);
  /// Removes all entries, and rejects the responses that are in flight.
  void clear();

  std::size_t size() const { return by_key_.size(); }
  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    std::string key;
    SharedBytes answer;
    MonoTime at{};
  };
  using Place = std::list<Entry>::iterator;
  void drop(Place place);
  /// The key counts twice, because `by_key_` holds a copy.
  static std::size_t bytes_of(const Entry& entry) {
    return 2 * entry.key.size() + entry.answer.size() + sizeof(Entry);
  }

  const std::size_t max_entries_;
  const std::size_t max_bytes_;
  const Duration max_age_;
  std::list<Entry> entries_;  ///< most recently used first
  absl::flat_hash_map<std::string, Place> by_key_;
  std::size_t bytes_ = 0;
  std::string header_;
  Generation generation_ = 0;
};

}  // namespace truss::proxy
