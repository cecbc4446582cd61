#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/schema/key_value.h"
#include "truss/snaptool/db_file.h"
#include "truss/snaptool/endpoint.h"

namespace truss::snaptool {

/// Keys in [first, end); an empty `end` is beyond the last key.
struct KeyRange {
  std::string first;
  std::string end;

  bool contains(ByteView key) const { return key >= first && (end.empty() || key < end); }
};
/// All keys that begin with `prefix`.
KeyRange prefix_range(const std::string& prefix);
/// One key.
KeyRange single_key(const std::string& key);

/// The union of several key ranges.
class KeySet {
 public:
  /// Contains all keys.
  KeySet() : KeySet(KeyRange()) {}
  KeySet(KeyRange range) : ranges_{std::move(range)} {}
  /// `ranges` may overlap, and must not be empty.
  static KeySet of(std::vector<KeyRange> ranges);

  bool contains(ByteView key) const;
  /// Returns ranges that do not overlap, in ascending order.
  const std::vector<KeyRange>& ranges() const { return ranges_; }
  /// Returns the smallest range that includes all others.
  KeyRange bounds() const { return {ranges_.front().first, ranges_.back().end}; }

 private:
  std::vector<KeyRange> ranges_;
};

/// The keys alive at one revision, ascending. *Thread:* one.
class KeySource {
 public:
  virtual ~KeySource() = default;
  /// The next key; nullopt after the last. Its views live until the next call.
  virtual Result<std::optional<schema::KeyValueView>> next() = 0;
  /// The revision that the keys are of.
  virtual std::int64_t revision() const = 0;
};

/// With kNoValues, a source neither fetches nor returns values.
enum class Fields : bool { kAll, kNoValues };

/// Returns the keys of a file as of `revision` (0: the newest). The file is walked once, and 32
/// bytes are kept for each selected key. `file` must outlive the source.
/// *Errors:* kOutOfRange for a compacted or future revision; kCorruption.
Result<std::unique_ptr<KeySource>> file_keys(DbFile& file, const KeySet& keys,
                                             std::int64_t revision, Fields fields = Fields::kAll);

/// A borrowed client, and the kind of read to send to its member.
struct MemberReader {
  client::Client& client;
  bool serializable = false;
};

/// Keys of a member as of `revision` (0: its present one), fetched page by page.
Result<std::unique_ptr<KeySource>> live_keys(MemberReader member, const KeySet& keys,
                                             std::int64_t revision, Fields fields = Fields::kAll);

/// Returns the member's cluster ID and current revision, from a read inside `keys`.
Result<client::Header> current_header(MemberReader member, const KeySet& keys);

/// Calls file_keys() or live_keys() for one file or member, which it borrows.
using KeyReader = std::function<Result<std::unique_ptr<KeySource>>(
    const KeySet& keys, std::int64_t revision, Fields fields)>;
KeyReader key_reader(DbFile& file);
KeyReader key_reader(MemberReader member);

/// Calls `visit` for each remaining key. *Errors:* those of `source` and `visit`.
Result<> for_each_key(KeySource& source,
                      const std::function<Result<>(const schema::KeyValueView&)>& visit);

/// Returns the keys of `source` for which `keep` returns true.
std::unique_ptr<KeySource> filtered_keys(std::unique_ptr<KeySource> source,
                                         std::function<bool(const schema::KeyValueView&)> keep);
/// Returns the keys of both sources. A key that both have comes from `first`.
std::unique_ptr<KeySource> merged_keys(std::unique_ptr<KeySource> first,
                                       std::unique_ptr<KeySource> second);

}  // namespace truss::snaptool
