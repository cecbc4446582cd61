#pragma once

#include <span>

#include "truss/server/offline_apply.h"
#include "truss/server/vocabulary.h"
#include "truss/snap/v2_store.h"

namespace truss::server {

/// The state from which replay_offline() starts.
struct ReplayStart {
  CompatLevel level = kDefaultLevel;
  std::uint32_t max_learners = UINT32_MAX;
  snap::V2Membership membership;  ///< as it was before the first entry
};

/// Works like apply_offline(), but `entries` may begin before the database's consistent index. As
/// in ApplyLoop, such entries change only the membership. Returns the membership after the last
/// entry.
Result<snap::V2Membership> replay_offline(const OfflineDatabase& db, const ReplayStart& start,
                                          std::span<const raft::Entry> entries);

}  // namespace truss::server
