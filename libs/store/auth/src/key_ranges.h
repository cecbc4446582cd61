#pragma once

#include <optional>
#include <string>
#include <vector>

#include "permission_tree.h"
#include "truss/common/bytes.h"
#include "truss/schema/auth.h"

namespace truss::auth {

/// The keys that a set of permissions grants access to, stored as disjoint, non-adjacent ranges.
/// Build it with add() and merge(), and do not modify it afterwards.
///
/// In both permissions and queries, an empty `range_end` means a single key, a single zero byte
/// means all keys >= key, and any other value means [key, range_end). An inverted permission grants
/// nothing. An inverted or empty query is checked against its first key (see permission_tree.h for
/// details). No permission grants the empty key.
/// Source: server/auth/range_perm_cache.go and pkg/adt/interval_tree.go.
class KeyRanges {
 public:
  explicit KeyRanges(TieOrder ties) : tree_(ties) {}
  void add(const schema::Permission& permission);
  void merge();
  bool contains(ByteView key, ByteView range_end) const;
  /// Returns the end of the range that contains `key`, which is empty if the range is unbounded.
  std::optional<ByteView> end_of_range(ByteView key) const;
  std::size_t size() const { return ranges_.size(); }

 private:
  struct Range {
    std::string first;
    std::string last;  ///< exclusive upper bound; empty if unbounded
  };
  std::vector<Range> ranges_;
  PermissionTree tree_;  ///< all permissions, inserted in the order of the add() calls
};

}  // namespace truss::auth
