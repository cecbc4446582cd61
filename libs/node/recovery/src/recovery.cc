#include "truss/recovery/recovery.h"

#include <algorithm>

#include "renamed_files.h"
#include "truss/recovery/forecast.h"
#include "truss/recovery/table.h"

namespace truss::recovery {
namespace {

using enum StartForecast::Outcome;

/// The only interpreter of the table. `steps` is a Recovery, which carries the actions out, or a
/// Rehearsal, which predicts them. Each action replaces `found` with the state that it leads to.
template <class Steps>
Result<> follow_table(Inspection& found, const Settings& config, Steps& steps) {
  for (;;) {
    const Facts facts = found.facts(config);
    const Row& row = decide_recovery(facts);
    steps.enter(row);
    switch (row.action) {
      case Action::kRefuse:
        return Unexpected(refusal_for(row.id, found, config));
      case Action::kStart:
        return steps.start(found);
      case Action::kFinishRewrite:
        TRUSS_TRY(steps.finish_rewrite(found));
        break;
      case Action::kAcceptRollback:
        steps.accept_rollback(found);
        break;
      case Action::kRepairDatabase:
        found.wal_repair.reset();  // The rehearsal of the repair reads the entries again.
        TRUSS_TRY(steps.rebuild_database(found));
        break;
      case Action::kRewriteWal:
        TRUSS_TRY(steps.rewrite_wal(found));
        break;
    }
  }
}

/// Predicts the result of each action without the help of peers, and writes nothing.
class Rehearsal {
 public:
  Rehearsal(const Settings& config, const Services& env, ExtensionDesk& desk, bool undecodable)
      : config_(config),
        files_(env.files, config.dir().wal),
        env_{env.runtime, files_, env.logger, env.process},
        desk_(desk),
        progress_{.verify_all = true, .undecodable = undecodable} {
    env_.identify_file = env.identify_file;
  }

  StartForecast run() {
    Inspection found = inspect();
    out_.opens = found.opening.has_value();
    const Result<> started = follow_table(found, config_, *this);
    if (started) return out_;
    const bool waits =
        out_.cases.back() == Case::kCorruptDatabase && !found.database_fault->peers.empty();
    conclude(waits ? kNeedsPeers : kRefuses, started.error().message);
    if (found.wal_repair && !found.wal_repair->salvage_keeps_more())
      out_.last_index = found.wal_repair->kept_end().index;
    return out_;
  }

  void enter(const Row& row) {
    // A start after a repair goes without saying, unless the repair has left a loss unexplained.
    const bool ordinary =
        row.action == Action::kStart && row.id != Case::kCopy && row.id != Case::kCatchingUp;
    if (out_.cases.empty() || row.action != Action::kStart ||
        (!ordinary && out_.cases.back() == Case::kInterruptedRepair))
      out_.cases.push_back(row.id);
    if (row.action != Action::kStart) out_.outcome = std::max(out_.outcome, kRepairs);
  }
  Result<> start(const Inspection& found) {
    if (found.wal_repair) note_result(*found.wal_repair);
    if (found.marker == Facts::Marker::kBehind && out_.outcome <= kRepairs)
      conclude(kNeedsPeers, "the member has lost data earlier");
    return {};
  }
  Result<> finish_rewrite(Inspection& found) {
    TRUSS_ASSIGN(auto old, wal::list_segments(files_, config_.dir().wal));
    old.resize(wal::count_superseded(old));
    for (const wal::SegmentName& name : old)
      files_.show_as(name.file_name(), name.file_name() + wal::kCorruptSuffix);
    found = inspect();
    return {};
  }
  void accept_rollback(Inspection& found) {
    conclude(kStartsIncomplete, found.wal_repair->lost_text());
    found = usable_after(found, found.wal_repair->identity());
  }
  Result<> rewrite_wal(Inspection& found) {
    note_result(*found.wal_repair);
    found = usable_after(found, found.wal_repair->identity());
    return {};
  }
  Result<> rebuild_database(Inspection& found) {
    TRUSS_ASSIGN(found, after_database_repair(found));
    return {};
  }
  Result<Inspection> after_database_repair(const Inspection& found) {
    const DatabaseFault& fault = *found.database_fault;
    TRUSS_ASSIGN(const auto state, rehearse_database_repair(fault, config_, env_, desk_));
    out_.last_index = std::max(fault.wal.last, raft::Index(state.index));
    return inspect_after_repair(found, state, config_, env_);
  }

