#include "write/follower.h"

#include "format/crypto.h"
#include "write/schedule.h"

// The main loop, follow(), adds the watch's revisions to the open segment (the next file of
// the archive) and runs two timers:
// - A *probe*, at least once a second, reads the cluster's revision and queues it as a Barrier.
//   When the watch reaches that revision, the archive is complete up to the time of the probe.
// - A *tick*, slightly more often than --every, probes, records the leases, verifies that the
//   cluster still has the same history, and stores the segment.
//
// Watches do not report changes of authentication, so the settings are read soon after revisions
// have arrived, which *confirms* them, and before each segment. If the connection fails, run() sets
// `flushing_` and also stores the unconfirmed revisions. A restore judges those by the next read.
namespace truss::archive {
namespace {

constexpr std::uint64_t kTicksPerMembersPoll = 12;
/// A check of the authentication settings can add entries to the raft log. The next one therefore
/// waits for this multiple of its duration, within these limits.
constexpr int kRestPerAccessCheck = 10;
constexpr Duration kShortestAccessRest = std::chrono::milliseconds(200);
constexpr Duration kLongestAccessRest = std::chrono::seconds(1);
constexpr Duration kBatchTime = std::chrono::milliseconds(50);
constexpr std::size_t kBatchChanges = 1024;
constexpr std::size_t kBatchBytes = 1 << 20;
constexpr std::size_t kMaxBarriers = 256;
constexpr Duration kTimeoutAtStop = std::chrono::seconds(5);
/// A response that takes longer than this no longer shows when a revision was written.
constexpr Duration kPromptResponse = std::chrono::milliseconds(250);

/// If a probe is this much overdue, the cluster may have been replaced unnoticed, so an audit
/// follows.
constexpr Duration kLongestUnobserved = std::chrono::seconds(1);
/// A warning is logged if the watch has not reached a barrier after this long.
constexpr Duration kLongestQuietLag = std::chrono::seconds(10);

/// Leaves a tenth of --every for storing the segment.
Duration tick_interval(const ArchiverOptions& options) { return options.every / 10 * 9; }

}  // namespace

Follower::Follower(Context& context, ArchiverState& state, Source& source, Stream& stream)
    : context_(context),
      state_(state),
      source_(source),
      stream_(stream),
      feed_(*stream.feed),
      writer_(stream.writer),
      probe_interval_(std::min<Duration>(tick_interval(context.options), std::chrono::seconds(1))),
      leases_(context.host.clock, source, writer_),
      fetch_(context, state, source, feed_, writer_),
      last_request_(context.now()),
      last_probe_(last_request_) {
  ObjectHeader& header = writer_.header();
  header.writer = context.options.name;
  header.site = context.site();
  header.interval_ms =
      static_cast<std::uint64_t>(context.options.every / std::chrono::milliseconds(1));
  header.writer_state = WriterState::kActive;
  header.alert.clear();
  header.cluster_replaced = false;
  update_retention();
  if (context.options.new_timeline == header.id.timeline) {
    header.unconfirmed = false;
    header.held.clear();
  }
  const bool jumped = state.clock.has_jumped();
  if (jumped || header.id.number == 1 || !state.appender.is_writer()) begin_epoch();
}

void Follower::update_retention() {
  const ObjectHeader before =
      state_.appender.last_segment() ? state_.appender.last_segment()->header : ObjectHeader{};
  const Retention retention = archiver_retention(context_.options.retention, before);
  ObjectHeader& header = writer_.header();
  record_retention(retention, header);
  const auto recorded = recorded_retention(before);
  if (recorded &&
      (header.keep_ms < before.keep_ms || header.keep_base_backups < before.keep_base_backups))
    context_.warn("this archiver shortens the archive's retention from " +
                  retention_text(*recorded) + " to " + retention_text(retention));
}

void Follower::begin_with(FirstBase base) {
  const Snapshot& snapshot = *base.snapshot;
  barriers_.push_back({snapshot.revision(), base.complete, snapshot.taken});
  record_access(base.access);
  // Rewinding a snapshot undoes its last revisions, but not its changes of authentication.
  const bool outdated =
      snapshot.base_backup_revision() < snapshot.revision() &&
      !base.previous_access.starts_with(writer_.header().access.substr(0, kShortDigestBytes));
  const std::int64_t access_since = outdated ? snapshot.revision() : 0;
  fetch_.use_snapshot(std::move(base.snapshot), std::move(base.reason), base.surplus, access_since);
}

Result<> Follower::run() {
  TRUSS_TRY(confirm_access());
  TRUSS_TRY(poll_members());
  auto followed = follow();
  if (followed || store_failed_ || followed.error().code == Code::kDataLoss ||
      !stream_.key_space_checked || followed.error().code == Code::kAlreadyExists)
    return followed;
  // If the cluster has just died, these revisions matter most. They cannot be read back, so only
  // those that arrived before the failure are stored.
  const bool drains = !std::exchange(flushing_, true) && followed.error().code != Code::kOutOfRange;
  access_in_doubt_ = suggests_access_change(followed.error());
  if (drains) (void)take_changes(context_.now() + kTimeoutAtStop, last_request_ + kPromptResponse);
  const ObjectHeader &open = writer_.header(), &last = writer_.last();
  if (!store_failed_ &&
      (open.revision > last.revision || (last.id.number > 0 && open.access != last.access)))
    TRUSS_TRY(store_segment());
  return followed;
}

Result<> Follower::follow() {
  const Duration period = tick_interval(context_.options);
  for (MonoTime next_tick = context_.now(), next_probe = next_tick; !context_.options.stop();) {
    TRUSS_TRY(check_clock());
    TRUSS_ASSIGN(const bool hash_waits, fetch_.step());
    const bool tick_due = hash_waits || context_.now() >= next_tick;
    if (tick_due || context_.now() >= next_probe) {
      next_probe = context_.now() + probe_interval_;
      if (tick_due) next_tick = context_.now() + period;
      TRUSS_TRY(tick_due ? tick(false) : probe(false, {}));
      fetch_.on_probed();
    }
    const Duration timeout = std::min(kBatchTime, std::min(next_tick, next_probe) - context_.now());
    if (SnapshotDownload* download = fetch_.download()) {
      download->wait(timeout);
    } else {
      feed_.wait(timeout);
    }
    TRUSS_TRY(take_changes(context_.now() + probe_interval_ / 4));
    if (writer_.header().revision > writer_.last().revision) TRUSS_TRY(check_key_space());
    TRUSS_TRY(check_access());
  }
  fetch_.before_stop(kTimeoutAtStop);
  return tick(true);
}

/// \param last  the archiver is stopping, so this segment releases the archive to other archivers
Result<> Follower::tick(bool last) {
  const Duration every = context_.options.every;
  const auto complete_before = complete_at_;
  TRUSS_TRY(probe(true, last ? kTimeoutAtStop : every / 20));
  // While the watch lags, current leases would be recorded among much older revisions.
  if (complete_at_ != complete_before) TRUSS_TRY(poll_leases(last ? kTimeoutAtStop : every / 4));
  if (last) writer_.header().writer_state = WriterState::kReleased;
  if (last || !writer_.empty() || context_.now() - last_stored_ >= heartbeat_interval(every))
    TRUSS_TRY(verify_and_store());
  if (last) return {};
  fetch_.on_stored();
  return ++ticks_ % kTicksPerMembersPoll == 0 ? poll_members() : Result<>();
}

/// Sets a barrier, and waits up to `timeout` for the watch to reach it.
Result<> Follower::probe(bool with_raft_state, Duration timeout) {
  const MonoTime asked = last_request_ = context_.now();
  TRUSS_ASSIGN(const Position now, with_raft_state ? source_.position() : source_.revision());
  TRUSS_TRY(check_observed());
  last_probe_ = asked;
  ObjectHeader& header = writer_.header();
  // The raft index is not compared here, because a proxy may ask a different member each time.
  TRUSS_TRY(check_not_behind(
      {.cluster_id = header.cluster_id, .revision = header.revision, .raft_term = header.raft_term},
      now));
  header.raft_term = now.raft_term;
  if (with_raft_state) header.raft_index = now.applied_index;
  if (barriers_.size() == kMaxBarriers) barriers_.pop_back();
  barriers_.push_back({now.revision, asked, context_.now()});
  pass_barriers();
  for (const MonoTime until = context_.now() + timeout;
       !barriers_.empty() && context_.now() < until;) {
    feed_.wait(std::chrono::milliseconds(2));
    TRUSS_TRY(take_changes(until));
  }
  if (barriers_.empty()) return {};
  if (context_.now() - barriers_.front().answered > kLongestQuietLag)
    context_.warn("the archive is falling behind, because the watch on " +
                  source_.member().endpoint() + " is not delivering the cluster's latest changes");
  return feed_.check_moving(barriers_.front().answered);
}

/// Fails if the cluster may have been replaced since the watch began.
Result<> Follower::check_observed() {
  if (context_.now() - last_probe_ > probe_interval_ + kLongestUnobserved) fetch_.on_unobserved();
  return feed_.check_unbroken();
}

void Follower::pass_barriers() {
  ObjectHeader& header = writer_.header();
  for (; !barriers_.empty() && barriers_.front().revision <= header.revision;
       barriers_.pop_front()) {
    complete_at_ = barriers_.front().asked;
    const Time time = state_.clock.at(*complete_at_);
    if (header.epoch_start == Time()) header.epoch_start = header.time = time;
    header.time = std::max(header.time, time);
  }
}

/// Adds the revisions that arrived up to `cutoff` to the segment, in batches, until `until`.
Result<> Follower::take_changes(MonoTime until, MonoTime cutoff) {
  for (bool more = true; more; more = more && context_.now() < until) {
    std::vector<Change> batch;
    Result<std::optional<Change>> next;
    for (std::size_t bytes = 0; batch.size() < kBatchChanges && bytes < kBatchBytes;) {
      next = feed_.next();
      more = next && *next && (*next)->arrived <= cutoff;
      if (!more) break;
      bytes += (*next)->records.size();
      batch.push_back(std::move(**next));
    }
    if (!flushing_) leases_.prefetch(batch);
    // The clock is checked after the batch has arrived, so that no revision after a clock jump gets
    // a time from before the jump.
    auto added = flushing_ ? Result<>() : check_clock();
    for (auto change = batch.begin(); added && change != batch.end(); ++change)
      added = add_change(*change);
    if (!added) {
      flushing_ = true;  // The rest of the batch is dropped, so the watch cannot be continued.
      return added;
    }
    if (!next) return Unexpected(next.error());
    if (flushing_ && writer_.full()) TRUSS_TRY(store_segment());
    if (!flushing_ && (writer_.full() || stream_.continuity.overdue()))
      TRUSS_TRY(verify_and_store());
  }
  return {};
}

/// A revision's time is its arrival. That is accurate only if a barrier shortly before the arrival
/// showed that the watch was current. Otherwise the segment records the period of uncertainty,
/// whatever caused it: a reconnect, a store outage, a stalled watch or a suspended process.
Result<> Follower::add_change(const Change& change) {
  MonoTime seen = change.arrived;
  const bool late =
      !complete_at_ || seen - *complete_at_ > probe_interval_ * 3 / 2 + 2 * kPromptResponse;
  // A barrier at or after the revision shows that the revision existed before it arrived.
  if (late && !barriers_.empty() && change.revision <= barriers_.front().revision) {
    const Barrier& barrier = barriers_.front();
    seen = std::min(seen, barrier.answered - barrier.asked < kPromptResponse ? barrier.asked
                                                                             : barrier.answered);
  }
  const ObjectHeader& header = writer_.header();
  const Time stamp = std::max(state_.clock.at(seen), last_stamp_);
  if (late && stamp != last_stamp_) {
    const Time since = header.epoch_start != Time()
                           ? header.time
                           : state_.clock.at(barriers_.empty() ? seen : barriers_.front().asked);
    writer_.note(Tag::kUnobserved, since.time_since_epoch().count());
  }
  writer_.stamp(last_stamp_ = stamp);
  for (const std::int64_t lease : change.leases) leases_.on_referenced(lease);
  TRUSS_TRY(writer_.add(change, stamp));
  stream_.continuity.add(change);
  pass_barriers();
  return {};
}

Result<> Follower::check_clock() {
  if (!state_.clock.has_jumped()) return {};
  TRUSS_TRY(verify_and_store());
  begin_epoch();
  return {};
}

/// Begins an epoch, which is a series of segments from one process during which the wall clock does
/// not jump. pass_barriers() sets `epoch_start` once the watch has caught up.
void Follower::begin_epoch() {
  if (state_.clock.has_jumped()) {
    const Time::duration jump = state_.clock.accept_jump();
    context_.monitor.count(&Monitor::Counters::clock_jumps);
    context_.warn("the wall clock jumped " + age_text(std::chrono::abs(jump)) +
                  (jump.count() > 0 ? " forward" : " back") +
                  "; retention is not affected, but later changes get timestamps from the new "
                  "clock, which affects `snapctl restore --at`");
  }
  ObjectHeader& header = writer_.header();
  header.epoch = header.id.number;
  header.epoch_start = {};
  header.clock_step_ms = state_.clock.total_jump().count();
  last_stamp_ = {};
  last_stored_ = {};
}

Result<> Follower::poll_leases(Duration budget) {
  last_request_ = context_.now();
  TRUSS_ASSIGN(const auto ids, source_.lease_ids());
  TRUSS_TRY(feed_.check_unbroken());
  leases_.on_listed(ids, writer_.header().time, context_.now() + budget);
  return {};
}

Result<> Follower::poll_members() {
  last_request_ = context_.now();
  TRUSS_ASSIGN(const std::string members, source_.members());
  TRUSS_TRY(feed_.check_unbroken());
  writer_.note(Tag::kMembers, members);
  return {};
}

/// Looks for a change of authentication between segments, if revisions have arrived.
Result<> Follower::check_access() {
  const ObjectHeader& header = writer_.header();
  const MonoTime asked = context_.now();
  if (header.revision <= std::max(header.access_revision, checked_revision_) ||
      asked < next_access_check_)
    return {};
  last_request_ = asked;
  checked_revision_ = header.revision;
  TRUSS_ASSIGN(const bool due, source_.access_is_due());
  if (due) TRUSS_TRY(confirm_access());
  const MonoTime now = context_.now();
  next_access_check_ = now + std::clamp(kRestPerAccessCheck * (now - asked), kShortestAccessRest,
                                        kLongestAccessRest);
  return {};
}

/// Reads the authentication settings, which confirms the revisions that have been added so far.
Result<> Follower::confirm_access() {
  const auto on_response = [this] { last_request_ = context_.now(); };
  on_response();
  TRUSS_ASSIGN(const Source::Access access, source_.access(on_response));
  on_response();
  TRUSS_TRY(feed_.check_unbroken());
  record_access(access);
  writer_.header().access_revision = writer_.header().revision;
  return {};
}

/// Updates ObjectHeader::access, which is a digest followed by random bytes that mark each change.
/// In an encrypted archive the digest covers only sizes, so that readers cannot guess user names.
void Follower::record_access(const Source::Access& access) {
  const std::string content = short_digest({}, access.content);
  const std::string before = std::exchange(state_.access, content);
  const std::string digest =
      context_.options.key.public_key.empty() ? content : short_digest({}, access.metadata);
  std::string& stored = writer_.header().access;
  if (!stored.starts_with(digest) || (!before.empty() && before != content))
    stored = digest + random_bytes(kShortDigestBytes);
}

/// A proxy with --namespace hides keys, which this detects. An empty cluster cannot be checked, so
/// its first change triggers the check. No revision can be stored before.
Result<> Follower::check_key_space() {
  if (stream_.key_space_checked) return {};
  TRUSS_ASSIGN(const auto snapshot, SnapshotDownload::run(context_, source_));
  TRUSS_TRY(snapshot->check_key_space(source_));
  stream_.key_space_checked = true;
  return {};
}

Result<> Follower::verify_and_store() {
  TRUSS_TRY(confirm_access());
  // A barrier reveals a change that a proxy has hidden from the watch.
  if (writer_.header().revision > writer_.last().revision || !barriers_.empty())
    TRUSS_TRY(check_key_space());
  TRUSS_TRY(stream_.continuity.run(source_));
  TRUSS_TRY(check_observed());
  return store_segment();
}

Result<> Follower::store_segment() {
  ObjectHeader& header = writer_.header();
  header.steady_time = context_.steady_now();
  header.unfenced = state_.appender.unfenced();
  store_failed_ = true;
  if (access_in_doubt_) doubt_access(header);
  TRUSS_ASSIGN(const std::string bytes, writer_.close());
  TRUSS_TRY(state_.appender.append({writer_.last(), writer_.header().previous,
                                    writer_.revision_digests(), writer_.state_checkpoint()},
                                   bytes, [&] { fetch_.cancel_download(); }));
  store_failed_ = false;
  last_stored_ = context_.now();
  context_.monitor.on_segment(writer_.last(), complete_at_);
  return {};
}

}  // namespace truss::archive
