#include "upkeep/upkeep.h"

#include <algorithm>

#include "truss/apply/log_request.h"
#include "truss/common/check.h"
#include "truss/wal/segment.h"

namespace truss::server {
namespace {

/// The interval between checks for expired requests, expired leases and a grown WAL.
constexpr Duration kSweep = std::chrono::milliseconds(500);
constexpr Duration kVersionCheck = std::chrono::seconds(4);
constexpr Duration kDivergenceCheck = 2 * kVersionCheck;
constexpr Duration kCompactByCount = std::chrono::minutes(5);
constexpr Duration kLongestInterval = std::chrono::hours(1);
constexpr Duration kAdvanceCheck = std::chrono::milliseconds(50);
/// Heavy writes must not pile up WAL segments for a whole interval.
constexpr std::uint64_t kWalBytesPerPurge = 32 << 20;
/// When the WAL has grown by this many segments, the database is verified at full speed.
constexpr std::uint64_t kExtraSegments = 4;
/// The interval at which a failed or postponed compaction or corruption check is retried.
constexpr Duration kJobRetry = 2 * kVersionCheck;
constexpr int kAdvanceTries = 100;
/// After this many election timeouts without a leader, the loss is reported.
constexpr int kChecksWithoutLeader = 3;

}  // namespace

Upkeep::Upkeep(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      executor_(dependencies.executor),
      publisher_(member_, executor_, p_.proposer, [this] { published(); }),
      versions_(member_, executor_, p_.proposer, p_.downgrades),
      divergence_(member_, executor_, p_.slots, p_.store, p_.isolation,
                  {member_, p_.isolation, p_.proposer, p_.maintenance}),
      corruption_(member_, executor_, p_.proposer, p_.maintenance, p_.store, divergence_),
      lease_clock_({member_, executor_, p_.proposer, p_.leases, p_.lessor}),
      peer_urls_(member_),
      purger_({p_.purge_executor, member_.clock(), member_.env.files, member_.logger(),
               member_.dir.wal, member_.dir.snap, member_.config.max_wals,
               member_.config.max_snapshots, member_.config.purge_pause,
               [this] { return p_.backend.verification() != mvcc::Verification::kIntact; }}) {}

void Upkeep::start() {
  started_ = member_.clock().now();
  executor_.post([this] {
    publisher_.publish();
    if (member_.config.initial_election_tick_advance) advance_election(kAdvanceTries);
  });
  every(kSweep, [this] {
    expire_requests();
    lease_clock_.tick();
    if (member_.status.wal_bytes >= next_purge_at_wal_bytes_) purge();
  });
  every(member_.config.election_timeout, [this] { watch_leader(); });
  every(member_.config.request_timeout(), [this] { check_peer_urls(); });
  every(kVersionCheck, [this] { check_version(); });
  if (member_.config.downgrade_check_time > Duration{}) {
    every(member_.config.downgrade_check_time, [this] { versions_.end_downgrade(); });
  }
  // This runs halfway between two version checks, so it can reuse their idle connections.
  every(
      kDivergenceCheck, [this] { divergence_.check(); }, kVersionCheck / 2);
  every(member_.config.purge_interval, [this] { purge(); });
  if (member_.config.corrupt_check_time > Duration{}) {
    every(member_.config.corrupt_check_time, [this] { corruption_.check_data(); });
  }
  if (member_.config.compact_hash_check_time > Duration{}) {
    every(member_.config.compact_hash_check_time, [this] { corruption_.check_compactions(); });
  }
  start_auto_compaction();
  every(kJobRetry, [this] {
    compact_if_due();
    corruption_.retry();
  });
}

void Upkeep::purge() {
  TRUSS_CHECK(executor_.is_current());
  // The older root is the database's previous commit, to which recovery may roll back. It is
  // unknown until the first commit of this run, so until then every file may be needed.
  const raft::Index older_root = p_.snapshots.older_root();
  next_purge_at_wal_bytes_ = 0;
  if (older_root == raft::Index() || database_may_need_wal()) return;
  next_purge_at_wal_bytes_ = member_.status.wal_bytes + kWalBytesPerPurge;
  purger_.purge(older_root);
}

/// The WAL may hold the only good copy of a record in an unverified or corrupt page.
bool Upkeep::database_may_need_wal() {
  const Config& config = member_.config;
  const mvcc::Verification state = p_.backend.verification();
  if (state == mvcc::Verification::kIntact || config.max_wals == 0) return false;
  p_.purge_executor.post([this, limit = config.max_wals + kExtraSegments] {
    const auto segments = wal::list_segments(member_.env.files, member_.dir.wal);
    if (segments && segments->size() >= limit) p_.backend.expedite_verification();
  });
  return true;
}

void Upkeep::leads() {
  executor_.post([this] {
    publisher_.reconsider();
    check_version();
  });
}

void Upkeep::out_of_space() { p_.proposer.space().on_quota_exceeded(); }

void Upkeep::snapshot_installed() {
  p_.isolation.record_new_database();
  executor_.post([this] { publisher_.log_replaced(); });
}

/// Runs `job` at each multiple of `period` after start(), or `advance` earlier than that. All
/// periods count from the same moment, so that jobs share their wake-ups.
void Upkeep::every(Duration period, std::function<void()> job, Duration advance) {
  const MonoTime now = member_.clock().now();
  executor_.post_at(now + period - (now - started_ + advance) % period,
                    [this, period, job, advance] {
                      if (member_.stopping) return;
                      job();
                      every(period, job, advance);
                    });
}

// --- Name and version ------------------------------------------------------------------------

void Upkeep::published() {
  published_ = true;
  p_.published.notify();
  check_version();
}

/// A single member publishes itself before it sets the cluster version, to match etcd's log.
void Upkeep::check_version() {
  TRUSS_CHECK(executor_.is_current());
  if (published_ || member_.members()->size() > 1) versions_.check();
}

/// Runs a few seconds after the start, so that a proxy that starts with the member is up. The check
/// waits until the member has caught up, unless it has no leader, which a wrong peer URL can cause.
void Upkeep::check_peer_urls() {
  if (published_) return peer_urls_.check_once(PeerUrlCheck::State::kCaughtUp);
  if (member_.status.leader == 0) peer_urls_.check_once(PeerUrlCheck::State::kNoLeader);
}

/// Skips most of the first election timeout once two peers are connected. That is unnecessary if
/// there is a leader, and a single member has already campaigned. Source: etcdserver.adjustTicks.
void Upkeep::advance_election(int tries) {
  const auto others = member_.other_members();
  const bool over = tries == 0 || member_.status.leader != 0;
  if (over || member_.stopping || member_.membership.members()->size() == 1) return;
  const auto active = std::count_if(others.begin(), others.end(), [this](const Member& m) {
    return member_.env.transport.active_since(m.id) != MonoTime{};
  });
  if (active > 1 && member_.config.pre_vote.value_or(true)) return p_.raft.advance_election();
  if (active > 1) {
    // Without pre-vote, a campaign deposes a working leader, so its heartbeats get time to arrive.
    executor_.post_at(member_.clock().now() + 3 * member_.config.heartbeat_interval,
                      [this] { p_.raft.advance_election(); });
    return;
  }
  executor_.post_at(member_.clock().now() + kAdvanceCheck,
                    [this, tries] { advance_election(tries - 1); });
}

// --- Time passing ----------------------------------------------------------------------------

/// Reports each loss of the leader once. Source: v3rpc.monitorLeader.
void Upkeep::watch_leader() {
  checks_without_leader_ = member_.status.leader == 0 ? checks_without_leader_ + 1 : 0;
  if (checks_without_leader_ == kChecksWithoutLeader && leader_lost_) leader_lost_();
}

void Upkeep::expire_requests() {
  const MonoTime limit = member_.clock().now() - member_.config.request_timeout();
  for (Waiters::Expired& expired : p_.waiters.take_older_than(limit)) {
    member_.status.proposals_failed.fetch_add(1, std::memory_order_relaxed);
    expired.done(Unexpected(p_.proposer.timeout_error(expired.since)));
  }
}

// --- Automatic compaction --------------------------------------------------------------------

/// Periodic mode samples the revision ten times per interval (the retention period, at most one
/// hour) and compacts to the revision of one period ago. Revision mode compacts every five minutes.
/// Source: etcdserver/api/v3compactor.
void Upkeep::start_auto_compaction() {
  const Config& config = member_.config;
  if (config.auto_compaction_retention <= 0) return;
  if (config.auto_compaction == AutoCompaction::kRevision) {
    every(kCompactByCount, [this] { compact_by_count(); });
  } else if (config.auto_compaction == AutoCompaction::kPeriodic) {
    const Duration period(config.auto_compaction_retention);
    const Duration sample = std::min(period, kLongestInterval) / 10;
    const auto samples = static_cast<std::size_t>(period / sample);
    every(sample, [this, samples] { compact_by_age(samples); });
  }
}

void Upkeep::compact_by_age(std::size_t samples) {
  revisions_.push_back(p_.store.current_revision());
  if (revisions_.size() <= samples) return;
  compact_to(revisions_.front());
  // Drop one interval's ten samples, so that compaction runs once per interval.
  revisions_.erase(revisions_.begin(), revisions_.begin() + 10);
}

void Upkeep::compact_by_count() {
  compact_to(p_.store.current_revision() - member_.config.auto_compaction_retention);
}

void Upkeep::compact_to(std::int64_t revision) {
  // Another leader compacts by its own settings.
  if (member_.status.is_leader || member_.status.leader == 0) due_compaction_ = revision;
  compact_if_due();
}

void Upkeep::compact_if_due() {
  TRUSS_CHECK(executor_.is_current());
  const std::int64_t revision = due_compaction_;
  if (!member_.status.is_leader || revision <= 0 || revision <= p_.store.compact_revision()) return;
  if (std::exchange(compacting_, true)) return;
  const std::string body = encode_body(CompactionRequest{revision});
  p_.proposer.propose(Op::kCompaction, body, [this, revision](const Result<ApplyResponse>& done) {
    executor_.post([this] { compacting_ = false; });
    if (done) {
      member_.logger().info("completed auto compaction", {{"revision", revision}});
    } else {
      member_.logger().warn("failed auto compaction",
                            {{"revision", revision}, {"error", done.error().message}});
    }
  });
}

}  // namespace truss::server
