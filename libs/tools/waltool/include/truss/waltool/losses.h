#pragma once

#include <string>

#include "truss/waltool/judge.h"

/// Finds the data that a change to a member's directory would give up. The functions only read.
namespace truss::waltool {

/// The data that the operator has agreed to give up.
struct AcceptedLosses {
  bool entries = false;  ///< the first lost WAL entry and all later ones
  bool v2_keys = false;  ///< the keys, users and roles of etcd's v2 API
};

/// Checks that a new WAL that starts after the entry `base` loses no v2 key. Such keys exist only
/// in the newest snapshot and in the entries after it.
/// *Errors:* kFailedPrecondition, which names the flag that accepts the loss; I/O.
Result<> check_no_v2_keys(FileSystem& fs, const Evidence& evidence, raft::Index base);

/// Replaces a refusal in `judgement` with a repair that gives up the lost entries, as a sole voter
/// does with --force-new-cluster or after a torn write, or accepts an EndLoss::kUnrecorded. Returns
/// one line that counts those entries, or an empty string if there is no such repair.
/// *Errors:* kFailedPrecondition if the member would refuse the forced start too; I/O.
Result<std::string> plan_discard(FileSystem& fs, const Evidence& evidence, bool drop_v2_keys,
                                 Judgement& judgement);

/// Checks that a WAL that ends at the entry `kept` lacks no entry that may have been acknowledged,
/// unless the operator has `accepted` that. Returns a line that describes an accepted loss, or an
/// empty string. *Errors:* kFailedPrecondition, which names the flag that accepts the loss.
Result<std::string> check_corrupt_end(const Evidence& evidence, raft::Index kept, bool accepted);

}  // namespace truss::waltool
