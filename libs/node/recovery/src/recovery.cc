#include "truss/recovery/recovery.h"

#include <algorithm>

#include "renamed_files.h"
#include "truss/datadir/sealed_wal.h"
#include "truss/recovery/commit_proof.h"
#include "truss/recovery/inspection.h"

namespace truss::recovery {
namespace {

using enum StartForecast::Outcome;

/// Runs the recovery table (table.cc), which maps the state of a data directory, `found`, to the
/// next action, until the member starts or refuses. `steps` is a Recovery, which carries the
/// actions out, or a Rehearsal, which predicts them. Each action updates `found`.
template <class Steps>
Result<> follow_table(Inspection& found, const Settings& config, Steps& steps) {
  for (;;) {
    const TableInputs inputs = found.table_inputs(config);
    const Row& row = decide_recovery(inputs);
    steps.enter(row);
    switch (row.action) {
      case Action::kRefuse:
        return Unexpected(rejection_for(row.id, found, config));
      case Action::kStart: {
        TRUSS_ASSIGN(const bool started, steps.start(found));
        if (started) return {};
        break;
      }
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
  Rehearsal(const Settings& config, const Services& env, PeerRpcService& peer_rpc, bool undecodable)
      : config_(config),
        files_(env.files, config.dir().wal),
        env_{env.runtime, files_, env.logger, env.process},
        peer_rpc_(peer_rpc),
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

  /// Records the row in the forecast.
  void enter(const Row& row) {
    // A start is listed if it is the first row. It is also listed if it reports lost data and
    // follows an interrupted repair, whose own row does not show that loss.
    const bool ordinary = row.action == Action::kStart && row.id != Case::kCatchingUp;
    if (out_.cases.empty() || row.action != Action::kStart ||
        (!ordinary && out_.cases.back() == Case::kInterruptedRepair))
      out_.cases.push_back(row.id);
    if (row.action != Action::kStart) out_.outcome = std::max(out_.outcome, kRepairs);
  }
  Result<bool> start(const Inspection& found) {
    if (found.marker == TableInputs::Marker::kBehind && out_.outcome <= kRepairs)
      conclude(kNeedsPeers, "the member has lost data earlier");
    return true;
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
    record_result(*found.wal_repair);
    found = usable_after(found, found.wal_repair->identity());
    return {};
  }
  Result<> rebuild_database(Inspection& found) {
    if (found.database_fault->proves_lost_end)
      conclude(kNeedsPeers, "the WAL ends before the last entry that the database has applied");
    TRUSS_ASSIGN(found, after_database_repair(found));
    return {};
  }
  Result<Inspection> after_database_repair(const Inspection& found) {
    const DatabaseFault& fault = *found.database_fault;
    TRUSS_ASSIGN(const auto state, rehearse_database_repair(fault, config_, env_, peer_rpc_));
    out_.last_index = std::max(fault.wal.last, raft::Index(state.index));
    return inspect_after_repair(found, state, config_, env_);
  }

 private:
  Inspection inspect() { return inspect_directory(config_, env_, progress_); }
  void conclude(StartForecast::Outcome outcome, std::string detail) {
    out_ = {outcome, out_.cases, std::move(detail), {}, out_.opens};
  }
  void record_result(const WalRepair& repair) {
    if (repair.has_lost())
      conclude(repair.gives_up() ? kStartsIncomplete : kNeedsPeers, repair.lost_text());
    out_.last_index = repair.kept_end().index;
  }

  const Settings& config_;
  RenamedFiles files_;
  Services env_;
  PeerRpcService& peer_rpc_;
  const RecoveryProgress progress_;
  StartForecast out_{kStarts};
};

/// Carries out the actions of the table.
class Recovery {
 public:
  Recovery(const Settings& config, const Services& env, PeerRpcService& peer_rpc,
           const StartSteps& steps)
      : config_(config), env_(env), peer_rpc_(peer_rpc), steps_(steps) {}

  Result<> run(RecoveryProgress progress) {
    progress_ = std::move(progress);
    Inspection found = inspect_directory(config_, env_, progress_);
    // The peers keep a report only in memory, so each refused start repeats it.
    if (found.lost_commit && !config_.force_new_cluster)
      notify_peers(*found.lost_commit, config_, peer_rpc_);
    return follow_table(found, config_, *this);
  }

  void enter(const Row& row) {
    // The last line of a member that refuses to start gives the reason.
    if (row.action == Action::kRefuse) return;
    env_.logger.info("inspected the data directory", {{"case", std::string_view(row.name)}});
  }

  /// Returns false if the start has failed. `found` then includes that failure.
  Result<bool> start(Inspection& found) {
    TRUSS_TRY(remove_stale_record(found));
    if (config_.force_new_cluster) {
      // Later snapshots describe the history that the operator has given up.
      const raft::Index applied(found.opening->db.meta.consistent_index);
      TRUSS_TRY(set_later_snapshots_aside(config_.dir(), env_.files, applied));
    }
    Result<> started = steps_.open(*std::move(found.opening));
    const bool loads = started && steps_.load;
    if (loads) started = steps_.load();
    if (started) return true;
    progress_.start_error = started.error();
    progress_.undecodable = loads && started.error().code == Code::kCorruption;
    inspect_again(found);
    return false;
  }

  Result<> finish_rewrite(Inspection& found) {
    TRUSS_TRY(wal::finish_rewrite(env_.files, config_.dir().wal));
    inspect_again(found);
    return {};
  }

  void accept_rollback(Inspection& found) {
    progress_.cluster_rolled_back = true;
    inspect_again(found);
  }

  Result<> rewrite_wal(Inspection& found) {
    WalRepair& repair = *found.wal_repair;
    TRUSS_TRY(repair.query_peers(env_, peer_rpc_, found.restored_backup));
    if (repair.obstacle() != WalRepair::Obstacle::kNone) return {};
    TRUSS_TRY(repair.write(env_));
    ++peer_rpc_.counts().wal_repairs;
    progress_.wal_rewritten = true;
    inspect_again(found);
    return {};
  }

  Result<> rebuild_database(Inspection& found) {
    TRUSS_TRY(check_start_after_repair(found));
    TRUSS_TRY(remove_stale_record(found));
    TRUSS_TRY(repair_database(*found.database_fault, config_, env_, peer_rpc_));
    progress_ = {.verify_all = progress_.verify_all,
                 .cluster_rolled_back = progress_.cluster_rolled_back,
                 .database_repairs = progress_.database_repairs + 1};
    inspect_again(found);
    return {};
  }

 private:
  void inspect_again(Inspection& found) {
    found = {OpenPlan()};  // Two copies of a large WAL's entries may not fit into memory.
    found = inspect_directory(config_, env_, progress_);
  }

  /// A repair can take the database back to an earlier state, which discards the only copy of later
  /// writes if the WAL has lost them. This function therefore rehearses the repair first, and fails
  /// if the member would refuse to start afterwards, whatever its peers have.
  Result<> check_start_after_repair(const Inspection& found) {
    const ReplayableWal& wal = found.database_fault->wal;
    if (wal.intact && !found.is_cut_without_database &&
        highest_index_outside_wal(config_.dir(), env_.files) <= wal.last) {
      return {};
    }
    Rehearsal rehearsal(config_, env_, peer_rpc_, false);
    Result<Inspection> after = rehearsal.after_database_repair(found);
    if (!after) return {};  // The repair then succeeds with the help of peers, or changes nothing.
    const bool peers_may_help = !found.database_fault->peers.empty() &&
                                after->table_inputs(config_).wal != TableInputs::Wal::kNoCopy;
    return peers_may_help ? Result<>() : follow_table(*after, config_, rehearsal);
  }

  /// Removes a sync record (`wal/last-sync`) that predates another program's writes. This cannot
  /// wait: once the database has checksums again, nothing would show that the record is
  /// stale.
  Result<> remove_stale_record(const Inspection& found) {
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

  const Settings& config_;
  const Services& env_;
  PeerRpcService& peer_rpc_;
  const StartSteps& steps_;
  RecoveryProgress progress_;
};

/// Whether the WAL has a preallocated next segment. A clean stop deletes that file, unless the disk
/// is full. The file appears with a run's first write, so its absence does not prove a clean stop.
bool has_next_segment(FileSystem& files, const std::string& wal_dir) {
  return exists(files, join_path(wal_dir, "0.tmp")) || exists(files, join_path(wal_dir, "1.tmp"));
}

}  // namespace

Result<> recover_and_start(const Settings& config, const Services& env, PeerRpcService& peer_rpc,
                           const StartSteps& steps) {
  if (datadir::is_sealed(env.files, config.dir().wal))
    return Unexpected(datadir::interrupted_reset(config.dir()));
  const bool was_left_open = has_next_segment(env.files, config.dir().wal);
  TRUSS_TRY(Recovery(config, env, peer_rpc, steps).run({}));
  // Only a successful start shows that no running member owns the file.
  if (was_left_open) {
    env.logger.warn(
        "the previous run did not stop cleanly; it crashed, was killed, lost power or had a full "
        "disk",
        {{"data-dir", config.data_dir}});
  }
  return {};
}

Result<> repair_data_dir(const Settings& config, const Services& env, bool undecodable) {
  PeerRpcService peer_rpc(env);
  const StartSteps nothing{[](const OpenPlan&) { return Result<>(); }};
  return Recovery(config, env, peer_rpc, nothing)
      .run({.verify_all = true, .undecodable = undecodable});
}

StartForecast forecast_start(const Settings& config, const Services& env, bool undecodable) {
  PeerRpcService peer_rpc(env);
  return Rehearsal(config, env, peer_rpc, undecodable).run();
}

}  // namespace truss::recovery
