#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/buckets.h"

namespace truss::bolttool {

/// Matches pairs against the prefixes that the user has typed, and counts what it has examined.
class PrefixFilter {
 public:
  /// Without prefixes, every pair matches. With `revision_text`, a prefix also matches printed
  /// revisions, such as `12_0`.
  explicit PrefixFilter(const std::vector<std::string>& prefixes, bool revision_text = false);

  /// Matches the bytes of the key, its printed form and, in the bucket `key`, the etcd key inside
  /// the record. `decoded` is the bucket's path if the file is an etcd database, and otherwise
  /// empty.
  bool matches(const std::vector<ByteView>& decoded, const bolt::KeyValue& kv);
  bool matches(ByteView key) const;

  std::uint64_t examined() const { return examined_; }
  /// Returns the number of records that might have matched, but could not be decoded.
  std::uint64_t undecodable() const { return undecodable_; }

 private:
  std::vector<std::string> prefixes_;
  bool revision_text_;
  std::uint64_t examined_ = 0;
  std::uint64_t undecodable_ = 0;
};

/// Searches etcd's bucket `key` for the first record of the revision `word`, even if that is a
/// deletion, or else for the newest record of the etcd key `word`. It may read the whole bucket.
/// Errors: kCorruption if an unreadable record could be the result.
Result<std::optional<bolt::KeyValue>> find_record(const Image& image, const bolt::Bucket& bucket,
                                                  const std::string& word);

}  // namespace truss::bolttool
