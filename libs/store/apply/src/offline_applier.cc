#include "apply/offline_applier.h"

#include <future>
#include <memory>
#include <optional>

#include "apply/applier.h"
#include "apply/auth_records.h"
#include "apply/membership_applier.h"
#include "members/level.h"
#include "snapshots/database_membership.h"
#include "truss/auth/nop_tokens.h"
#include "truss/schema/history.h"

namespace truss::server {
namespace {

/// Drives an Applier without raft, clients or peers.
class OfflineApplier {
 public:
  OfflineApplier(const OfflineDatabase& db, const ReplayStart& start)
      : db_(db), level_(start.level), membership_(start.max_learners) {
    membership_.load(start.membership);
  }
  OfflineApplier(const OfflineApplier&) = delete;
  OfflineApplier& operator=(const OfflineApplier&) = delete;
  ~OfflineApplier() {
    background_->stop();
    if (backend_) backend_->close();
    backend_executor_->stop();
  }

  Result<> open() {
    Clock& clock = db_.runtime.clock();
    TRUSS_ASSIGN(backend_,
                 mvcc::Backend::open(db_.files, *backend_executor_, clock, db_.process, db_.logger,
                                     {.path = db_.path, .write_term = level_ >= CompatLevel::k35}));
    auth_records_ = std::make_unique<AuthRecords>(*backend_);
    auth_ = std::make_unique<auth::AuthStore>(*auth_records_, auth::NopTokens::instance(),
                                              db_.logger, auth::StoreOptions{.level = level_});
    TRUSS_TRY(auth_->recover());
    lessor_ = std::make_unique<lease::Lessor>(*backend_, clock, lease::LessorOptions{});
    TRUSS_TRY(lessor_->restore());
    TRUSS_ASSIGN(store_, mvcc::Store::open(*backend_, *background_, clock, db_.logger,
                                           {.compaction_pause = {}, .level = level_}));
    store_->set_lease_links(lessor_.get());
    TRUSS_TRY(alarms_.load(*backend_));
    // The quota affects only the response to a request, never its result.
    quota_ = std::make_unique<Quota>(*backend_, -1);
    applier_ = std::make_unique<Applier>(Applier::Parts{level_, *store_, *lessor_, *auth_, alarms_,
                                                        *quota_, db_.logger,
                                                        [this] { return membership_.version(); }});
    cluster_.emplace(membership_, *backend_, level_);
    return membership_.recover(*backend_);
  }

  Result<> apply(const raft::Entry& entry) {
    backend_->wait_for_room();
    const mvcc::Backend::Hold hold(*backend_);
    const bool fresh = entry.index.value() > backend_->consistent_index();
    if (fresh && !cluster_->attached()) TRUSS_TRY(cluster_->attach());
    TRUSS_TRY(entry.type == raft::EntryType::kNormal ? apply_normal(entry, fresh)
                                                     : apply_conf_change(entry));
    if (!fresh) return {};
    backend_->set_consistent_index(entry.index.value(), entry.term.value());
    membership_.touch();  // The batch must carry the index even if the entry has changed nothing.
    return {};
  }

  /// Waits for all compactions, so that the result does not depend on how far they have come.
  Result<snap::V2Membership> finish() {
    const auto done = std::make_shared<std::promise<Result<>>>();
    std::future<Result<>> compacted = done->get_future();
    (void)store_->compact(store_->compact_revision(),
                          [done](Result<> result) { done->set_value(std::move(result)); });
    background_->wait([&] { return compacted.wait_for(Duration{}) == std::future_status::ready; },
                      [&] { compacted.wait(); });
    TRUSS_TRY(only_corruption(compacted.get()));
    return membership_.document();
  }

 private:
  /// A request that is rejected here was rejected by every member.
  template <class T>
  static Result<> only_corruption(const Result<T>& result) {
    if (result || result.error().code != Code::kCorruption) return {};
    return Unexpected(result.error());
  }

