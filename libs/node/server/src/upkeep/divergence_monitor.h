#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "members/divergence.h"
#include "serve/slot_requests.h"
#include "upkeep/record_repair.h"

namespace truss::server {

/// On the leader: names the keys that a member stores differently from the majority, and has wrong
/// values repaired. It compares hashes by slot at one revision, then asks for the keys of the slots
/// that differ. Compactions yield these hashes for free; a full read is needed only under a new
/// leader, after a member's restart, or if nobody compacts for long. Members of etcd take no part,
/// and no alarm is raised.
///
/// Lives on: upkeep executor.
class DivergenceMonitor {
 public:
  DivergenceMonitor(ThisMember& member, Executor& executor, SlotRequests& slots, mvcc::Store& store)
      : member_(member),
        executor_(executor),
        slots_(slots),
        store_(store),
        repair_(member, executor, slots) {}

  /// Looks, if this member leads and isn't looking already. Any member with others beside it has
  /// its compactions find the hashes.
  void check();
  /// Members differ at `revision`: looks there next.
  void suspect(std::int64_t revision) { compare_at(revision); }
  /// See Counters. Thread: any.
  std::vector<DivergingKeys> diverging_keys() const;

 private:
  /// Of those members that answered, this one first.
  struct Look {
    std::int64_t revision = 0;
    std::vector<Member> others;
    std::vector<MemberSlots> slots;
    std::vector<std::uint32_t> differing;
    std::size_t searched = 0;  ///< how many of these are asked for their keys
  };

  void compare_at(std::int64_t revision);
  void choose_revision();
  bool was_restarted(raft::NodeId member, std::uint64_t started);
  void take_slots(const std::vector<Member>& others, std::vector<Result<SlotHashes>> answers);
  void compare(Look look);
  void ask_keys(Look look);
  void ask_others_for_keys(Look look, MemberKeys own);
  void judge(const Look& look, const std::vector<MemberKeys>& keys);
  void report(const Look& look, const Divergence& found, std::uint64_t keys);
  void finish(const Look& look, std::vector<DivergingKeys> found);
  void forget();

  ThisMember& member_;
  Executor& executor_;
  SlotRequests& slots_;
  mvcc::Store& store_;
  RecordRepair repair_;

  std::int64_t revision_ = 0;  ///< to compare at; 0: not chosen
  MonoTime chosen_at_{};
  std::int64_t compacted_ = 0;  ///< the last compaction that was looked at, or came before
  std::map<raft::NodeId, std::uint64_t> starts_;  ///< SlotHashes::started of the others
  bool busy_ = false;
  std::map<raft::NodeId, std::string> reported_;  ///< what the log said last of each

  mutable std::mutex mutex_;
  std::vector<DivergingKeys> diverging_;
};

}  // namespace truss::server
