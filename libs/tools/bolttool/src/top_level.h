#pragma once

#include <cstdint>
#include <unordered_map>

#include "untrusted_pages.h"

namespace truss::bolttool {

/// Measures the subtrees under pages that no meta page references. Results are cached, so each page
/// is read once.
class Subtrees {
 public:
  struct Size {
    std::uint64_t elements = 0;  ///< reachable elements, including those in nested buckets
    bool intact = false;         ///< every link leads to a valid page with the expected first key
  };
  explicit Subtrees(const UntrustedPages& pages) : pages_(pages) {}
  Size below(std::uint64_t id, int depth = 0);

 private:
  Size below_element(const bolt::PageRef& page, std::uint32_t i, int depth);

  const UntrustedPages& pages_;
  std::unordered_map<std::uint64_t, Size> known_;
};

/// The root page at which a salvage starts, and how it was found.
struct TopLevel {
  enum class Source : std::uint8_t {
    kNewest,       ///< referenced by the newest meta page
    kOlder,        ///< referenced by the older meta page
    kIntactTree,   ///< both meta pages are lost; this is the newest or largest intact tree
    kOldEtcdRoot,  ///< an old etcd root; only pages that identify their bucket are trusted
    kNone,
  };
  std::uint64_t root = 0;
  Source source = Source::kNone;
  bool etcd = false;

  bool guessed() const { return source > Source::kOlder; }
};

/// Finds the root page to salvage from.
/// \param guess  search the file for a root if neither meta page references a readable one
TopLevel find_top_level(const UntrustedPages& pages, Subtrees& subtrees, bool guess);

}  // namespace truss::bolttool
