#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"

namespace truss::proxy {

/// An LRU cache of responses for serializable ranges. An entry is served only while a member could
/// have returned it: it expires after a maximum age, or when any client has seen a later revision.
///
/// Thread: not thread-safe.
class RangeCache {
 public:
  /// \param max_bytes  limit on the total size of cached requests and responses
  RangeCache(std::size_t max_entries, std::size_t max_bytes, Duration max_age)
      : max_entries_(max_entries), max_bytes_(max_bytes), max_age_(max_age) {}

  /// Returns the cached response, if it is still valid. `key` is the encoded request with the
  /// caller's credentials. `dated` means that the request specifies a revision, so that later
  /// writes do not invalidate the response.
  std::optional<SharedBytes> find(const std::string& key, bool dated, MonoTime now);
  /// Caches a response. `revision` is the revision in its header.
  void add(std::string key, SharedBytes answer, std::int64_t revision, MonoTime now);
  /// Records that a client has seen this revision.
  void shown(std::int64_t revision) { shown_ = revision > shown_ ? revision : shown_; }
  std::int64_t shown() const { return shown_; }
  /// Removes all entries. Called after a permission change or a compaction.
  void clear();

  std::size_t size() const { return by_key_.size(); }
  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    std::string key;
    SharedBytes answer;
    std::int64_t revision = 0;
    MonoTime at{};
  };
  using Place = std::list<Entry>::iterator;
  void drop(Place place);
  static std::size_t bytes_of(const Entry& entry) {
    return 2 * entry.key.size() + entry.answer.size() + sizeof(Entry);
  }

  const std::size_t max_entries_;
  const std::size_t max_bytes_;
  const Duration max_age_;
  std::list<Entry> entries_;  ///< most recently used first
  absl::flat_hash_map<std::string, Place> by_key_;
  std::size_t bytes_ = 0;
  std::int64_t shown_ = 0;
};

}  // namespace truss::proxy
