#include "truss/recovery/startup_repair.h"

#include <algorithm>

#include "peer_download.h"
#include "source_check.h"
#include "truss/common/rename_over.h"
#include "truss/common/space_claims.h"
#include "truss/common/visible_text.h"
#include "truss/recovery/database_rebuild.h"
#include "truss/recovery/fetched_records.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/recovery/record_matching.h"
#include "truss/recovery/unreadable_pages.h"
#include "truss/recovery/wal_coverage.h"

namespace truss::recovery {
namespace {

/// How long a member keeps trying after all peers have responded without a good copy. They may be
/// repairing themselves, and may need this member's records for that.
constexpr Duration kRepairGrace = std::chrono::seconds(10);

/// Repairs the database in rounds, until one succeeds or patience() has passed. Each round asks the
/// peers to pin (keep readable) their database states, which become sources of records unless
/// they belong to another history (see SourceCheck). It then tries to rebuild these target states
/// in order:
/// 1. The member's own state, with the corrupt ranges filled in from other sources.
/// 2. An empty database, if the WAL is complete and can be replayed on it.
/// 3. The state of a peer (adopt()).
///
/// A rehearsal runs one round without peers, and writes nothing. A function that attempts a repair
/// returns true on success, and otherwise sets `failure_`.
class StartupRepair {
 public:
  StartupRepair(const DatabaseFault& fault, const Settings& config, const Services& environment,
                PeerRpcService& peer_rpc)
      : config_(config),
        env_(environment),
        peer_rpc_(peer_rpc),
        dir_(config.dir()),
        fault_(fault),
        wal_(fault.wal),
        corruption_(fault.damage),
        coverage_(wal_, dir_, env_.files),
        source_check_(fault, coverage_, config, environment, peer_rpc),
        quarantine_(env_.files, env_.runtime.clock(), config),
        fetched_(env_.files, dir_.snap,
                 env_.free_bytes ? env_.free_bytes(dir_.snap) : std::nullopt) {}

  Result<DatabaseState> rehearse() {
    rehearsed_.emplace();
    if (!try_all_targets({})) return Unexpected(*failure_);
    return *rehearsed_;
  }

  Result<> repair() {
    env_.logger.warn("the database is unusable; repairing it", {{"error", corruption_.summary}});
    TRUSS_TRY(make_dirs(env_.files, dir_.snap));
    const ClusterId cluster(wal_.identity->cluster_id);
    TRUSS_TRY(peer_rpc_.open_early(cluster));
    const RepairPeers peers{peer_rpc_,
                            cluster,
                            wal_.identity->node_id,
                            fault_.peers,
                            std::chrono::seconds(1) + config_.election_timeout,
                            config_.request_timeout()};
    const MonoTime start = env_.runtime.clock().now();
    for (int round = 0;; ++round) {
      PeerOffers offers =
          wait_for<PeerOffers>(peer_rpc_, [&](auto done) { pin_peers(peers, std::move(done)); });
      if (Result<> checked = source_check_.filter(offers); !checked) {
        release_peers(peers);
        return checked;
      }
      cache_reads(offers.sources);
      const bool hopeless = round > 0 && offers.sources.empty();
      bool repaired = !hopeless && try_all_targets(offers.sources);
      if (!repaired && offers.unsupported > 0) repaired = try_download(peers, offers.sources);
      release_peers(peers);
      TRUSS_TRY(download_check_);
      if (repaired) {
        fetched_.discard();
        return {};
      }
      if (env_.runtime.clock().now() - start >= patience(peers, offers)) {
        if (offers.unreachable == 0) fetched_.discard();  // Another start would get no further.
        return fail(Code::kDataLoss, failure_->message + advice(peers, offers));
      }
      if (round == 0) {
        env_.logger.warn("cannot repair the database yet; waiting for the other members",
                         {{"error", failure_->message}});
      }
      peer_rpc_.sleep(config_.heartbeat_interval * (2 << std::min(round, 4)));
    }
  }

 private:
  void cache_reads(std::vector<RecordSource>& offered) {
    std::uint64_t largest = 0;
    for (RecordSource& source : offered) {
      largest = std::max(largest, source.state.size_bytes);
      source = fetched_.cached(std::move(source));
    }
    if (!offered.empty()) fetched_.set_database_size(largest);
  }

