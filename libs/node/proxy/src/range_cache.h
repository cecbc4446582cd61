#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <list>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"

namespace truss::proxy {

/// Answers to ranges that need no consensus. One is given again for as long as a member might have
/// given it: not after the proxy has shown anybody a later revision, and not for long.
///
/// Thread: one.
class RangeCache {
 public:
  /// \param most_bytes  of requests and answers together; those used last stay
  RangeCache(std::size_t most_answers, std::size_t most_bytes, Duration longest)
      : most_answers_(most_answers), most_bytes_(most_bytes), longest_(longest) {}

  /// `key`: the encoded request, and whoever asks. `dated`: the request names its revision, so that
  /// the answer is never outdated.
  std::optional<SharedBytes> find(const std::string& key, bool dated, MonoTime now);
  /// `revision`: of the answer's header.
  void add(std::string key, SharedBytes answer, std::int64_t revision, MonoTime now);
  /// Somebody has seen the store at this revision.
  void shown(std::int64_t revision) { shown_ = revision > shown_ ? revision : shown_; }
  std::int64_t shown() const { return shown_; }
  /// Rights or history have changed.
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

  const std::size_t most_answers_;
  const std::size_t most_bytes_;
  const Duration longest_;
  std::list<Entry> entries_;  ///< the one used last in front
  absl::flat_hash_map<std::string, Place> by_key_;
  std::size_t bytes_ = 0;
  std::int64_t shown_ = 0;
};

}  // namespace truss::proxy
