#include <future>
#include <memory>
#include <mutex>
#include <optional>

#include "truss/apply/applied_state.h"
#include "truss/apply/applier.h"
#include "truss/apply/database_membership.h"
#include "truss/apply/level.h"
#include "truss/apply/membership_applier.h"
#include "truss/apply/offline_apply.h"
#include "truss/auth/nop_tokens.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/space_claims.h"
#include "truss/schema/history.h"

/// Drives the Applier and the MembershipApplier without raft, clients or peers. Two flags decide
/// what an entry changes:
/// - `fresh`: the entry is beyond the database's consistent index. Other entries change only the
///   membership in memory.
/// - `repeated`: the database's keys were rolled back to before the entry, but its members and
///   users were not (see Rollback). The entry then changes only keys, leases and alarms.
namespace truss::apply {
namespace {

/// Remembers the first claim for disk space that was refused. The backend then waits for free
/// space, and closes without its last commit. A tool must fail instead.
class WatchedClaims final : public ForwardingFileSystem, public SpaceClaims {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<> claim(const std::string& path, std::uint64_t end) override {
    const std::lock_guard lock(mutex_);
    if (status_) status_ = claim_space(files_, path, end);
    return status_;
  }
  Result<> permit_rewrite(const std::string& path) override {
    return truss::permit_rewrite(files_, path);
  }
  Result<> status() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }

 private:
  mutable std::mutex mutex_;
  Result<> status_;
};

/// Drives the Applier and the MembershipApplier without raft, clients or peers. An entry is `fresh`
/// if it is beyond the database's consistent index. It is `repeated` if the database already has
/// its effects on members and users, but its keys were rolled back; see Rollback.
class OfflineApplier {
 public:
  /// Without `claims`, the applier waits for free space on a full disk.
  OfflineApplier(const OfflineDatabase& db, const ReplayStart& start,
                 const WatchedClaims* claims = nullptr)
      : db_(db), start_(start), claims_(claims), membership_(start.max_learners) {
    membership_.load(start.membership);
  }
  OfflineApplier(const OfflineApplier&) = delete;
  OfflineApplier& operator=(const OfflineApplier&) = delete;
  ~OfflineApplier() {
    background_->stop();
    if (state_.backend) state_.backend->close();
    backend_executor_->stop();
  }

  /// No quota is set, because it affects only the response to a request.
  Result<> open() {
    Clock& clock = db_.runtime.clock();
    const CompatLevel level = start_.level;
    TRUSS_ASSIGN(state_.backend,
                 mvcc::Backend::open(db_.files, *backend_executor_, clock, db_.process, db_.logger,
                                     {.path = db_.path, .write_term = level >= CompatLevel::k35}));
    TRUSS_TRY(state_.load(*background_, clock, auth::NopTokens::instance(), db_.logger,
                          {.users = {.level = level},
                           .keys = {.compaction_pause = {}, .level = level},
                           .assumed_leases = start_.rollback.leases}));
    applier_.emplace(Applier::Dependencies{level, *state_.store, *state_.lessor, *state_.users,
                                           state_.alarms, *state_.quota, db_.logger,
                                           [this] { return membership_.version(); }});
    cluster_.emplace(membership_, *state_.backend, level);
    if (start_.rollback.clears_alarms) {
      for (const AlarmMember& alarm : state_.alarms.list()) state_.alarms.deactivate(alarm);
    }
    return membership_.recover(*state_.backend);
  }

  Result<> apply(const raft::Entry& entry) {
    TRUSS_TRY(wait_for_room());
    const mvcc::Backend::Hold hold(*state_.backend);
    const bool fresh = entry.index.value() > state_.backend->consistent_index();
    if (const Result<> status = execute(entry, fresh); !status)
      return fail("cannot apply log entry " + std::to_string(entry.index.value()), status.error());
    if (!fresh) return {};
    state_.backend->set_consistent_index(entry.index.value(), entry.term.value());
    membership_.touch();  // The batch must carry the index even if the entry has changed nothing.
    return {};
  }

  std::int64_t revision() const { return state_.store->current_revision(); }

  /// Waits for all compactions, so that the result does not depend on how far they have come.
  Result<snap::V2Membership> finish() {
    const auto done = std::make_shared<std::promise<Result<>>>();
    std::future<Result<>> compacted = done->get_future();
    // Repeating the last compaction is a barrier: it is rejected only after the running ones end.
    (void)state_.store->compact(state_.store->compact_revision(),
                                [done](Result<> result) { done->set_value(std::move(result)); });
    TRUSS_TRY(wait_for(compacted));
    TRUSS_TRY(only_corruption(compacted.get()));
    return membership_.document();
  }

 private:
  Result<> space() const { return claims_ != nullptr ? claims_->status() : Result<>(); }

  /// Waits until `event` is ready, or until the disk is full.
  template <class T>
  Result<> wait_for(const std::future<T>& event) {
    const auto ends_within = [&](Duration time) {
      return event.wait_for(time) == std::future_status::ready || !space();
    };
    const auto block = [&] {
      while (!ends_within(std::chrono::milliseconds(50))) continue;
    };
    background_->wait([&] { return ends_within({}); }, block);
    return space();
  }