  /// Returns how long to keep trying. Waiting is useless if no peer supports repairs.
  Duration patience(const RepairPeers& peers, const PeerOffers& offers) const {
    if (offers.unsupported == peers.members.size()) return {};
    if (offers.unreachable > 0 || failure_->code != Code::kDataLoss) return config_.repair_timeout;
    return std::min(kRepairGrace, config_.repair_timeout);
  }

  std::string advice(const RepairPeers& peers, const PeerOffers& offers) const {
    std::string text = "; the data directory was not changed";
    if (failure_->code == Code::kResourceExhausted) return text + "; free some disk space";
    if (source_check_.found_fork()) {
      return text +
             "; another member lacks writes that this member had committed, so keep this directory "
             "(see docs/guides/lost-writes.md)";
    }
    if (offers.unreachable > 0) return text + "; start the other members, and then this one";
    if (peers.members.empty() && env_.files.stat(dir_.db).value_or(FileInfo()).size > 0)
      return text + "; " + salvage_advice(config_);
    if (offers.unsupported == 0 || peers.members.empty()) {
      return text + "; restore from a snapshot (see docs/guides/disaster-recovery.md)";
    }
    text +=
        "; etcd members do not serve repairs. If the rest of the "
        "cluster is healthy, run `mv " +
        shell_word(dir_.member) + " " + shell_word(dir_.member) + ".corrupt";
    if (!config_.wal_dir.empty())
      text += " && mv " + shell_word(dir_.wal) + " " + shell_word(dir_.wal) + ".corrupt";
    return text + "`, and start this member with the same flags and --rejoin";
  }

  /// Adds the files that an interrupted installation has left.
  void add_received_files() {
    for (const std::string& name :
         env_.files.list(dir_.snap).value_or(std::vector<std::string>())) {
      if (!name.ends_with(".snap.db")) continue;
      for (auto& view : DatabaseView::of_file(env_.files, join_path(dir_.snap, name))) {
        if (!view->has_checksums()) continue;
        RecordSource source = local_source(peer_rpc_, name, std::move(view));
        if (!source_check_.rejects(source)) sources_.push_back(std::move(source));
      }
    }
  }

  /// Fills `sources_`, and returns how many of them are states of the member's own database.
  std::size_t gather_sources(const std::vector<RecordSource>& offered) {
    sources_.clear();
    for (auto& view : DatabaseView::of_file(env_.files, dir_.db)) {
      if (fault_.trusts_own_file)
        sources_.push_back(local_source(peer_rpc_, "this member", std::move(view)));
    }
    const std::size_t own = sources_.size();
    add_received_files();
    sources_.insert(sources_.end(), offered.begin(), offered.end());
    for (RecordSource& source : sources_) {
      source = bridged_by_wal(std::move(source), [this]() -> const ReplayableWal& { return wal_; });
    }
    return own;
  }

  /// Returns whether the database was replaced. Otherwise `failure_` says why not.
  bool try_all_targets(const std::vector<RecordSource>& offered) {
    failure_.reset();
    const std::size_t own = gather_sources(offered);
    if (fault_.needs_peer_state) return adopt_newer_state(own);
    for (std::size_t i = 0; i < own; ++i) {
      const DatabaseState& state = sources_[i].state;
      if ((!wal_.intact || coverage_.replays_from(state.index)) && attempt(state, {})) return true;
    }
    // A member deletes its database if a smaller one does not fit beside it. A replay of the WAL
    // would fill the disk again.
    const bool replay_first = exists(env_.files, dir_.db);
    if (replay_first && replay_wal()) return true;
    for (std::size_t i = own; i < sources_.size(); ++i) {
      if (adopt(sources_[i].state)) return true;
    }
    if (!replay_first && replay_wal()) return true;
    return note(no_usable_copy());
  }

  /// Adopts a state that is at least as new as the member's own, and whose term is known, as the
  /// repair of a corrupt WAL requires. The first `own` sources are the member's own states.
  bool adopt_newer_state(std::size_t own) {
    const std::uint64_t least = own == 0 ? 0 : sources_.front().state.index;
    for (std::size_t i = own; i < sources_.size(); ++i) {
      const DatabaseState& state = sources_[i].state;
      if (state.term != 0 && state.index >= least && adopt(state)) return true;
    }
    return note(no_usable_copy());
  }

