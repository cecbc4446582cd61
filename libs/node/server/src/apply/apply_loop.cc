#include "apply/apply_loop.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include "apply/deferred_response.h"
#include "requests/request_id.h"
#include "truss/apply/v2_keys.h"
#include "truss/common/check.h"
#include "truss/common/log_text.h"
#include "truss/raft/codec.h"
#include "truss/recovery/known_peers.h"
#include "truss/server/errors.h"
#include "truss/snap/v2_store.h"

/// Raft queues jobs, each of which holds committed entries or a snapshot. turn() serves the queued
/// requests to send a snapshot (`sends_`), and then applies one job. `scheduled_` means that a turn
/// is posted, running or waiting. Entries that the database already contains are replayed after a
/// restart, and change only the in-memory membership.
namespace truss::server {
namespace {

/// As in etcd, a removed member waits a second so that the response can reach the client.
constexpr Duration kLeaveAfter = std::chrono::seconds(1);

/// Entries whose keys are looked up together.
constexpr std::size_t kDecodedAhead = 16;

/// Returns the request's index in ApplyTimes::kOps, where the auth operations follow the others. An
/// operation that is not listed gets an index beyond the end.
std::size_t op_of(const LogRequest& request) {
  constexpr std::size_t kAuth = 11;
  static_assert(std::variant_size_v<auth::Request> + kAuth == ApplyTimes::kOps.size());
  if (const auto* change = std::get_if<auth::Request>(&request.op)) return kAuth + change->index();
  return request.op.index() <= kAuth ? request.op.index() - 1 : ApplyTimes::kOps.size();
}

/// Returns whether a change to the member `id` requires a new `.snap` file. If the WAL and the
/// database become corrupt, only that file lists a peer that the flags do not name. A learner is
/// normally promoted soon, so it requires a new file only if there is no `.snap` file yet.
bool needs_listing(const Config& config, const std::vector<Member>& members, raft::NodeId id,
                   raft::Index last_snapshot) {
  const auto peer = std::ranges::find(members, id, &Member::id);
  if (peer == members.end() || in_initial_cluster(config, *peer)) return false;
  return !peer->is_learner || last_snapshot == raft::Index();
}

/// Returns whether `change` adds a voter or removes another member.
bool changes_quorum(const raft::ConfChange& change, raft::NodeId self) {
  return change.type == raft::ConfChangeType::kAddNode ||
         (change.type == raft::ConfChangeType::kRemoveNode && change.node_id != self);
}

/// Returns false for a plain put, whose response needs no read.
bool may_read(const LogRequest& request) {
  const auto* put = std::get_if<mvcc::PutRequest>(&request.op);
  return put == nullptr || put->prev_kv;
}

std::uint64_t snapshot_count(const ThisMember& member) {
  if (member.config.snapshot_count > 0) return member.config.snapshot_count;
  return member.level >= CompatLevel::k36 ? 10'000 : 100'000;
}

/// A transaction that exceeds this member's quota is applied, although its result is an error.
bool comparison_may_have_failed(const Applier::Answer& answer) {
  if (!answer) return answer.error() == errors::no_space();
  const auto* result = std::get_if<mvcc::TxnResult>(&answer->result);
  return result != nullptr && !result->succeeded;
}

}  // namespace

ApplyLoop::ApplyLoop(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      membership_(dependencies.member.membership),
      logger_(dependencies.member.logger()),
      status_(dependencies.member.status),
      level_(dependencies.member.level),
      cluster_(membership_, dependencies.backend, level_),
      applier_({level_, p_.store, p_.lessor, p_.auth_store, p_.alarms, p_.quota, logger_,
                [this] { return membership_.version(); }}),
      snapshot_count_(snapshot_count(dependencies.member)),
      applied_(dependencies.snapshot.index),
      term_(dependencies.snapshot.term),
      snapshot_index_(dependencies.snapshot.index) {
  status_.applied = applied_.value();
}

void ApplyLoop::apply(ApplyJob job) {
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
    if (std::exchange(scheduled_, true)) return;
  }
  p_.executor.dispatch([this] { turn(); });
}

void ApplyLoop::schedule() {
  p_.executor.post([this] { turn(); });
}

/// Applies one job per task, so that its responses are sent before the next job begins.
void ApplyLoop::turn() {
  TRUSS_CHECK(p_.executor.is_current());
  if (paused_) return;
  if (!p_.backend.has_room()) {
    return p_.backend.when_room([this] { schedule(); });
  }
  serve_sends();
  if (paused_) return;
  ApplyJob job;
  {
    std::unique_lock lock(mutex_);
    if (jobs_.empty()) {
      scheduled_ = !sends_.empty();
      if (scheduled_) schedule();
      return;
    }
    if (const raft::Index change = unsynced_change(jobs_.front()); change != raft::Index()) {
      lock.unlock();
      return sync_change(change);
    }
    job = std::move(jobs_.front());
    jobs_.pop_front();
  }
  job.snapshot.empty() ? apply_job(job) : begin_install(std::move(job.snapshot));
  if (!paused_) schedule_next();
}

/// Returns the index of the job's last new voter or removal of another member, if a power failure
/// could still make this member forget that the change is committed. The member would then need the
/// votes of the old voters, which the operator considers dispensable. Otherwise returns 0.
raft::Index ApplyLoop::unsynced_change(const ApplyJob& job) const {
  for (auto entry = job.entries.rbegin(); entry != job.entries.rend(); ++entry) {
    if (entry->type != raft::EntryType::kConfChange || entry->index <= synced_change_) continue;
    const auto change = raft::decode_conf_change(entry->data.view());
    if (change && changes_quorum(*change, member_.id) &&
        entry->index.value() > p_.backend.consistent_index())
      return entry->index;
  }
  return {};
}

void ApplyLoop::sync_change(raft::Index index) {
  p_.wal.when_synced(index.value(), [this, index] {
    p_.executor.post([this, index] {
      synced_change_ = std::max(synced_change_, index);
      turn();
    });
  });
}

void ApplyLoop::schedule_next() {
  {
    std::lock_guard lock(mutex_);
    scheduled_ = !jobs_.empty() || !sends_.empty();
    if (!scheduled_) return;
  }
  schedule();
}

void ApplyLoop::resume() {
  p_.executor.post([this] {
    paused_ = false;
    turn();
  });
}

void ApplyLoop::apply_job(ApplyJob& job) {
  const bool several = job.entries.size() > 1;
  if (several) p_.store.gather_events(true);
  const std::span<const raft::Entry> entries(job.entries);
  for (std::size_t at = 0; at < entries.size(); at += kDecodedAhead) {
    apply_entries(entries.subspan(at, std::min(kDecodedAhead, entries.size() - at)));
  }
  if (several) p_.store.gather_events(false);
  p_.raft.applied(applied_, std::move(job.responses));
  // A membership change is committed to the database promptly, because recovery from a corrupt WAL
  // needs that member list. The bootstrap changes (term 1) are exempt, because the flags list them.
  if (!conf_responses_.empty() && cluster_.attached() && term_ > raft::Term{1})
    p_.backend.commit([] {});
  for (auto& [id, response] : std::exchange(conf_responses_, {})) {
    p_.waiters.answer(id, std::move(response));
  }
  snapshot_if_due();
}

void ApplyLoop::apply_entries(std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    const bool has_request = entry.type == raft::EntryType::kNormal && !entry.data.empty();
    requests_.push_back(has_request ? decode_log_request(entry.data.view()) : Result<LogRequest>());
  }
  if (entries.size() > 1) applier_.expect(requests_);
  for (std::size_t i = 0; i < entries.size(); ++i) apply_entry(entries[i], requests_[i]);
  requests_.clear();
}

