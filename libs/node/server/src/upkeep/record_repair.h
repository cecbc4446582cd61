#pragma once

#include <functional>

#include "members/divergence.h"
#include "serve/slot_requests.h"

namespace truss::server {

/// On the leader: tells a member which records it has stored otherwise than most, so that it
/// fetches them (RecordFetch). The right ones go along, for members of releases that don't fetch.
///
/// Lives on: upkeep executor.
class RecordRepair {
 public:
  RecordRepair(ThisMember& member, Executor& executor, SlotRequests& slots)
      : member_(member), executor_(executor), slots_(slots) {}

  /// Runs `done` once records were taken. What one answer has no room for is left to the next look,
  /// and so is everything while another repair goes on.
  void begin(const Divergence& found, std::function<void()> done);

 private:
  /// Asks a member, which may be this one.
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