  Result<> apply_normal(const raft::Entry& entry, bool fresh) {
    if (entry.data.empty()) return {};
    TRUSS_ASSIGN(const LogRequest request, decode_log_request(entry.data.view()));
    if (const std::string version = version_set_by(request); !version.empty()) {
      cluster_->set_version(version);
    } else if (!cluster_->set_attributes(request) && fresh) {
      return apply_to_data(request, entry.index);
    }
    return {};
  }

  Result<> apply_to_data(const LogRequest& request, raft::Index index) {
    if (const auto* downgrade = std::get_if<DowngradeInfoSet>(&request.op)) {
      membership_.set_downgrade(downgrade->info);
      return {};
    }
    if (const auto* compaction = std::get_if<CompactionRequest>(&request.op)) {
      applier_->compact(*compaction, [](const Applier::Answer&) {});
      return {};
    }
    mvcc::ResponseReads unread(mvcc::ResponseReads::Mode::kSkip);
    return only_corruption(applier_->apply(request, index, &unread));
  }

  /// A change that is rejected here was rejected by every member.
  Result<> apply_conf_change(const raft::Entry& entry) {
    TRUSS_ASSIGN(const MemberChange change, decode_member_change(entry));
    (void)cluster_->apply(change);
    return {};
  }

  const OfflineDatabase& db_;
  const CompatLevel level_;
  std::unique_ptr<Executor> backend_executor_ = db_.runtime.make_executor("backend");
  std::unique_ptr<Executor> background_ = db_.runtime.make_executor("watch");
  std::unique_ptr<mvcc::Backend> backend_;
  std::unique_ptr<AuthRecords> auth_records_;
  std::unique_ptr<auth::AuthStore> auth_;
  std::unique_ptr<lease::Lessor> lessor_;
  std::unique_ptr<mvcc::Store> store_;
  Alarms alarms_;
  std::unique_ptr<Quota> quota_;
  Membership membership_;
  std::unique_ptr<Applier> applier_;
  std::optional<MembershipApplier> cluster_;
};

}  // namespace

Result<snap::V2Membership> replay_offline(const OfflineDatabase& db, const ReplayStart& start,
                                          std::span<const raft::Entry> entries) {
  OfflineApplier applier(db, start);
  TRUSS_TRY(applier.open());
  for (const raft::Entry& entry : entries) {
    if (const Result<> applied = applier.apply(entry); !applied) {
      return fail("cannot apply log entry " + std::to_string(entry.index.value()), applied.error());
    }
  }
  return applier.finish();
}

Result<> apply_offline(const OfflineDatabase& db, const std::vector<raft::Entry>& entries) {
  DirectoryLevel verdict;
  TRUSS_ASSIGN(verdict.db, read_db_summary(db.files, db.path));
  TRUSS_ASSIGN(verdict.level, decide_level({}, verdict.db, "", db.path));
  verdict.level_known = !verdict.db.membership.cluster_version.empty();
  TRUSS_TRY(raise_level({}, entries, db.path, verdict));
  TRUSS_TRY(replay_offline(db, {.level = verdict.level, .membership = membership_of(verdict.db)},
                           entries));
  return {};
}

Result<std::int64_t> bump_database(const OfflineDatabase& db, std::uint64_t bump) {
  TRUSS_ASSIGN(const auto file,
               bolt::DB::open(db.files, db.path, {.low_memory = true},
                              [&](std::string_view why) { db.process.fatal(why); }));
  std::int64_t from = 0;
  {
    TRUSS_ASSIGN(bolt::Tx tx, file->begin_read());
    TRUSS_ASSIGN(from, schema::current_revision(tx));
  }
  std::int64_t revision = 0;
  for (int commits = 0; commits < 2; ++commits) {
    TRUSS_ASSIGN(bolt::Tx tx, file->begin_write());
    TRUSS_ASSIGN(revision, schema::bump_revision(tx, from, bump));
    TRUSS_TRY(tx.commit());
  }
  return revision;
}

}  // namespace truss::server
