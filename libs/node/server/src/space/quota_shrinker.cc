#include "space/quota_shrinker.h"

#include <utility>

#include "truss/mvcc/snapshot_transfers.h"
#include "truss/server/disk_reserve.h"

namespace truss::server {
namespace {

constexpr Duration kBetweenShrinkAttempts = std::chrono::seconds(10);
/// The same as the peer transport's timeout for a stalled snapshot.
constexpr Duration kMaxTransferStall = std::chrono::seconds(30);
/// A copy leaves this much free, so that the member does not consider its disk full.
constexpr std::uint64_t kCopyMarginBytes = 8 << 20;

}  // namespace

void QuotaShrinker::review(const QuotaState& state) {
  abort_stalled_transfers(state);
  expedite_compaction(state);
  if (state.is_busy) return;
  if (!needs_shrinking(state)) return attempted_.reset();
  if (attempted_ == conditions(state)) {
    if (p_.member.clock().now() < next_attempt_) return;
    p_.member.logger().warn(
        "the database file is still too large for the quota; free enough disk space for a copy of "
        "the database, or wait until the running snapshot transfers have ended",
        {{"db-size-bytes", state.file_bytes}, {"db-size-in-use-bytes", state.in_use_bytes}});
  }
  shrink(state);
}

void QuotaShrinker::shrink(const QuotaState& state) {
  running_ = true;
  attempted_ = conditions(state);
  const bool by_copy = state.can_copy();
  const auto finish = [this, by_copy](const Result<>& outcome) {
    p_.executor.post([this, by_copy, succeeded = outcome.has_value()] {
      running_ = false;
      copied_ = by_copy && succeeded;
      next_attempt_ = p_.member.clock().now() + kBetweenShrinkAttempts;
      if (by_copy && !succeeded) next_copy_ = next_attempt_;
    });
  };
  p_.backend.shrink_below(disarm_bytes(state.quota_bytes), by_copy, finish);
}

/// A copy can exceed the pages in use, because it leaves a tenth of each page empty. The writes
/// during the copy have the disk reserve.
std::uint64_t QuotaShrinker::max_copy_bytes() const {
  const ThisMember& member = p_.member;
  if (member.status.disk_full || member.clock().now() < next_copy_) return 0;
  if (member.env.reserve == nullptr) return UINT64_MAX;
  const auto disk = member.env.reserve->usage(GrowingFile::kDatabase, member.dir.snap);
  if (!disk) return UINT64_MAX;
  if (disk->over_quota || disk->free_bytes < kCopyMarginBytes) return 0;
  return (disk->free_bytes - kCopyMarginBytes) / 9 * 8;
}

QuotaShrinker::Conditions QuotaShrinker::conditions(const QuotaState& state) const {
  return {p_.store.compact_revision(), state.any_alarm, state.can_copy(),
          p_.backend.stats().old_reader};
}

/// A transfer pins pages of the present file, or a whole file that a copy has replaced.
void QuotaShrinker::abort_stalled_transfers(const QuotaState& state) {
  const MonoTime now = p_.member.clock().now();
  mvcc::SnapshotTransfers& transfers = p_.backend.transfers();
  transfers.poll(now);
  const bool lacks_room = (needs_shrinking(state) && !state.can_copy()) ||
                          next_quota_step(state) == QuotaStep::kReportNoRoom;
  if (!lacks_room && !p_.member.status.disk_full) return;
  if (const std::uint64_t count = transfers.abort_stalled(now - kMaxTransferStall); count > 0) {
    p_.member.logger().warn("aborted stalled snapshot transfers to free their disk space",
                            {{"transfers", count}});
  }
}

void QuotaShrinker::expedite_compaction(const QuotaState& state) {
  const bool is_full = state.any_alarm || state.file_bytes >= state.quota_bytes;
  if (!is_full || !p_.store.compacting()) return;
  const std::int64_t revision = p_.store.compact_revision();
  if (std::exchange(expedited_revision_, revision) != revision) p_.store.finish_compactions([] {});
}

}  // namespace truss::server
