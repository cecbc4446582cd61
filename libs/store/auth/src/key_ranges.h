#pragma once

#include <string>
#include <vector>

#include "permission_tree.h"
#include "truss/common/bytes.h"
#include "truss/schema/auth.h"

namespace truss::auth {

/// The keys that some permissions open, as ranges that neither overlap nor touch: what lies within
/// several of them together is one. Built with add() and merge(), then constant.
///
/// In permissions and questions alike `range_end` means: empty = the one key; a single zero byte =
/// all keys >= key; else [key, range_end). A permission upside down opens nothing; a question
/// upside down or empty is for its first key (permission_tree.h has the rest of it). Nothing opens
/// the empty key. Source: server/auth/range_perm_cache.go and pkg/adt/interval_tree.go.
class KeyRanges {
 public:
  explicit KeyRanges(TieOrder ties) : tree_(ties) {}
  void add(const schema::Permission& permission);
  void merge();
  bool contains(ByteView key, ByteView range_end) const;

 private:
  struct Range {
    std::string first;
    std::string last;  ///< one past the last key; empty: no end
  };
  std::vector<Range> ranges_;
  PermissionTree tree_;  ///< all that were added, in that order
};

}  // namespace truss::auth
