#pragma once

#include <vector>

#include "members/this_member.h"
#include "truss/mvcc/store.h"
#include "truss/server/maintenance.h"

namespace truss::server {

/// Mends records that somebody says are wrong here. Whoever reaches the peer port can say so, and
/// nothing of it is believed: this member asks the others itself, at the URLs that it knows them
/// by, and takes only what more than half of the cluster has stored alike.
///
/// Lives on: maintenance executor.
class RecordFetch {
 public:
  RecordFetch(ThisMember& member, Executor& executor, mvcc::Store& store)
      : member_(member), executor_(executor), store_(store) {}

  /// Answers with the keys of those of `doubted` that were replaced; their values are not looked
  /// at. Errors: kUnavailable while another fetch goes on; the store's.
  void begin(StoredRecords doubted, AnswerCallback<StoredRecords> done);

 private:
  void take(const std::vector<Result<StoredRecords>>& answers);
  void finish(const StoredRecords& agreed, Result<StoredRecords> taken);

  ThisMember& member_;
  Executor& executor_;
  mvcc::Store& store_;
  AnswerCallback<StoredRecords> done_;  ///< null: no fetch goes on
};

}  // namespace truss::server