 private:
  Inspection inspect() { return inspect_directory(config_, env_, desk_.executor(), progress_); }
  void conclude(StartForecast::Outcome outcome, std::string detail) {
    out_ = {outcome, out_.cases, std::move(detail), {}, out_.opens};
  }
  void note_result(const WalRepair& repair) {
    out_.last_index = repair.kept_end().index;
    if (repair.has_lost())
      conclude(repair.gives_up() ? kStartsIncomplete : kNeedsPeers, repair.lost_text());
  }

  const Settings& config_;
  RenamedFiles files_;
  Services env_;
  ExtensionDesk& desk_;
  const RecoveryProgress progress_;
  StartForecast out_{kStarts};
};

}  // namespace

Result<Verdict> Recovery::run() {
  Inspection found = inspect_directory(config_, env_, helper_, progress_);
  TRUSS_TRY(follow_table(found, config_, *this));
  return std::move(found.opening);
}

bool Recovery::learn_from(const Error& error, Stage stage) {
  progress_.start_error = error;
  progress_.undecodable = stage == Stage::kLoading && error.code == Code::kCorruption;
  return std::exchange(found_usable_, false);
}

void Recovery::enter(const Row& row) {
  // The last line of a member that refuses to start gives the reason.
  if (row.action == Action::kRefuse) return;
  env_.logger.info("inspected the data directory", {{"case", std::string_view(row.name)}});
}

Result<> Recovery::start(const Inspection& found) {
  TRUSS_TRY(remove_stale_record(found));
  if (found.wal_repair) warn_of_copy(*found.wal_repair);
  found_usable_ = true;
  return {};
}

Result<> Recovery::finish_rewrite(Inspection& found) {
  TRUSS_TRY(wal::finish_rewrite(env_.files, config_.dir().wal));
  inspect_again(found);
  return {};
}

void Recovery::accept_rollback(Inspection& found) {
  progress_.cluster_rolled_back = true;
  inspect_again(found);
}

Result<> Recovery::rewrite_wal(Inspection& found) {
  WalRepair& repair = *found.wal_repair;
  TRUSS_TRY(repair.ask_peers(env_, desk_, found.restored_backup));
  if (repair.obstacle() != WalRepair::Obstacle::kNone) return {};
  if (repair.is_copy()) warn_of_copy(repair);
  TRUSS_TRY(repair.write(env_));
  ++desk_.counts().wal_repairs;
  progress_.wal_rewritten = true;
  inspect_again(found);
  return {};
}

Result<> Recovery::rebuild_database(Inspection& found) {
  TRUSS_TRY(check_start_after_repair(found));
  TRUSS_TRY(remove_stale_record(found));
  TRUSS_TRY(repair_database(*found.database_fault, config_, env_, desk_));
  progress_ = {.verify_all = progress_.verify_all,
               .cluster_rolled_back = progress_.cluster_rolled_back,
               .database_repairs = progress_.database_repairs + 1};
  inspect_again(found);
  return {};
}

void Recovery::inspect_again(Inspection& found) {
  found = {Verdict()};  // Two copies of a large WAL's entries may not fit into memory.
  found = inspect_directory(config_, env_, helper_, progress_);
}

/// A repair can take the database back to an earlier state, which discards the only copy of later
/// writes if the WAL has lost them. Returns the refusal that would follow the repair in any case.
Result<> Recovery::check_start_after_repair(const Inspection& found) {
  if (found.database_fault->wal.intact) return {};
  Rehearsal rehearsal(config_, env_, desk_, false);
  Result<Inspection> after = rehearsal.after_database_repair(found);
  if (!after) return {};  // The repair then succeeds with the help of peers, or changes nothing.
  const bool peers_may_help =
      !found.database_fault->peers.empty() && after->facts(config_).wal != Facts::Wal::kNoCopy;
  return peers_may_help ? Result<>() : follow_table(*after, config_, rehearsal);
}

/// Once the database has checksums, nothing would show that the record is stale.
Result<> Recovery::remove_stale_record(const Inspection& found) {
  if (!found.stale_record) return {};
  const DataDir dir = config_.dir();
  if (found.record_is_ahead) {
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
  ExtensionDesk desk(env);
  return Rehearsal(config, env, desk, undecodable).run();
}

}  // namespace truss::recovery