  Result<> wait_for_room() {
    if (state_.backend->has_room()) return space();
    const auto room = std::make_shared<std::promise<void>>();
    const std::future<void> has_room = room->get_future();
    state_.backend->when_room([room] { room->set_value(); });
    return wait_for(has_room);
  }

  /// Ignores all errors except corruption. They are rejections that every member also made.
  template <class T>
  static Result<> only_corruption(const Result<T>& result) {
    if (result || result.error().code != Code::kCorruption) return {};
    return Unexpected(result.error());
  }

  Result<> execute(const raft::Entry& entry, bool fresh) {
    const bool repeated = entry.index <= start_.rollback.from;
    if (fresh && !repeated && !cluster_->attached()) TRUSS_TRY(cluster_->attach());
    if (entry.type != raft::EntryType::kNormal) {
      if (repeated) return {};
      TRUSS_ASSIGN(const MemberChange change, decode_member_change(entry));
      return only_corruption(cluster_->apply(change));
    }
    if (entry.data.empty()) return {};
    TRUSS_ASSIGN(const LogRequest request, decode_log_request(entry.data.view()));
    if (MembershipApplier::handles(request)) {
      if (!repeated) cluster_->apply(request, fresh);
      return {};
    }
    if (!fresh || (repeated && std::holds_alternative<auth::Request>(request.op))) return {};
    if (const auto* compaction = std::get_if<CompactionRequest>(&request.op)) {
      applier_->compact(*compaction, [](const Applier::Answer&) {});
      return {};
    }
    mvcc::ResponseReads unread(mvcc::ResponseReads::Mode::kSkip);
    return only_corruption(applier_->apply(request, entry.index, &unread));
  }

  const OfflineDatabase& db_;
  const ReplayStart& start_;
  const WatchedClaims* const claims_;
  std::unique_ptr<Executor> backend_executor_ = db_.runtime.make_executor("backend");
  std::unique_ptr<Executor> background_ = db_.runtime.make_executor("watch");
  AppliedState state_;
  Membership membership_;
  std::optional<Applier> applier_;
  std::optional<MembershipApplier> cluster_;
};

}  // namespace

Result<snap::V2Membership> replay_offline(const OfflineDatabase& db, const ReplayStart& start,
                                          std::span<const raft::Entry> entries) {
  OfflineApplier applier(db, start);
  TRUSS_TRY(applier.open());
  for (const raft::Entry& entry : entries) TRUSS_TRY(applier.apply(entry));
  return applier.finish();
}

Result<> apply_offline(const OfflineDatabase& db, const EntrySource& entries,
                       const Rollback& rollback, const RevisionObserver& observe) {
  // First find the compatibility level: that of the database, raised by any cluster version in the
  // entries. This takes an extra pass over the entries.
  DirectoryLevel found;
  TRUSS_ASSIGN(found.db, read_db_summary(db.files, db.path));
  TRUSS_ASSIGN(found.level, decide_level({}, found.db, "", db.path));
  found.level_known = !found.db.membership.cluster_version.empty();
  TRUSS_TRY(
      entries([&](const raft::Entry& entry) { return raise_level({}, {entry}, db.path, found); }));
  const ReplayStart start{
      .level = found.level, .membership = membership_of(found.db), .rollback = rollback};
  WatchedClaims files(db.files);
  const OfflineDatabase watched{db.runtime, files, db.process, db.logger, db.path};
  {
    OfflineApplier applier(watched, start, &files);
    TRUSS_TRY(applier.open());
    const auto apply_entry = [&](const raft::Entry& entry) -> Result<> {
      TRUSS_TRY(applier.apply(entry));
      if (observe) observe(entry.index, applier.revision());
      return {};
    };
    TRUSS_TRY(entries(apply_entry));
    TRUSS_TRY(applier.finish());
  }
  return files.status();  // The applier's destructor has made the last commit.
}

Result<std::int64_t> bump_database(const OfflineDatabase& db, std::uint64_t bump) {
  TRUSS_ASSIGN(const auto file,
               bolt::DB::open(db.files, db.path, {.low_memory = true, .page_checksums = false},
                              [&](std::string_view why) { db.process.fatal(why); }));
  std::int64_t from = 0;
  {
    TRUSS_ASSIGN(bolt::Tx tx, file->begin_read());
    TRUSS_ASSIGN(from, schema::current_revision(tx));
  }
  std::int64_t revision = 0;
  // Commit twice, so that both roots of the file have the bump.
  for (int commits = 0; commits < 2; ++commits) {
    TRUSS_ASSIGN(bolt::Tx tx, file->begin_write());
    TRUSS_ASSIGN(revision, schema::bump_revision(tx, from, bump));
    TRUSS_TRY(tx.commit());
  }
  return revision;
}

}  // namespace truss::apply
