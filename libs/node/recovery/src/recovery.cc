#include "truss/recovery/recovery.h"

#include <algorithm>

#include "renamed_files.h"
#include "truss/recovery/forecast.h"
#include "truss/recovery/table.h"

namespace truss::recovery {
namespace {

/// A repair can take the database back to an earlier state, which discards the only copy of later
/// writes if the WAL has lost them. Returns the refusal that would follow the repair in any case.
Result<> check_start_after_repair(const DirectoryFacts& facts, const Settings& config,
                                  const Services& env, ExtensionDesk& desk) {
  const DatabaseFault& fault = *facts.database_fault;
  if (fault.wal.intact) return {};
  const auto state = rehearse_database_repair(fault, config, env, desk);
  if (!state) return {};  // The repair then succeeds with the help of peers, or changes nothing.
  const DirectoryFacts after = facts_after_repair(facts, *state, config, env);
  const RecoveryCase& row = decide_recovery(after, config);
  const bool no_copy =
      after.wal_repair && after.wal_repair->obstacle() == WalRepair::Obstacle::kNoCopy;
  if (row.action != RecoveryCase::Action::kRefuse || (!no_copy && !fault.peers.empty())) return {};
  return Unexpected(row.refusal(after, config));
}

/// Returns the forecast for the directory as wal::finish_rewrite() would leave it.
StartForecast forecast_after_rewrite(const Settings& config, const Services& env,
                                     bool undecodable) {
  const std::string dir = config.dir().wal;
  auto old = wal::list_segments(env.files, dir).value_or(std::vector<wal::SegmentName>());
  old.resize(wal::count_superseded(old));
  RenamedFiles files(env.files, dir);
  for (const auto& name : old)
    files.show_as(name.file_name(), name.file_name() + wal::kCorruptSuffix);
  Services after{env.runtime, files, env.logger, env.process};
  after.identify_file = env.identify_file;
  return forecast_start(config, after, undecodable);
}

}  // namespace

Result<Verdict> Recovery::run() {
  using enum RecoveryCase::Action;
  for (DirectoryFacts facts = inspect_directory(config_, env_, helper_, progress_);;) {
    const RecoveryCase& row = decide_recovery(facts, config_);
    // The last line of a member that refuses to start gives the reason.
    if (row.action == kRefuse) return Unexpected(row.refusal(facts, config_));
    env_.logger.info("inspected the data directory", {{"case", std::string_view(row.name)}});
    if (row.action == kStart) return start(std::move(facts));
    if (row.action == kFinishRewrite) {
      TRUSS_TRY(wal::finish_rewrite(env_.files, config_.dir().wal));
    } else if (row.action == kAcceptRollback) {
      progress_.cluster_rolled_back = true;
    } else if (row.action == kRepairDatabase) {
      facts.wal_repair.reset();  // The rehearsal reads the entries again.
      TRUSS_TRY(check_start_after_repair(facts, config_, env_, desk_));
      TRUSS_TRY(rebuild_database(facts));
    } else {
      TRUSS_TRY(facts.wal_repair->ask_peers(env_, desk_, facts.restored_backup));
      if (facts.wal_repair->obstacle() != WalRepair::Obstacle::kNone) continue;
      TRUSS_TRY(rewrite_wal(*facts.wal_repair));
    }
    facts = {Verdict()};  // Two copies of a large WAL's entries may not fit into memory.
    facts = inspect_directory(config_, env_, helper_, progress_);
  }
}

bool Recovery::learn_from(const Error& error, bool undecodable) {
  progress_.start_error = error;
  progress_.undecodable = undecodable;
  return std::exchange(found_usable_, false);
}

Result<Verdict> Recovery::start(DirectoryFacts facts) {
  TRUSS_TRY(remove_stale_record(facts));
  if (facts.wal_repair) warn_of_copy(*facts.wal_repair);
  found_usable_ = true;
  return std::move(facts.opening);
}

Result<> Recovery::rewrite_wal(const WalRepair& repair) {
  if (repair.is_copy()) warn_of_copy(repair);
  TRUSS_TRY(repair.write(env_));
  ++desk_.counts().wal_repairs;
  progress_.wal_rewritten = true;
  return {};
}

Result<> Recovery::rebuild_database(const DirectoryFacts& facts) {
  TRUSS_TRY(remove_stale_record(facts));
  TRUSS_TRY(repair_database(*facts.database_fault, config_, env_, desk_));
  progress_ = {.verify_all = progress_.verify_all,
               .cluster_rolled_back = progress_.cluster_rolled_back,
               .database_repairs = progress_.database_repairs + 1};
  return {};
}

/// Once the database has checksums, nothing would show that the record is stale.
Result<> Recovery::remove_stale_record(const DirectoryFacts& facts) {
  if (!facts.stale_record) return {};
  const DataDir dir = config_.dir();
  if (facts.record_is_ahead) {
    env_.logger.warn(
        "the WAL is older than its sync record, but another program has written the database "
        "since; removing the record and starting on the files as they are",
        {{"path", dir.wal}});
  }
  TRUSS_TRY(env_.files.remove(join_path(dir.wal, wal::kSyncRecordName)));
  return env_.files.sync_dir(dir.wal);
}

void Recovery::warn_of_copy(const WalRepair& repair) {
  env_.logger.warn(
      "the data directory is a copy or a restored backup whose WAL is older than its sync record; "
      "starting without the later writes",
      {{"path", config_.dir().wal},
       {"lost", repair.has_lost() ? repair.lost_text() : "no entries"}});
}

Result<> repair_data_dir(const Settings& config, const Services& env, bool undecodable) {
  ExtensionDesk desk(env);
  Recovery recovery(config, env, desk.executor(), desk,
                    {.verify_all = true, .undecodable = undecodable});
  return recovery.run().map([](const Verdict&) {});
}

StartForecast forecast_start(const Settings& config, const Services& env, bool undecodable) {
  using enum RecoveryCase::Action;
  using enum StartForecast::Outcome;
  ExtensionDesk desk(env);
  DirectoryFacts facts = inspect_directory(config, env, desk.executor(),
                                           {.verify_all = true, .undecodable = undecodable});
  const RecoveryCase* row = &decide_recovery(facts, config);
  StartForecast forecast{row->action == kStart ? kStarts : kRepairs, {row->name}};
  const auto conclude = [&](StartForecast::Outcome outcome, std::string detail) {
    return StartForecast{outcome, forecast.cases, std::move(detail)};
  };
  if (row->action == kFinishRewrite) {
    StartForecast after = forecast_after_rewrite(config, env, undecodable);
    after.cases.insert(after.cases.begin(), row->name);
    return after.outcome == kStarts ? forecast : after;
  }
  if (row->action == kRepairDatabase) {
    const DatabaseFault& fault = *facts.database_fault;
    const auto state = rehearse_database_repair(fault, config, env, desk);
    if (!state)
      return conclude(fault.peers.empty() ? kRefuses : kNeedsPeers, state.error().message);
    forecast.last_index = std::max(fault.wal.last, raft::Index(state->index));
    facts = facts_after_repair(facts, *state, config, env);
    row = &decide_recovery(facts, config);
    if (row->action != kStart) forecast.cases.emplace_back(row->name);
  }
  if (row->action == kAcceptRollback)
    return conclude(kStartsIncomplete, facts.wal_repair->lost_text());
  const auto& repair = facts.wal_repair;
  if (row->action == kRefuse) {
    const bool discards = repair && !repair->salvage_keeps_more();
    return {kRefuses, forecast.cases, row->refusal(facts, config).message,
            discards ? repair->kept_end().index : raft::Index()};
  }
  if (repair) {
    if (repair->has_lost()) {
      return conclude(repair->gives_up() ? kStartsIncomplete : kNeedsPeers, repair->lost_text());
    }
    forecast.last_index = repair->kept_end().index;
  }
  if (facts.marked_behind) return conclude(kNeedsPeers, "the member has lost data earlier");
  return forecast;
}

}  // namespace truss::recovery
