#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/error.h"

namespace truss::member {

/// A value in a YAML document. Aliases, merges and repeated keys are already resolved.
struct YamlNode {
  enum class Kind : std::uint8_t { kNull, kScalar, kList, kMap };
  struct Entry {
    std::size_t line = 0;  ///< of the key
    const YamlNode* value = nullptr;
    bool defines_anchor = false;
    bool is_merged = false;
  };
  /// How one entry of a map replaces another.
  struct Replacement {
    enum class Kind : std::uint8_t {
      kOverride,    ///< a written key replaces a merged one, or a map precedes another in one merge
      kRepetition,  ///< a key is written twice
      kLaterMerge,  ///< a merge replaces an earlier key, which other YAML parsers would keep
    };
    Kind kind = Kind::kOverride;
    std::size_t line = 0;  ///< of the key or the merge that wins
  };
  struct ReplacedEntry {
    std::string key;
    Entry entry;
    Replacement by;
  };

  Kind kind = Kind::kNull;
  std::size_t line = 0;  ///< counted from 1
  std::string text;      ///< of a scalar
  /// The scalar has no quotes and no string tag, so it can stand for a number or a boolean.
  bool plain = false;
  std::vector<const YamlNode*> items;
  std::map<std::string, Entry> entries;
  std::vector<ReplacedEntry> replaced;
};

/// A YAML document as etcd's parser (go-yaml v2) resolves it. The entries of a map take effect from
/// top to bottom, so a repeated key or a merge (`<<`) replaces the whole earlier value. In a list
/// of merged maps, the first map wins.
class YamlDocument {
 public:
  /// These limits apply to the document with its aliases expanded.
  static constexpr std::size_t kMaxBytes = 4 << 20;
  static constexpr std::size_t kMaxDepth = 32;

  /// Parses UTF-8, or UTF-16 with a byte-order mark.
  /// Errors: kInvalidArgument with the line and the cause. A second document is an error.
  static Result<YamlDocument> parse(std::string_view bytes);

  YamlDocument(YamlDocument&&) = default;
  YamlDocument& operator=(YamlDocument&&) = default;

  const YamlNode& root() const { return nodes_.front(); }

 private:
  YamlDocument() = default;

  std::deque<YamlNode> nodes_;
};

/// Returns a kInvalidArgument error that begins with `line N: `.
Unexpected refused_at(std::size_t line, const std::string& why);

}  // namespace truss::member
