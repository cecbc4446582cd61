#pragma once

#include <cstdint>
#include <optional>

#include "truss/common/clock.h"
#include "truss/mvcc/history_sizes.h"

/// Decides when and how far `--auto-disarm` compacts the store of a Kubernetes cluster. The API
/// server writes a key before it compacts, so it cannot compact during a NOSPACE alarm. These
/// functions are pure, and QuotaCompactor carries out their decisions.
namespace truss::server {

/// The time that even a cluster without slow watchers gives its clients to reconnect.
inline constexpr Duration kMinWatcherWait = std::chrono::seconds(3);
/// The longest wait for slow watchers, and for members that do not report on theirs.
inline constexpr Duration kMaxWatcherWait = std::chrono::seconds(20);
/// A follower waits this much longer, and so acts only if the leader does not. The leader may run
/// etcd, lack the flag, or have a larger quota.
inline constexpr Duration kFollowerDelay = std::chrono::seconds(5);

/// `--auto-disarm` clears an alarm when the database file is smaller than this.
inline std::uint64_t disarm_bytes(std::uint64_t quota_bytes) {
  return quota_bytes - quota_bytes / 4;
}

struct QuotaCompaction {
  std::int64_t revision = 0;     ///< 0 if no compaction can bring the file below disarm_bytes()
  std::uint64_t live_bytes = 0;  ///< the estimated size of the database without any history
};

/// Returns the oldest revision whose compaction leaves half of the quota free. If the live data is
/// too large for that, the compaction removes half of the history that would fit, or more. Beyond
/// half of the quota, it keeps only history that a copy of at most `max_copy_bytes` can hold.
QuotaCompaction plan_quota_compaction(std::uint64_t quota_bytes, std::uint64_t in_use_bytes,
                                      const mvcc::HistorySizes& history,
                                      std::uint64_t max_copy_bytes = UINT64_MAX);

/// What a member with `--auto-disarm` knows at one moment.
struct QuotaState {
  bool is_kubernetes = false;  ///< The key `compact_rev_key` exists.
  bool is_leader = false;
  bool any_alarm = false;       ///< Some member has raised NOSPACE because of its quota.
  bool own_alarm = false;       ///< This member will clear such an alarm when its file has shrunk.
  bool operator_alarm = false;  ///< NOSPACE is raised without a member ID, and no member clears it.
  bool is_busy = false;         ///< A compaction or a defragmentation is running.
  bool auto_defrag = false;
  bool defragmented = false;          ///< kDefragment was carried out since the last compaction.
  bool copied = false;                ///< The last defragmentation wrote a new file.
  bool watchers_are_current = false;  ///< All members have reported that no watcher is behind.
  bool peers_disarm = false;  ///< All peers that must clear an alarm have reported that they will.
  std::uint64_t quota_bytes = 0;
  std::uint64_t file_bytes = 0;
  std::uint64_t in_use_bytes = 0;
  std::uint64_t max_copy_bytes = 0;  ///< the most data that this member can now copy to a new file
  std::optional<QuotaCompaction> plan{};  ///< nullopt until the history has been measured
  Duration waited{};                      ///< since the first kWaitForWatchers

  bool can_copy() const { return in_use_bytes <= max_copy_bytes; }
};

/// The history stays in each of the steps that only report.
enum class QuotaStep : std::uint8_t {
  kNothing,              ///< This member need not compact, and forgets what it has measured.
  kReportNoDefrag,       ///< The file would not shrink, because `--auto-defrag` is off.
  kReportOtherStore,     ///< The store may not be Kubernetes', so the operator must free the space.
  kReportOperatorAlarm,  ///< Writes would still fail, and the operator may need the history.
  kWaitForStore,         ///< The sizes are still changing.
  kMeasure,              ///< The history must be measured.
  kDefragment,           ///< Half-empty pages may make the live data look larger than it is.
  kReportLiveData,       ///< Only deletions or a larger quota can help.
  kReportNoRoom,         ///< Only a copy could make the file small enough.
  kWaitForWatchers,      ///< The compaction could cancel watches, including that of the archiver.
  kReportPeerAlarm,      ///< The alarm of a peer, such as an etcd member, would remain.
  kCompact,
};

QuotaStep next_quota_step(const QuotaState& state);

/// Whether this member has established that it can clear its alarm once the history is compacted.
/// The result does not depend on the peers, so members that wait for each other cannot deadlock.
bool can_end_own_alarm(const QuotaState& state);

/// Whether this member should defragment its file once it is not busy. A member without an alarm of
/// its own does so too, because its file would otherwise outgrow the quota.
bool needs_shrinking(const QuotaState& state);

}  // namespace truss::server