void ApplyLoop::apply_entry(const raft::Entry& entry, const Result<LogRequest>& request) {
  if (entry.index <= applied_) return;
  if (entry.index != applied_ + 1) diverged(entry, "the preceding entry is missing");
  {
    const mvcc::Backend::Hold hold(p_.backend);
    const bool unapplied = entry.index.value() > p_.backend.consistent_index();
    if (unapplied) advance_consistent_index(entry);
    if (entry.type == raft::EntryType::kConfChange) {
      apply_conf_change(entry, unapplied);
    } else if (entry.type == raft::EntryType::kNormal) {
      apply_normal(entry, request, unapplied);
    } else {
      diverged(entry, "the entry has the type ConfChangeV2, which no etcd release writes");
    }
  }
  applied_ = entry.index;
  term_ = entry.term;
  status_.applied.store(entry.index.value(), std::memory_order_release);
  status_.proposals_applied.fetch_add(1, std::memory_order_relaxed);
}

/// The first unapplied entry also attaches the membership to the database. From then on, membership
/// changes are written to the database as well as to memory.
void ApplyLoop::advance_consistent_index(const raft::Entry& entry) {
  p_.backend.set_consistent_index(entry.index.value(), entry.term.value());
  if (cluster_.attached()) return;
  const auto stale = cluster_.attach();
  if (!stale) diverged(entry, stale.error().message);
  log_promotions(*stale);
}

