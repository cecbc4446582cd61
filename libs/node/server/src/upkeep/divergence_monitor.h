#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "divergence/divergence.h"
#include "serve/slot_requests.h"
#include "truss/recovery/peer_poll.h"
#include "upkeep/divergence_response.h"

namespace truss::server {

/// On the leader, compares the members' data. DivergenceResponse acts on the result, and this class
/// logs the keys that differ. It overwrites nothing, because a majority can be wrong. It compares
/// per-slot hashes at one revision, then requests the keys of the slots that differ. Compactions
/// compute these hashes as a side effect, so a full scan is needed only under a new leader, after a
/// member starts or first responds, after a long time without compaction, and to find out whether a
/// difference has ended. etcd members do not take part.
///
/// Lives on: upkeep executor.
class DivergenceMonitor {
 public:
  DivergenceMonitor(ThisMember& member, Executor& executor, SlotRequests& slots, mvcc::Store& store,
                    Isolation& isolation, DivergenceResponse response)
      : member_(member),
        executor_(executor),
        slots_(slots),
        store_(store),
        isolation_(isolation),
        response_(response) {}

  /// Starts a comparison if this member is the leader and none is in progress. On every member that
  /// has peers, it also makes compactions compute slot hashes.
  void check();
  /// Makes the next comparison use `revision`, at which members are known to differ.
  void compare_at(std::int64_t revision);
  /// See Counters. Thread: any.
  std::vector<DivergingKeys> diverging_keys() const;

 private:
  /// One round of comparison among the members that responded. This member is first in `slots`.
  /// The steps of a round share it, so the round ends when a step starts no further one.
  struct Round {
    std::uint64_t term = 0;
    std::vector<Member> others{};
    std::vector<MemberData> members{};  ///< the whole cluster when the round began
    std::int64_t revision = 0;
    std::vector<MemberSlots> slots{};
    std::vector<std::uint32_t> differing{};
    std::size_t searched = 0;  ///< how many differing slots are searched for keys
    bool is_current = false;   ///< `revision` was the newest one when it was requested
    bool is_pending = false;   ///< some member may supply its hashes in a later round

    MemberData& data_of(raft::NodeId member);
  };
  using SharedRound = std::shared_ptr<Round>;

  void choose_revision();
  void request_reports(const SharedRound& round, const DataReport& own);
  void take_reports(const SharedRound& round,
                    const std::vector<MemberAnswer<std::string>>& answers);
  void request_slots(const SharedRound& round);
  bool is_first_response(raft::NodeId member, std::uint64_t started);
  void take_slots(const SharedRound& round, std::vector<MemberAnswer<SlotHashes>> answers);
  void compare(const SharedRound& round, Result<SlotHashes> own);
  void judge(const Round& round);
  bool is_valid(const Round& round) const;
  void request_keys(const SharedRound& round, const SlotKeysRequest& request, SlotKeys own);
  void compare_keys(Round& round, std::vector<MemberKeys> keys);
  void report(const Round& round, const Divergence& found, std::uint64_t keys);
  void finish(const Round& round, std::vector<DivergingKeys> found);
  void forget();

  ThisMember& member_;
  Executor& executor_;
  SlotRequests& slots_;
  mvcc::Store& store_;
  Isolation& isolation_;
  DivergenceResponse response_;

  std::int64_t revision_ = 0;  ///< the revision to compare at; 0 if not chosen yet
  MonoTime chosen_at_{};
  std::optional<Duration> scan_time_;  ///< how long the members took to hash `revision_`
  bool is_majority_revision_ = false;  ///< `revision_` comes from revision_of_majority()
  bool has_difference_ = false;        ///< see DivergenceResponse::act()
  std::int64_t compacted_ = 0;         ///< the latest compaction that was compared or skipped
  std::map<raft::NodeId, std::uint64_t> starts_;  ///< each peer's last SlotHashes::started
  std::weak_ptr<Round> round_;                    ///< in progress
  std::map<raft::NodeId, std::string> reported_;  ///< the last report logged for each member

  mutable std::mutex mutex_;
  std::vector<DivergingKeys> diverging_;
};

}  // namespace truss::server
