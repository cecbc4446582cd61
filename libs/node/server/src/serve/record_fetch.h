#pragma once

#include <vector>

#include "members/this_member.h"
#include "truss/mvcc/store.h"
#include "truss/server/maintenance.h"

namespace truss::server {

/// Repairs local records that a peer reports as wrong. Anyone who can reach the peer port can send
/// such a report, so it is not trusted. This member asks the other members at their stored URLs,
/// and accepts only values that more than half of the cluster stores identically.
///
/// Lives on: maintenance executor.
class RecordFetch {
 public:
  RecordFetch(ThisMember& member, Executor& executor, mvcc::Store& store)
      : member_(member), executor_(executor), store_(store) {}

  /// Calls `done` with the keys of the records in `suspect` that were replaced. The values in
  /// `suspect` are ignored. Errors: kUnavailable while another fetch is in progress, and store
  /// errors.
  void begin(StoredRecords suspect, AnswerCallback<StoredRecords> done);

 private:
  void take(const std::vector<Result<StoredRecords>>& answers);
  void finish(const StoredRecords& agreed, Result<StoredRecords> taken);

  ThisMember& member_;
  Executor& executor_;
  mvcc::Store& store_;
  AnswerCallback<StoredRecords> done_;  ///< null unless a fetch is in progress
};

}  // namespace truss::server
