#pragma once

#include <functional>

#include "members/divergence.h"
#include "serve/slot_requests.h"

namespace truss::server {

/// On the leader, notifies a member of the records in which it differs from the majority, so that
/// it fetches them (RecordFetch). The correct values are included for older releases that do not
/// fetch.
///
/// Lives on: upkeep executor.
class RecordRepair {
 public:
  RecordRepair(ThisMember& member, Executor& executor, SlotRequests& slots)
      : member_(member), executor_(executor), slots_(slots) {}

  /// Starts a repair and runs `done` if records were replaced. Records that do not fit in one
  /// response, or that are found while another repair is in progress, are left for the next
  /// comparison.
  void begin(const Divergence& found, std::function<void()> done);

 private:
  /// Sends a records request to `member`, which may be this member.
  void ask(raft::NodeId member, StoredRecords request, AnswerCallback<StoredRecords> done);
  void give(raft::NodeId member, StoredRecords records, const std::function<void()>& done);
  void finish(raft::NodeId member, const Result<StoredRecords>& taken,
              const std::function<void()>& done);

  ThisMember& member_;
  Executor& executor_;
  SlotRequests& slots_;
  bool busy_ = false;
};

}  // namespace truss::server