  Unexpected no_usable_copy() const {
    if (rehearsed_)
      return fail(Code::kDataLoss, "the WAL is not complete, and this member has no usable copy");
    return fail(Code::kDataLoss,
                "the WAL is not complete, and no member has offered a usable copy");
  }

  /// Members of etcd serve only their whole database, through the client API. It is downloaded
  /// once, unless an interrupted repair has left a complete download that is still usable.
  bool try_download(const RepairPeers& peers, const std::vector<RecordSource>& offered) {
    if (std::exchange(has_downloaded_, true)) return false;
    const std::string path = join_path(dir_.snap, "db.tmp.peer");
    const auto try_with = [&](RecordSource downloaded) {
      const Result<bool> accepted = source_check_.accepts_download(downloaded);
      if (!accepted) download_check_ = Unexpected(accepted.error());
      if (!accepted.value_or(false)) return false;
      std::vector<RecordSource> sources = offered;
      sources.push_back(std::move(downloaded));
      return try_all_targets(sources);
    };
    auto source = open_downloaded_database(peer_rpc_, env_.files, path, "an earlier download");
    bool repaired = source && try_with(*std::move(source));
    if (!repaired && download_check_) {
      sources_.clear();  // They keep the earlier download open.
      source = download_peer_database(peers, env_, path);
      if (!source) {
        env_.logger.warn("failed to download the database of another member",
                         {{"error", source.error().message}});
      }
      repaired = source && try_with(*std::move(source));
    }
    (void)env_.files.remove(path);
    return repaired;
  }

  /// Rebuilds the database in a peer's `state`. If the WAL does not lead to that state, the state
  /// is also recorded as a raft snapshot.
  bool adopt(const DatabaseState& state) {
    if (!wal_.intact && state.term != 0) {
      return attempt(state, raft::SnapshotMark{raft::Index(state.index), raft::Term(state.term)});
    }
    // Without the state's term, only a commit index shows that the WAL has the state's last entry.
    if (!wal_.intact) return state.index <= wal_.highest_commit.value() && attempt(state, {});
    if (coverage_.fits(state)) return attempt(state, std::nullopt);
    const auto snapshot = coverage_.snapshot_for(state);
    return snapshot && attempt(state, snapshot);
  }

  bool attempt(DatabaseState target, std::optional<raft::SnapshotMark> snapshot) {
    // The revision is 0 if its page is corrupt, but another source at the same index may know it.
    for (const RecordSource& source : sources_) {
      if (source.state.index != target.index) continue;
      target.revision = std::max(target.revision, source.state.revision);
    }
    const std::string path = rehearsed_ ? "" : rebuilt_db_path(dir_.snap);
    std::vector<RecordSource> sources = sources_;
    // The last source recovers corrupt records by their checksums. It searches the WAL for them
    // only if the WAL is incomplete, because a complete one is replayed instead.
    auto matching = matching_source(peer_rpc_, env_.files, dir_.db, target, sources_,
                                    wal_.is_complete() ? "" : dir_.wal);
    if (matching && fault_.trusts_own_file) sources.push_back(*std::move(matching));
    const auto outcome = wait_for<DatabaseRebuild::Outcome>(peer_rpc_, [&](auto done) {
      DatabaseRebuild::begin(env_, path, target, std::move(sources), std::move(done));
    });
    if (!note(outcome.status)) return false;
    if (rehearsed_) rehearsed_ = target;
    return rehearsed_ || note(put_in_place(path, snapshot, outcome.records_by_source));
  }

  bool replay_wal() { return wal_.is_complete() && (rehearsed_ || note(start_empty())); }

  Result<> start_empty() {
    const std::string path = rebuilt_db_path(dir_.snap);
    (void)env_.files.remove(path);
    TRUSS_TRY(bolt::DB::open(env_.files, path, {.page_checksums = false}));
    return put_in_place(path, std::nullopt, "all from the WAL");
  }

  /// Returns null if the database cannot be opened.
  std::unique_ptr<File> open_corrupt(OpenOptions options) const {
    return env_.files.open(dir_.db, options).value_or(nullptr);
  }

