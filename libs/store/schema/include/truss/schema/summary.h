#pragma once

#include <algorithm>

#include "truss/schema/membership.h"
#include "truss/schema/meta.h"

namespace truss::schema {

/// What a member and the tools know about a database without reading its keys.
struct Summary {
  /// Returns null if the database does not list the member.
  const cluster::Member* find_member(std::uint64_t id) const {
    const auto& all = membership.members;
    const auto found = std::ranges::find(all, raft::NodeId(id), &cluster::Member::id);
    return found == all.end() ? nullptr : &*found;
  }
  bool has_removed(std::uint64_t id) const {
    return std::ranges::count(membership.removed, raft::NodeId(id)) > 0;
  }

  Meta meta{};
  Membership membership{};
  /// The last writer was etcd, another program, or a Truss release without checksums.
  bool foreign = false;
  /// The newest revision in the bucket `key`. read_summary() leaves it at 0, so that a corrupt page
  /// of that bucket does not hide the rest.
  std::int64_t revision = 0;
};

/// Errors: kCorruption, those of bolt. Thread: the transaction's.
Result<Summary> read_summary(bolt::Tx& tx);

}  // namespace truss::schema
