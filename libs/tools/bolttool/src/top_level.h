#pragma once

#include <cstdint>
#include <unordered_map>

#include "doubted_pages.h"

namespace truss::bolttool {

/// What lies below pages that no meta page vouches for. Each page is read once.
class Subtrees {
 public:
  struct Size {
    std::uint64_t elements = 0;  ///< that can be reached, also in the buckets inside
    bool whole = false;          ///< each link leads to a sound page that begins with its key
  };
  explicit Subtrees(const DoubtedPages& pages) : pages_(pages) {}
  Size below(std::uint64_t id, int depth = 0);

 private:
  Size below_element(const bolt::PageRef& page, std::uint32_t i, int depth);

  const DoubtedPages& pages_;
  std::unordered_map<std::uint64_t, Size> known_;
};

/// The page from which a salvage walks.
struct TopLevel {
  enum class Source : std::uint8_t {
    kNewest,     ///< the newest meta page names it
    kOlder,      ///< the other one
    kWholeTree,  ///< both are lost: the largest tree without a fault
    kOldOfEtcd,  ///< one of some earlier state: only pages that prove their bucket count
    kNone,
  };
  std::uint64_t root = 0;
  Source source = Source::kNone;
  bool etcd = false;

  bool guessed() const { return source > Source::kOlder; }
};

/// \param guess  search the file if no meta page leads to one
TopLevel find_top_level(const DoubtedPages& pages, Subtrees& subtrees, bool guess);

}  // namespace truss::bolttool