  Result<> put_in_place(std::string path, std::optional<raft::SnapshotMark> snapshot,
                        const std::string& records_by_source) {
    TRUSS_TRY(vacate_pages(env_.files, env_.process, path,
                           unreadable_pages(open_corrupt({.direct = true}).get(), corruption_)));
    if (fault_.proves_lost_end) TRUSS_TRY(record_lost_entries(env_.files, config_, {}, {}));
    if (snapshot) {
      // Once the WAL has the snapshot, this file must survive a crash.
      const std::string received = received_db_path(dir_.snap, snapshot->index);
      const bool is_new = !exists(env_.files, received);
      TRUSS_TRY(rename_over(env_.files, std::exchange(path, received), received));
      TRUSS_TRY(env_.files.sync_dir(dir_.snap));
      const Result<> recorded = record_snapshot(*snapshot, path, wal_, config_, env_);
      // After an error, the WAL lacks the snapshot. Each round would otherwise leave a database.
      if (!recorded && is_new) (void)env_.files.remove(received);
      TRUSS_TRY(recorded);
    }
    // The corrupt pages are saved only after the rename, through this handle, because their
    // quarantine file counts toward the limit of repairs. An interrupted attempt must leave none.
    const auto corrupt = open_corrupt({});
    TRUSS_TRY(rename_over(env_.files, path, dir_.db));
    TRUSS_TRY(env_.files.sync_dir(dir_.snap));
    const std::string kept =
        keep_corrupt_pages(quarantine_, corrupt.get(), corruption_).value_or("");
    ++peer_rpc_.counts().database_repairs;
    env_.logger.warn(
        "repaired the database",
        {{"error", corruption_.summary}, {"records", records_by_source}, {"set-aside", kept}});
    return {};
  }

  /// Returns whether `status` is a success. Keeps the round's first failure in `failure_`, except
  /// that an error which may be temporary replaces kDataLoss.
  bool note(const Result<>& status) {
    if (status) return true;
    if (is_out_of_space(status.error())) fetched_.discard();
    const bool may_be_temporary = status.error().code != Code::kDataLoss;
    if (!failure_ || (may_be_temporary && failure_->code == Code::kDataLoss))
      failure_ = status.error();
    return false;
  }

  const Settings& config_;
  const Services& env_;
  PeerRpcService& peer_rpc_;
  const DataDir dir_;
  const DatabaseFault& fault_;
  const ReplayableWal& wal_;
  const DatabaseCorruption& corruption_;
  const WalCoverage coverage_;
  SourceCheck source_check_;
  Quarantine quarantine_;
  FetchedRecords fetched_;
  std::optional<DatabaseState> rehearsed_;  ///< set if nothing may be written
  bool has_downloaded_ = false;
  Result<> download_check_;            ///< an error if a download has shown lost writes
  std::vector<RecordSource> sources_;  ///< of the present round, the local ones first
  std::optional<Error> failure_;
};

}  // namespace

Result<> repair_database(const DatabaseFault& fault, const Settings& config, const Services& env,
                         PeerRpcService& peer_rpc) {
  const Result<> repaired = StartupRepair(fault, config, env, peer_rpc).repair();
  if (repaired) return {};
  return fail(Code::kCorruption, fault.damage.summary + "; " + repaired.error().message);
}

Result<DatabaseState> rehearse_database_repair(const DatabaseFault& fault, const Settings& config,
                                               const Services& env, PeerRpcService& peer_rpc) {
  return StartupRepair(fault, config, env, peer_rpc).rehearse();
}

std::string fsck_command(const Settings& config) {
  return "walctl fsck " +
         (config.wal_dir.empty() ? "" : "--wal-dir " + shell_word(config.wal_dir) + " ") +
         shell_word(config.data_dir);
}

std::string salvage_advice(const Settings& config) {
  return "restore a backup, or keep the intact records with `boltctl salvage " +
         shell_word(config.data_dir) +
         (config.wal_dir.empty() ? "" : " --wal-dir " + shell_word(config.wal_dir)) +
         " --to salvaged.db`; `" + fsck_command(config) + "` lists the steps";
}

}  // namespace truss::recovery
