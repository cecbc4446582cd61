#pragma once

#include <cstdint>
#include <string>

#include "truss/bolttool/census.h"
#include "truss/common/coding.h"

namespace truss::bolttool {

/// What a page says of itself, believed or not.
struct PageHeader {
  std::uint64_t id = 0;
  std::uint16_t flags = 0;
  std::uint16_t count = 0;
  std::uint32_t overflow = 0;

  explicit PageHeader(const char* page)
      : id(load_le<std::uint64_t>(page)),
        flags(load_le<std::uint16_t>(page + 8)),
        count(load_le<std::uint16_t>(page + 10)),
        overflow(load_le<std::uint32_t>(page + 12)) {}
};

/// `free`, `meta`, `freelist`, `leaf`, `branch`, `overflow`, `lost`.
inline std::string use_name(PageUse use) {
  constexpr const char* kNames[] = {"free",   "meta",     "freelist", "leaf",
                                    "branch", "overflow", "lost"};
  return kNames[static_cast<std::size_t>(use)];
}

inline bool in_tree(PageUse use) { return use == PageUse::kLeaf || use == PageUse::kBranch; }

}  // namespace truss::bolttool
