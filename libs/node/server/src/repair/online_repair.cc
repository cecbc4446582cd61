#include "repair/online_repair.h"

#include <algorithm>

#include "truss/bolt/verify.h"
#include "truss/common/check.h"
#include "truss/recovery/record_matching.h"
#include "truss/recovery/unreadable_pages.h"

/// A repair has these steps:
/// 1. note() confirms a reported page, and reports the fault.
/// 2. attempt() asks the peers to pin their databases, which means to keep one state readable.
/// 3. pause_and_pin() pauses the apply loop, and pins this member's own state.
/// 4. rebuild() writes a new file from the intact local records, the peers and the WAL.
/// 5. rebuilt() installs that file, or resumes the apply loop and schedules another attempt.
namespace truss::server {
namespace {

constexpr std::size_t kMaxNotedPages = 1024;
/// Enough to get from the root to the reported page.
constexpr std::uint64_t kConfirmBytes = 1 << 20;

}  // namespace

OnlineRepair::OnlineRepair(Dependencies dependencies)
    : p_(std::move(dependencies)),
      member_(p_.member),
      executor_(p_.peer_rpc.executor()),
      quarantine_(member_.env.files, member_.clock(), member_.config) {}

void OnlineRepair::report(const bolt::Corruption& corruption) {
  executor_.post([this, corruption] { note(corruption); });
}

/// Returns whether the reported page is still corrupt, since a report can be about a file that has
/// been replaced. Both the disk and the page cache are checked, because either can be wrong alone.
bool OnlineRepair::persists(const bolt::Corruption& corruption) const {
  auto pinned = p_.backend.committed();
  if (!pinned) return true;
  const mvcc::DatabaseReaders& readers = pinned->readers();
  return std::ranges::any_of(
      std::array{readers.cached.get(), readers.direct.get()}, [&](File* file) {
        bolt::VerifyPosition position{corruption.bucket, corruption.first};
        if (corruption.bucket.empty()) position = {corruption.first, ""};
        return !bolt::verify_some(pinned->tx(), position, kConfirmBytes, file).corrupt.empty();
      });
}

void OnlineRepair::note(const bolt::Corruption& corruption) {
  TRUSS_CHECK(executor_.is_current());
  const bool known = std::ranges::count(corrupt_, corruption.page, &bolt::Corruption::page) > 0;
  if (known || corrupt_.size() >= kMaxNotedPages) return;
  if (!persists(corruption)) {
    if (corrupt_.empty()) return p_.backend.dismiss_corruption(corruption.page);
    if (unconfirmed_.size() < kMaxNotedPages) unconfirmed_.insert(corruption.page);
    return;
  }
  corrupt_.push_back(corruption);
  if (corrupt_.size() > 1) return;
  const std::string summary = corruption_of(corrupt_).summary;
  member_.health.report(Fault::kCorruption, Condition::kFailing, {.detail = summary});
  if (!member_.config.auto_repair) {
    member_.logger().error(
        "the database is corrupt and --auto-repair is off; restart the member without that flag, "
        "or see docs/guides/repair.md",
        {{"error", summary}});
  } else if (const Result<> admitted = quarantine_.admit(); !admitted) {
    return give_up(admitted.error().message);
  }
  attempt();
}

RepairPeers OnlineRepair::peers() const {
  return {p_.peer_rpc,
          member_.cluster,
          member_.id,
          member_.other_members(),
          member_.poll_timeout(),
          member_.config.request_timeout()};
}

/// The peers pin first, so that they have rarely compacted further than this member.
void OnlineRepair::attempt() {
  TRUSS_CHECK(executor_.is_current());
  if (member_.stopping) return;
  // A snapshot from the leader, a write or a compaction may have replaced the corrupt pages.
  if (std::ranges::none_of(corrupt_, [this](const auto& page) { return persists(page); })) {
    return finish();
  }
  if (!member_.config.auto_repair) return retry("");
  pin_peers(peers(), [this](PeerOffers offers) {
    // The first attempt needs no peer if the page cache still holds the intact page.
    if (attempts_ > 0 && offers.sources.empty() && offers.unreachable > 0) {
      return retry(last_failure_);
    }
    pause_and_pin(std::move(offers));
  });
}

void OnlineRepair::pause_and_pin(PeerOffers offers) {
  p_.pause([this, offers = std::move(offers)]() mutable {
    DatabaseView::pin(p_.backend, p_.store, executor_,
                      [this, offers = std::move(offers)](auto view) mutable {
                        rebuild(std::move(view), std::move(offers));
                      });
  });
}

void OnlineRepair::rebuild(Result<std::shared_ptr<DatabaseView>> view, PeerOffers offers) {
  TRUSS_CHECK(executor_.is_current());
  if (!view) member_.restart_if_alone(view.error().message);
  if (!view) return give_up("the state of the database is unknown: " + view.error().message);
  const auto wal =
      [this, survey = std::make_shared<std::optional<ReplayableWal>>()]() -> const ReplayableWal& {
    if (!*survey) *survey = replayable_wal(member_.env.files, member_.dir.wal);
    return **survey;
  };
  // The sources are this member's intact records, the peers, and the puts in the WAL. A peer at
  // another index can supply the buckets in which the WAL shows no change in between.
  for (RecordSource& source : offers.sources) source = bridged_by_wal(std::move(source), wal);
  offers.sources.insert(offers.sources.begin(), local_source(p_.peer_rpc, "this member", *view));
  if (auto from_wal = matching_source(p_.peer_rpc, member_.env.files, member_.dir.db,
                                      (*view)->state(), {}, member_.dir.wal))
    offers.sources.push_back(*std::move(from_wal));
  DatabaseRebuild::begin(member_.env.for_recovery(), rebuilt_db_path(member_.dir.snap),
                         (*view)->state(), std::move(offers.sources),
                         [this, unreachable = offers.unreachable](auto outcome) {
                           rebuilt(std::move(outcome), unreachable);
                         });
}

void OnlineRepair::rebuilt(DatabaseRebuild::Outcome outcome, std::size_t unreachable) {
  TRUSS_CHECK(executor_.is_current());
  release_peers(peers());
  if (member_.status.has_conflicting_leader) {
    outcome.status = fail(Code::kUnavailable, "the peers' records may belong to another history");
  }
  // Keep the new file's records off the unreadable disk blocks, and set the corrupt pages aside.
  const auto set_aside = outcome.status.and_then([this]() -> Result<std::string> {
    TRUSS_ASSIGN(const auto pinned, p_.backend.committed());
    const DatabaseCorruption damage = corruption_of(corrupt_);
    TRUSS_TRY(vacate_pages(member_.env.files, member_.env.process,
                           rebuilt_db_path(member_.dir.snap),
                           unreadable_pages(pinned.readers().direct.get(), damage)));
    return keep_corrupt_pages(quarantine_, pinned.readers().cached.get(), damage);
  });
  if (set_aside) return install(outcome.records_by_source, *set_aside);
  (void)member_.env.files.remove(rebuilt_db_path(member_.dir.snap));
  const Error& error = set_aside.error();
  // A start can roll back to the previous commit and replay the WAL. Further commits would
  // overwrite that state, so a sole member restarts now.
  if (error.code == Code::kDataLoss) member_.restart_if_alone(corruption_of(corrupt_).summary);
  p_.resume(false);
  const bool peer_may_return = unreachable > 0 && outcome.bucket == schema::BucketId::kKey;
  const bool futile = (error.code == Code::kDataLoss && !peer_may_return) || error.sys_errno == EIO;
  if (futile && ++futile_attempts_ >= kMaxAttempts) return give_up(error.message);
  retry(error.message);
}

void OnlineRepair::install(const std::string& records_by_source, const std::string& set_aside) {
  // The records of the peers may belong to another history.
  if (member_.stopping || member_.health.holds_lost_commit()) return;
  p_.store.install(rebuilt_db_path(member_.dir.snap), [this, records_by_source, set_aside] {
    p_.resume(true);
    executor_.post([this, records_by_source, set_aside] {
      p_.peer_rpc.counts().last_unix_seconds = quarantine_.last_repair_seconds();
      ++p_.peer_rpc.counts().database_repairs;
      member_.logger().warn("repaired the database", {{"error", corruption_of(corrupt_).summary},
                                                      {"records", records_by_source},
                                                      {"set-aside", set_aside}});
      finish();
    });
  });
}

void OnlineRepair::retry(const std::string& why) {
  if (why != last_failure_) {
    last_failure_ = why;
    member_.logger().warn("cannot repair the database yet; retrying", {{"error", why}});
  }
  const Duration pause = member_.config.heartbeat_interval * (2 << std::min(attempts_++, 5));
  executor_.post_at(member_.clock().now() + pause, [this] { attempt(); });
}

void OnlineRepair::finish() {
  TRUSS_CHECK(executor_.is_current());
  // Any report that remained would keep the WAL from being purged.
  for (const bolt::Corruption& gone : corrupt_) p_.backend.dismiss_corruption(gone.page);
  for (const std::uint64_t page : unconfirmed_) p_.backend.dismiss_corruption(page);
  unconfirmed_.clear();
  corrupt_.clear();
  attempts_ = futile_attempts_ = 0;
  last_failure_.clear();
  member_.health.clear(Fault::kCorruption);
}

void OnlineRepair::give_up(const std::string& why) const {
  member_.env.process.fatal(corruption_of(corrupt_).summary +
                            "; the running member cannot repair its database: " + why +
                            "; start the member again to try the other kinds of repair");
}

}  // namespace truss::server
