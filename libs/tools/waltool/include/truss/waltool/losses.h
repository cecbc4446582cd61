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
Result<> check_no_v2_keys(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                          raft::Index base);

/// Returns one line that counts the entries and writes that are lost if the WAL ends at the entry
/// `kept`. `judgement` describes the files before that repair. *Errors:* I/O.
Result<std::string> describe_discarded(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                       const Judgement& judgement, raft::Index kept);

}  // namespace truss::waltool
