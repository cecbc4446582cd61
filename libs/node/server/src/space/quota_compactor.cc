#include "space/quota_compactor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "truss/apply/log_request.h"

/// With --auto-disarm, frees space during a quota alarm. Each review() takes the step that
/// next_quota_step() chooses: measure the history, defragment if needed, wait until no member has a
/// slow watcher (they are "current"), and compact. `attempt_` holds the progress through these
/// steps, and `pending_` is set while one of them runs.
namespace truss::server {
namespace {

/// The request is empty. The response is the number of slow watchers, in decimal.
constexpr const char* kSlowWatchersExtension = "slow-watchers";
/// The key that Kubernetes' API server writes before each compaction.
constexpr const char* kKubernetesCompactionKey = "compact_rev_key";
/// While deletions continue, the history is measured again at this interval.
constexpr Duration kHistoryLifetime = std::chrono::seconds(5);

}  // namespace

QuotaCompactor::QuotaCompactor(Dependencies dependencies)
    : p_(dependencies), member_(dependencies.member) {
  p_.peer_rpc.handle(kSlowWatchersExtension,
                     [&store = p_.store](const std::string&, PeerRpcService::Reply reply) {
                       reply(std::to_string(store.watch_stats().slow_watchers));
                     });
}

void QuotaCompactor::review() {
  if (!member_.config.auto_disarm || pending_) return;
  drop_outdated_history();
  const QuotaState state = observe();
  state.any_alarm ? reclaim_space() : expedited_revision_.reset();
  switch (next_quota_step(state)) {
    case QuotaStep::kNothing:
      attempt_ = {};
      return;
    case QuotaStep::kReportOtherStore:
      if (std::exchange(attempt_.reported, true)) return;
      return member_.logger().warn(
          "--auto-disarm does not compact the history because the key compact_rev_key does not "
          "exist; compact the history or delete keys (see docs/guides/disk-space.md)");
    case QuotaStep::kWaitForStore:
      return;
    case QuotaStep::kMeasure:
      return measure();
    case QuotaStep::kDefragment:
      attempt_.defragmented = pending_ = true;
      return p_.backend.defragment(
          [this](const Result<>&) { p_.executor.post([this] { pending_ = false; }); });
    case QuotaStep::kReportLiveData:
      return report_live_data(state);
    case QuotaStep::kWaitForWatchers:
      if (!attempt_.waiting_since) attempt_.waiting_since = member_.clock().now();
      return query_peers();
    case QuotaStep::kCompact:
      return compact(state);
  }
}

/// Shrinks the file, and finishes pending compactions. Members without an alarm of their own do
/// this too, because each of them would otherwise raise the next alarm.
void QuotaCompactor::reclaim_space() {
  p_.reclaimer.shrink_database();
  const std::int64_t revision = p_.store.compact_revision();
  if (std::exchange(expedited_revision_, revision) == revision) return;
  p_.store.finish_compactions(
      [this] { p_.executor.post([this] { p_.reclaimer.expedite_shrinking(); }); });
}

void QuotaCompactor::drop_outdated_history() {
  if (!attempt_.history) return;
  const bool has_grown = attempt_.history->current_revision != p_.store.current_revision() &&
                         member_.clock().now() >= attempt_.measured_at + kHistoryLifetime;
  if (has_grown || attempt_.history->compact_revision != p_.store.compact_revision()) {
    attempt_.history.reset();
  }
}

QuotaState QuotaCompactor::observe() const {
  QuotaState state;
  state.any_alarm = p_.alarm.has_quota_alarm();
  if (!state.any_alarm || p_.quota.limit_bytes() < 0) return state;
  state.is_kubernetes = p_.store.live_keys(kKubernetesCompactionKey, {}) > 0;
  state.is_leader = member_.status.is_leader;
  state.own_alarm = p_.alarm.awaits_smaller_database();
  state.is_busy = p_.store.compacting() || p_.backend.metrics().defragmenting;
  state.may_defragment = member_.config.auto_defrag_bytes > 0 && !attempt_.defragmented;
  state.watchers_are_current = watchers_are_current();
  const mvcc::Backend::ExpectedSize size = p_.backend.expected_size();
  state.quota_bytes = static_cast<std::uint64_t>(p_.quota.limit_bytes());
  state.file_bytes = size.size_bytes;
  state.in_use_bytes = size.in_use_bytes;
  if (attempt_.history) {
    state.plan = plan_quota_compaction(state.quota_bytes, state.in_use_bytes, *attempt_.history);
  }
  if (attempt_.waiting_since) state.waited = member_.clock().now() - *attempt_.waiting_since;
  return state;
}

bool QuotaCompactor::watchers_are_current() const {
  const auto is_current = [this](const Member& peer) {
    return attempt_.current_peers.contains(peer.id);
  };
  return p_.store.watch_stats().slow_watchers == 0 &&
         std::ranges::all_of(member_.other_members(), is_current);
}

void QuotaCompactor::measure() {
  pending_ = true;
  p_.proposer.linearizable_read_notify([this](const Result<>& read) {
    p_.executor.post([this, is_current = read.has_value()] {
      pending_ = is_current;
      if (!is_current) return;
      scan_.emplace(p_.store);
      continue_scan();
    });
  });
}

void QuotaCompactor::continue_scan() {
  if (member_.stopping) return;
  if (!scan_->advance()) return p_.executor.post([this] { continue_scan(); });
  attempt_.history = scan_->sizes();
  attempt_.measured_at = member_.clock().now();
  scan_.reset();
  pending_ = false;
  review();
}

/// The wait starts again when deletions make a compaction useful, so that watchers receive them.
void QuotaCompactor::report_live_data(const QuotaState& state) {
  attempt_.waiting_since.reset();
  attempt_.current_peers.clear();
  if (std::exchange(attempt_.reported, true)) return;
  member_.logger().error(
      "a compaction cannot end the NOSPACE alarm because the live keys take at least three "
      "quarters of the quota; delete keys, or raise --quota-backend-bytes",
      {{"live-size-bytes", state.plan->live_bytes}, {"quota-size-bytes", state.quota_bytes}});
}

void QuotaCompactor::query_peers() {
  for (const Member& peer : member_.other_members()) {
    if (!asked_peers_.insert(peer.id).second) continue;
    p_.peer_rpc.ask(peer, {member_.cluster, kSlowWatchersExtension, {}}, member_.poll_timeout(),
                    [this, id = peer.id](Result<std::string> response) {
                      p_.executor.post([this, id, is_current = response && *response == "0"] {
                        asked_peers_.erase(id);
                        attempt_.current_peers.erase(id);
                        if (is_current) attempt_.current_peers.insert(id);
                      });
                    });
  }
}

void QuotaCompactor::compact(const QuotaState& state) {
  pending_ = true;
  const std::int64_t revision = state.plan->revision;
  const auto finish = [this, state, revision](const Result<ApplyResponse>& applied) {
    if (applied) {
      member_.logger().warn("compacted the history to end the NOSPACE alarm",
                            {{"revision", revision},
                             {"current-revision", applied->revision},
                             {"db-size-in-use-bytes", state.in_use_bytes},
                             {"quota-size-bytes", state.quota_bytes},
                             {"watchers-were-current", state.watchers_are_current}});
    } else {
      member_.logger().warn("failed to compact the history during the NOSPACE alarm",
                            {{"revision", revision}, {"error", applied.error().message}});
    }
    p_.executor.post([this] {
      pending_ = false;
      attempt_ = {};  // A further attempt measures, defragments and waits again.
    });
  };
  p_.proposer.propose(Op::kCompaction, encode_body(CompactionRequest{revision}), finish);
}

}  // namespace truss::server