/// Logs promotions with etcd's messages, which operators search for. `stale` lists the members that
/// the database wrongly recorded as learners and that were just corrected.
void ApplyLoop::log_promotions(const std::vector<raft::NodeId>& stale) {
  for (const raft::NodeId id : stale) {
    const bool replayed = promoted_before_.erase(id) > 0;
    logger_.warn(replayed ? "Forcibly apply member promotion request in v3store"
                          : "Syncing member in v3store",
                 {{"member-id", id_text(id)}});
  }
  for (const raft::NodeId id : std::exchange(promoted_before_, {})) {
    logger_.info("ignore already promoted member in v3store",
                 {{"promoted-member-id", id_text(id)}});
  }
}

void ApplyLoop::apply_normal(const raft::Entry& entry, const Result<LogRequest>& request,
                             bool unapplied) {
  if (entry.data.empty()) {
    if (status_.is_leader && entry.term.value() == status_.term) on_became_leader();
    return;
  }
  if (!request) diverged(entry, request.error().message);
  if (const auto* legacy = std::get_if<LegacyRequest>(&request->op)) record_legacy(entry, *legacy);
  const MonoTime start = member_.clock().now();
  const bool succeeded = apply_request(*request, unapplied);
  const Duration took = member_.clock().now() - start;
  status_.apply_times.add(op_of(*request), succeeded, took);
  if (took > member_.config.warning_apply_duration) record_slow(entry, *request, took);
  origin_.reset();
}

void ApplyLoop::record_slow(const raft::Entry& entry, const LogRequest& request, Duration took) {
  const std::size_t op = op_of(request);
  status_.slow_applies.fetch_add(1, std::memory_order_relaxed);
  if (member_.health.explains_delays()) return;
  const auto suppressed = slow_applies_.admit(member_.clock().now());
  if (!suppressed) return;
  // Only the member that received the request knows more about the client than its user.
  const ClientNames client = origin_ != nullptr ? origin_->client() : ClientNames();
  std::string receiver;
  for (const auto members = membership_.members(); const Member& member : *members) {
    if (RequestIds::is_from(member.id, request.id)) receiver = id_text(member.id);
  }
  logger_.warn("apply request took too long",
               {{"took", duration_text(took)},
                {"expected-duration", duration_text(member_.config.warning_apply_duration)},
                {"request", op < ApplyTimes::kOps.size() ? ApplyTimes::kOps[op] : "other"},
                {"index", entry.index.value()},
                {"size", std::uint64_t{entry.data.size()}},
                {"received-by-member-id", receiver},
                {"remote", client.address},
                {"user", request.by.user},
                {"certificate", client.certificate},
                {"user-agent", client.user_agent},
                {"suppressed", *suppressed}});
}

/// Returns whether the request succeeded.
bool ApplyLoop::apply_request(const LogRequest& request, bool unapplied) {
  if (!MembershipApplier::handles(request)) return !unapplied || apply_to_data(request);
  const std::string before = membership_.version();
  const std::string version = version_set_by(request);
  if (!version.empty()) check_version(version);
  if (cluster_.apply(request, unapplied)) {
    // An older release may now open this directory, so the log after the newest snapshot must hold
    // nothing that it cannot read. Source: etcdserver ForceSnapshot.
    logger_.info("Cluster version downgrade detected, forcing snapshot",
                 {{"prev-cluster-version", before}, {"new-cluster-version", version}});
    lowered_ = true;
  }
  if (attributes_set_by(request)) log_members(unapplied);
  if (const auto* set = std::get_if<DowngradeInfoSet>(&request.op);
      set && unapplied && set->info.enabled) {
    logger_.info("cluster downgrade enabled", {{"target-version", set->info.target_version},
                                               {"server-version", server_version(level_)}});
  }
  p_.waiters.answer(request.id, applier_.bare_answer());
  return true;
}

