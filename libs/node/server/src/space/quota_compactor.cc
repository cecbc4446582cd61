#include "space/quota_compactor.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "truss/apply/log_request.h"
#include "truss/extensions/slow_watchers.h"

/// With --auto-disarm, frees space during a quota alarm. Each review() takes the step that
/// next_quota_step() chooses: measure the history, defragment if needed, wait until no member has a
/// slow watcher (they are "current"), and compact. `attempt_` holds the progress through these
/// steps, and `pending_` is set while one of them runs.
namespace truss::server {
namespace {

/// The key that Kubernetes' API server writes before each compaction.
constexpr const char* kKubernetesCompactionKey = "compact_rev_key";
/// While deletions continue, the history is measured again at this interval.
constexpr Duration kHistoryLifetime = std::chrono::seconds(5);

std::string_view reason_for_keeping_history(QuotaStep step) {
  switch (step) {
    case QuotaStep::kReportNoDefrag:
      return "--auto-disarm does not compact the history because --auto-defrag=false keeps the "
             "file from shrinking; compact and defragment (see docs/guides/disk-space.md)";
    case QuotaStep::kReportOtherStore:
      return "--auto-disarm does not compact the history because the key compact_rev_key does not "
             "exist; compact the history or delete keys (see docs/guides/disk-space.md)";
    case QuotaStep::kReportOperatorAlarm:
      return "--auto-disarm does not compact the history because an operator has raised a NOSPACE "
             "alarm; run etcdctl alarm disarm when writes may resume";
    case QuotaStep::kReportNoRoom:
      return "--auto-disarm does not compact the history because the live keys take almost three "
             "quarters of the quota, and a copy of the database has failed or does not fit on the "
             "disk; free some disk space, or delete keys";
    case QuotaStep::kReportPeerAlarm:
      return "--auto-disarm does not compact the history because another member does not clear its "
             "own NOSPACE alarm; check that member's log, or compact, defragment and disarm (see "
             "docs/guides/disk-space.md)";
    default:
      return "a compaction cannot end the NOSPACE alarm because the live keys take at least three "
             "quarters of the quota; delete keys, or raise --quota-backend-bytes";
  }
}

}  // namespace

QuotaCompactor::QuotaCompactor(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      shrinker_({member_, p_.executor, p_.backend, p_.store}) {
  if (member_.config.auto_disarm && auto_defrag()) p_.quota.expect_shrinking(p_.store);
  p_.peer_rpc.handle(
      kSlowWatchersExtension,
      [this](const std::string&, PeerRpcService::Reply reply) { reply(answer_peer()); });
}

std::string QuotaCompactor::answer_peer() const {
  return SlowWatchersResponse{p_.store.watch_stats().slow_watchers, can_end_alarm_}.encode();
}

void QuotaCompactor::review() {
  if (!member_.config.auto_disarm || p_.quota.limit_bytes() < 0) return;
  drop_outdated_findings();
  QuotaState state = observe();
  shrinker_.review(state);
  state.is_busy = state.is_busy || shrinker_.is_running();
  can_end_alarm_ = can_end_own_alarm(state);
  if (pending_) return;
  switch (const QuotaStep step = next_quota_step(state)) {
    case QuotaStep::kNothing:
      attempt_ = {};
      return;
    case QuotaStep::kWaitForStore:
      return query_peers();  // The compaction may follow directly, and needs recent reports.
    case QuotaStep::kMeasure:
      return measure();
    case QuotaStep::kDefragment:
      attempt_.defragmented = true;
      return shrinker_.shrink(state);
    case QuotaStep::kReportNoDefrag:
    case QuotaStep::kReportOtherStore:
    case QuotaStep::kReportOperatorAlarm:
    case QuotaStep::kReportLiveData:
    case QuotaStep::kReportNoRoom:
      // The wait starts again when deletions make a compaction useful, so that watchers get them.
      attempt_.waiting_since.reset();
      attempt_.peers.clear();
      return report(step, state);
    case QuotaStep::kWaitForWatchers:
      if (!attempt_.waiting_since) attempt_.waiting_since = member_.clock().now();
      return query_peers();
    case QuotaStep::kReportPeerAlarm:
      report(step, state);
      return query_peers();
    case QuotaStep::kCompact:
      return compact(state);
  }
}

/// After a compaction by any member, a further one needs its own measurement, copy and wait.
void QuotaCompactor::drop_outdated_findings() {
  const std::int64_t compact_revision = p_.store.compact_revision();
  if (std::exchange(compact_revision_, compact_revision) != compact_revision) attempt_ = {};
  if (!attempt_.history) return;
  const bool has_grown = attempt_.history->current_revision != p_.store.current_revision() &&
                         member_.clock().now() >= attempt_.measured_at + kHistoryLifetime;
  if (has_grown || attempt_.history->compact_revision != compact_revision) attempt_.history.reset();
}

QuotaState QuotaCompactor::observe() const {
  QuotaState state;
  state.any_alarm = p_.alarm.has_quota_alarm();
  state.auto_defrag = auto_defrag();
  // The sizes are read afterwards, so that they are final if nothing is running.
  state.is_busy =
      p_.store.compacting() || p_.backend.metrics().defragmenting || shrinker_.is_running();
  const mvcc::Backend::ExpectedSize size = p_.backend.expected_size();
  state.quota_bytes = static_cast<std::uint64_t>(p_.quota.limit_bytes());
  state.file_bytes = size.size_bytes;
  state.in_use_bytes = size.in_use_bytes;
  if (!state.any_alarm && state.file_bytes < state.quota_bytes) return state;
  state.is_kubernetes = p_.store.live_keys(kKubernetesCompactionKey, {}) > 0;
  state.is_leader = member_.status.is_leader;
  state.own_alarm = p_.alarm.awaits_smaller_database();
  state.operator_alarm = p_.alarm.is_on(raft::kNoNode);
  state.max_copy_bytes = shrinker_.max_copy_bytes();
  state.defragmented = attempt_.defragmented;
  state.copied = shrinker_.has_copied();
  state.watchers_are_current = watchers_are_current();
  state.peers_disarm = peers_disarm();
  if (attempt_.history) {
    state.plan = plan_quota_compaction(state.quota_bytes, state.in_use_bytes, *attempt_.history,
                                       state.max_copy_bytes);
  }
  if (attempt_.waiting_since) state.waited = member_.clock().now() - *attempt_.waiting_since;
  return state;
}

QuotaCompactor::PeerReport QuotaCompactor::report_of(raft::NodeId peer) const {
  const auto found = attempt_.peers.find(peer);
  return found == attempt_.peers.end() ? PeerReport{} : found->second;
}

bool QuotaCompactor::watchers_are_current() const {
  const auto is_current = [this](const Member& peer) {
    return report_of(peer.id).watchers_are_current;
  };
  return p_.store.watch_stats().slow_watchers == 0 &&
         std::ranges::all_of(member_.other_members(), is_current);
}

/// An etcd member does not respond to the query, and never clears its alarm.
bool QuotaCompactor::peers_disarm() const {
  return std::ranges::all_of(p_.alarm.peers_with_quota_alarm(),
                             [this](raft::NodeId peer) { return report_of(peer).can_end_alarm; });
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

void QuotaCompactor::report(QuotaStep step, const QuotaState& state) {
  if (std::exchange(attempt_.reported, step) == step) return;
  const std::string_view reason = reason_for_keeping_history(step);
  if (!state.plan) return member_.logger().warn(reason);
  member_.logger().error(reason, {{"live-size-bytes", state.plan->live_bytes},
                                  {"quota-size-bytes", state.quota_bytes}});
}

void QuotaCompactor::query_peers() {
  const auto decode = [](const Result<std::string>& body) {
    const auto response = body ? SlowWatchersResponse::decode(*body) : std::nullopt;
    return response ? PeerReport{response->slow_watchers == 0, response->ends_alarm} : PeerReport{};
  };
  for (const Member& peer : member_.other_members()) {
    if (!asked_peers_.insert(peer.id).second) continue;
    p_.peer_rpc.ask(peer, {member_.cluster, kSlowWatchersExtension, kSlowWatchersRequest},
                    member_.poll_timeout(),
                    [this, decode, id = peer.id](const Result<std::string>& response) {
                      p_.executor.post([this, id, decoded = decode(response)] {
                        asked_peers_.erase(id);
                        attempt_.peers[id] = decoded;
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
