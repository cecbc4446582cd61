#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/bolt/bolt.h"

namespace truss::bolt {

class PageSet;

/// What the caller has seen of a file's pages, for example on their way to the disk, so that
/// opening need not read them again. Thread: any number at once.
class KnownLeaves {
 public:
  virtual ~KnownLeaves() = default;
  /// Returns the number of pages that page `id` takes, including its overflow pages, if it is an
  /// intact leaf without buckets. Returns 0 if that is not known.
  virtual std::uint64_t pages(std::uint64_t id) const = 0;
};

/// Shortens the search for free pages when a file is opened for writing.
struct OpenHints {
  /// The pages of the tree, from a walk of this file or of an identical one. They replace the
  /// search. Caution: a page that this set lacks is overwritten.
  const PageSet* reachable = nullptr;
  std::uint64_t reachable_txid = 0;           ///< the state that `reachable` describes; 0 means any
  const KnownLeaves* known_leaves = nullptr;  ///< the search does not read these pages
};

/// Same as DB::open(). The hints are used only until it returns.
[[nodiscard]] Result<std::unique_ptr<DB>> open_with_hints(FileSystem& fs, const std::string& path,
                                                          const Options& options,
                                                          const OpenHints& hints,
                                                          FatalHandler fatal = {});

}  // namespace truss::bolt