/// Applies a request that is not about members or versions. Returns whether it succeeded.
bool ApplyLoop::apply_to_data(const LogRequest& request) {
  if (const auto* compaction = std::get_if<CompactionRequest>(&request.op)) {
    p_.waiters.keep(request.id);
    // The store keeps the callback of a physical compaction, which only a waiting client needs.
    CompactionRequest local = *compaction;
    local.physical = local.physical && p_.waiters.waiting(request.id);
    applier_.compact(local, [&waiters = p_.waiters, id = request.id](Applier::Answer answer) {
      waiters.answer(id, std::move(answer));
    });
    return true;
  }
  // Only a member with a waiting client reads the data for the response. A response that exhausts
  // the memory would otherwise crash every member, and again after each restart.
  using enum mvcc::ResponseReads::Mode;
  mvcc::ResponseReads reads(may_read(request) && p_.waiters.waiting(request.id) ? kDeferLarge
                                                                                : kSkip);
  ChangeLog* const change_log = p_.waiters.change_log();
  const bool is_own_txn = std::holds_alternative<mvcc::TxnRequest>(request.op) &&
                          RequestIds::is_from(member_.id, request.id);
  Change change = change_log != nullptr || is_own_txn ? prepare_change(request) : Change();
  const MonoTime start = member_.clock().now();
  Applier::Answer answer = applier_.apply(request, applied_ + 1, &reads);
  const bool succeeded = answer.has_value();
  if (!succeeded && answer.error().code == Code::kCorruption) {
    member_.restart_if_alone(answer.error().message);
    member_.env.process.fatal("the database is corrupt: " + answer.error().message +
                              "; see docs/guides/repair.md");
  }
  if (!succeeded && answer.error() == errors::no_space()) p_.listener.out_of_space();
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request.op);
      txn != nullptr && comparison_may_have_failed(answer)) {
    p_.waiters.shared_keys().comparison_failed(*txn, p_.store.current_revision());
  }
  Waiters::Applied waiter = p_.waiters.take_applied(request.id);
  origin_ = std::move(waiter.origin);
  if (origin_ != nullptr) origin_->applied_in(member_.clock().now() - start);
  if (change_log != nullptr || (is_own_txn && origin_ != nullptr && origin_->needs_outcome())) {
    report_change(request, std::move(change));
  }
  if (!waiter.done) return succeeded;
  if (succeeded && reads.has_deferred()) {
    complete_response(p_.response_executor, std::move(reads), *std::move(answer),
                      std::move(waiter.done));
  } else {
    waiter.done(std::move(answer));
  }
  return succeeded;
}

/// Returns the change that `request` makes if it creates a revision. The keys of a lease must be
/// read before the lease is revoked.
Change ApplyLoop::prepare_change(const LogRequest& request) const {
  Change change{p_.store.current_revision() + 1};
  const auto* revoke = std::get_if<LeaseRevokeRequest>(&request.op);
  if (revoke == nullptr || !RequestIds::is_from(member_.id, request.id)) return change;
  change.revoked_lease = revoke->id;
  if (auto found = p_.lessor.time_to_live(lease::LeaseId{revoke->id}, true)) {
    change.lease_keys = std::move(found->keys);
  }
  return change;
}

/// Reports the revision that this member's request has created, if any. The response does not show
/// that: a deletion may find no key, and a write over the quota is applied although it fails.
void ApplyLoop::report_change(const LogRequest& request, Change change) {
  if (p_.store.current_revision() < change.revision) return;
  if (origin_ != nullptr) return origin_->changed(std::move(change));
  if (!RequestIds::is_from(member_.id, request.id)) return;
  p_.waiters.change_log()->missed(change.revision, change.revision);
}

/// A new leader has now applied all earlier terms, so it may expire leases and decide the version.
/// As in etcd, every lease gets an additional election timeout. It gets more if that is needed to
/// cover the renewals that a replaced etcd leader can still confirm.
void ApplyLoop::on_became_leader() {
  // Raft also makes an empty entry of a membership change that it refuses.
  if (p_.lessor.is_primary()) return;
  const Duration etcd_renews_for = status_.etcd_renews_until.load() - member_.clock().now();
  p_.lessor.promote(std::max(member_.config.election_timeout, etcd_renews_for));
  p_.listener.leads();
}

/// An etcd member that serves the v2 API can write a v2 key at any time. This member's next
/// snapshot would delete it, also on every member that receives the snapshot.
void ApplyLoop::record_legacy(const raft::Entry& entry, const LegacyRequest& request) {
  legacy_seen_ = true;
  if (!writes_v2_key(request)) return;
  if (!member_.config.drop_v2_keys) member_.env.process.fatal(v2_write_advice(entry, request.path));
  // After a snapshot that covers the last such entry, the member starts without --v2-deprecation.
  status_.snapshot_wanted = true;
  if (std::exchange(v2_key_seen_, true)) return;
  logger_.warn("deleting the v2 keys of the raft log, as --v2-deprecation permits",
               {{"first", std::string_view(request.path)}});
}

