#include "source_check.h"

#include <algorithm>
#include <map>

#include "truss/common/crc32c.h"
#include "truss/recovery/lost_commit.h"
#include "truss/wal/maintenance.h"

namespace truss::recovery {

SourceCheck::SourceCheck(const DatabaseFault& fault, const WalCoverage& coverage,
                         const Settings& config, const Services& env, PeerRpcService& peer_rpc)
    : fault_(fault),
      coverage_(coverage),
      config_(config),
      env_(env),
      peer_rpc_(peer_rpc),
      log_(coverage.committed_log()) {}

bool SourceCheck::rejects(const RecordSource& source) {
  const bool forked = contradicts(source.state) || match_records(source).difference;
  found_fork_ |= forked;
  return forked;
}

Result<bool> SourceCheck::accepts_download(const RecordSource& source) {
  const bool by_terms = contradicts(source.state);
  const auto difference = by_terms ? std::nullopt : match_records(source).difference;
  if (!by_terms && !difference) return true;
  found_fork_ = true;
  const bool is_chosen = config_.force_new_cluster || log_.last.term <= kBootstrapTerm;
  if (is_chosen || (difference && equal_at_leader_ >= *difference)) return false;
  const ClusterId cluster(fault_.wal.identity->cluster_id);
  const auto has_quorum = [&](const std::string& url) { return env_.has_quorum(url, cluster); };
  if (!env_.has_quorum || std::ranges::none_of(source.peer.client_urls, has_quorum)) return false;
  return stop({.conflict = log_.last.index});
}

bool SourceCheck::contradicts(const DatabaseState& state) const {
  const raft::SnapshotMark applied{raft::Index(state.index), raft::Term(state.term)};
  return coverage_.contradicts(state) ||
         (log_.last.term > kBootstrapTerm && find_conflict(log_, applied));
}

Result<> SourceCheck::filter(PeerOffers& offers) {
  using enum commit_check::Cause;
  const bool chosen = exists(env_.files, config_.dir().authoritative());
  const auto origin = commit_check::origin_of(config_, fault_.wal.identity->node_id, chosen);
  std::vector<Finding> proofs;
  // The operator of a forced member has already chosen its data.
  bool is_former_cluster = config_.force_new_cluster;
  std::vector<RecordSource> without_quorum;
  std::map<raft::NodeId, BucketPosition> newest_equal;
  for (RecordSource& source : std::exchange(offers.sources, {})) {
    const Result<Finding> finding = examine(source);
    if (!finding) {
      ++offers.unreachable;
      continue;
    }
    const bool has_quorum = commit_check::shows_quorum(finding->response);
    if (!finding->conflict && !contradicts(source.state)) {
      newest_equal[source.peer.id] = finding->records.newest_equal;
      if (finding->response.leader == source.peer.id)
        equal_at_leader_ = finding->records.newest_equal;
      (has_quorum ? offers.sources : without_quorum).push_back(std::move(source));
      continue;
    }
    found_fork_ = true;
    // A peer whose leader has committed nothing may itself be the outdated member.
    if (!finding->conflict || !has_quorum) continue;
    const auto cause = commit_check::cause_of_conflict(origin, finding->response.origin, true);
    if (cause == kNotRestored && !config_.force_new_cluster) {
      return fail(Code::kFailedPrecondition, not_restored_advice(source.name, config_));
    }
    is_former_cluster |= cause == kFormerCluster;
    proofs.push_back(*finding);
  }
  // A follower whose records differ from its leader's has diverged itself. Agreement at an earlier
  // revision does not show that, because a fork leaves the records before it equal.
  std::erase_if(proofs, [&](const Finding& proof) {
    const auto& difference = proof.records.difference;
    return difference && newest_equal[proof.response.leader] >= *difference;
  });
  if (!proofs.empty()) {
    if (!is_former_cluster) return stop(proofs.front());
    // The other peers may be on the same side of the fork, even if they could not show it. That
    // includes those that offer only a download.
    offers.sources.clear();
    offers.unsupported = 0;
  }
  if (!found_fork_) std::ranges::move(without_quorum, std::back_inserter(offers.sources));
  std::ranges::stable_sort(offers.sources, std::greater<>(),
                           [](const RecordSource& source) { return source.state.index; });
  return {};
}

/// Both sides have committed the entries that are compared, so the terms of the members do not
/// matter. Errors: the peer has not responded.
Result<SourceCheck::Finding> SourceCheck::examine(const RecordSource& source) {
  Finding finding;
  if (log_.last.term > kBootstrapTerm) {
    const raft::Index shared = std::min(log_.last.index, raft::Index(source.state.index));
    TRUSS_ASSIGN(finding.response, ask(source.peer, shared));
    const commit_check::Response& response = finding.response;
    for (const raft::SnapshotMark entry : {response.commit, {shared, response.term}}) {
      if (const auto found = find_conflict(log_, entry)) finding.conflict = found->index;
    }
    // Two leaders of one term have written entries that differ only in their data.
    const auto write = response.checksum ? last_write_through(shared) : std::nullopt;
    if (write && !finding.conflict) {
      TRUSS_ASSIGN(const commit_check::Response about_write, ask(source.peer, write->index));
      if (about_write.checksum.value_or(write->checksum) != write->checksum)
        finding.conflict = write->index;
    }
  }
  if (finding.conflict) return finding;
  peer_read_failed_ = false;
  finding.records = match_records(source);
  if (finding.records.difference) finding.conflict = log_.last.index;
  if (!finding.conflict && peer_read_failed_) {
    return fail(Code::kUnavailable, "cannot read the records of " + source.name);
  }
  return finding;
}

/// etcd and members that have not started reject the request, and so state nothing.
Result<commit_check::Response> SourceCheck::ask(const Member& peer, raft::Index index) {
  const wal::Identity& own = *fault_.wal.identity;
  const commit_check::Request request{.from = own.node_id, .index = index};
  const Result<std::string> body =
      peer_rpc_.ask(peer, {ClusterId(own.cluster_id), kCommitCheckExtension, request.encode()},
                    std::chrono::seconds(1) + config_.election_timeout);
  if (!body && !commit_check::is_rejection(body.error())) return Unexpected(body.error());
  return commit_check::Response::decode(body.value_or("")).value_or(commit_check::Response());
}

/// Returns the last request of a client at or before `index`, unless it precedes the last snapshot.
std::optional<SourceCheck::Write> SourceCheck::last_write_through(raft::Index index) {
  if (!writes_) {
    writes_.emplace();
    raft::SnapshotMark from;
    for (const raft::SnapshotMark& mark : fault_.wal.snapshots) {
      if (mark.index < log_.last.index) from = mark;
    }
    const auto log = wal::read_log(env_.files, config_.dir().wal, from).value_or(wal::ReadResult());
    for (const raft::Entry& entry : log.entries) {
      if (log_.term_at(entry.index) != entry.term || !is_client_request(entry)) continue;
      writes_->push_back({entry.index, crc32c(entry.data.view())});
    }
  }
  const auto after = std::ranges::upper_bound(*writes_, index, {}, &Write::index);
  return after == writes_->begin() ? std::nullopt : std::optional(*std::prev(after));
}

HistoryMatch SourceCheck::match_records(const RecordSource& source) {
  if (!fault_.trusts_own_file || log_.last.term <= kBootstrapTerm) return {};
  // The older state is needed only if a corrupt page hides the newest revision.
  for (const auto& view : DatabaseView::of_file(env_.files, config_.dir().db)) {
    if (!view->has_checksums() || view->state().revision == 0) continue;
    return match_histories(history_of(*view), history_of_peer(source));
  }
  return {};
}

History SourceCheck::history_of_peer(const RecordSource& source) {
  return {source.state, [this, &source](const RecordQuery& query) {
            auto chunk = wait_for<Result<RecordChunk>>(
                peer_rpc_, [&](auto done) { source.read(query, std::move(done)); });
            peer_read_failed_ |= !chunk;
            return chunk;
          }};
}

Unexpected SourceCheck::stop(const Finding& finding) {
  const LostCommit proof{.member = fault_.wal.identity->node_id,
                         .cluster = ClusterId(fault_.wal.identity->cluster_id),
                         .commit = log_.last.index,
                         .leader = finding.response.leader,
                         .leader_term = finding.response.leader_term,
                         .conflict = *finding.conflict,
                         .peers = fault_.peers};
  record_lost_commit(env_, config_.dir(), proof);
  notify_peers(proof, config_, peer_rpc_);
  return fail(Code::kFailedPrecondition, lost_commit_advice(proof, config_.dir()));
}

}  // namespace truss::recovery