void ApplyLoop::check_version(const std::string& version) {
  const auto agreed = parse_version(version);
  if (agreed && agreed->minor_only() > version_of(level_).minor_only()) {
    member_.env.process.fatal(
        "invalid downgrade; server version is lower than determined cluster version (" +
        std::string(server_version(level_)) + ", " + version +
        "): start this member from the archive or image for that version, or with a higher "
        "--compat");
  }
  if (membership_.version() != version)
    logger_.info("set cluster version", {{"cluster-version", version}});
}

void ApplyLoop::apply_conf_change(const raft::Entry& entry, bool unapplied) {
  Result<MemberChange> decoded = decode_member_change(entry);
  if (!decoded) diverged(entry, decoded.error().message);
  auto& [change, context] = *decoded;
  TRUSS_CHECK(!unapplied || !changes_quorum(change, member_.id) ||
                  entry.index.value() <= status_.synced_commit,
              "a membership change would be applied before its commit is synced");
  const std::uint64_t id = change.id;
  if (const auto allowed = cluster_.apply(*decoded); !allowed) {
    change.node_id = raft::kNoNode;  // tells raft that the change was rejected
    p_.raft.apply_conf_change(std::move(change));
    conf_responses_.emplace_back(id, Unexpected(allowed.error()));
    return;
  }
  log_members(unapplied);
  if (context.is_promote && !cluster_.attached()) promoted_before_.insert(change.node_id);
  context.member.id = change.node_id;
  if (!context.is_promote) record_peer(change, context.member);
  if (unapplied && change.node_id != member_.id &&
      needs_listing(member_.config, *membership_.members(), change.node_id, snapshot_index_)) {
    status_.snapshot_wanted = true;
  }
  p_.raft.apply_conf_change(std::move(change));
  ApplyResponse response{p_.store.current_revision(),
                         MembersResult{*membership_.members(), context.member}};
  conf_responses_.emplace_back(id, std::move(response));
}

/// Logs how the current entry has changed the member list.
void ApplyLoop::log_members(bool unapplied) {
  using enum MembershipLog::Source;
  member_.membership_log.record(*membership_.members(), applied_ + 1,
                                unapplied ? kEntry : kReplayedEntry);
}

/// Notifies the transport that a peer was added or removed, or that its URLs changed.
void ApplyLoop::record_peer(const raft::ConfChange& change, const Member& peer) {
  Transport& transport = member_.env.transport;
  const bool removed = change.type == raft::ConfChangeType::kRemoveNode;
  if (peer.id == member_.id) {
    if (removed)
      p_.removal.leave(
          "this member has been removed from the cluster by a committed membership change",
          kLeaveAfter);
  } else if (removed) {
    transport.remove_peer(peer.id);
  } else if (change.type == raft::ConfChangeType::kUpdateNode) {
    transport.update_peer(peer.id, peer.peer_urls);
  } else {
    transport.add_peer(peer.id, peer.peer_urls);
  }
}

/// A snapshot is due every `snapshot_count` entries. It is also due after an upgrade to 3.6 or a
/// downgrade, so that the next release never replays entries that it cannot read. A snapshot that
/// was asked for waits for the end of the replay, so that it covers all replayed entries.
void ApplyLoop::snapshot_if_due() {
  const bool upgraded = legacy_seen_ && cluster_.attached() && level_ >= CompatLevel::k36;
  const bool wanted = status_.snapshot_wanted && applied_.value() >= p_.backend.consistent_index();
  const std::uint64_t most = wanted ? 0 : snapshot_count_;
  if (applied_ - snapshot_index_ <= most && !upgraded && !lowered_) return;
  if (wanted) status_.snapshot_wanted = false;
  snapshot_index_ = applied_;
  legacy_seen_ = lowered_ = false;
  // Every release refuses to start with a database that is older than its snapshot.
  membership_.touch();
  p_.snapshots.save(present_snapshot());
}

void ApplyLoop::diverged(const raft::Entry& entry, const std::string& why) const {
  const std::string what = "cannot apply log entry " + std::to_string(entry.index.value()) +
                           " of term " + std::to_string(entry.term.value()) + ": " + why;
  member_.env.process.fatal(what);
  std::abort();  // fatal() never returns, but a virtual call does not tell the compiler
}

}  // namespace truss::server
