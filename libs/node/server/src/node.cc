#include "node.h"

#include <algorithm>
#include <functional>
#include <future>

#include "start/forced_marker.h"
#include "start/initial_check.h"
#include "truss/apply/quota.h"
#include "truss/apply/v2_keys.h"
#include "truss/common/await.h"
#include "truss/common/own_files.h"
#include "truss/datadir/replacements.h"
#include "truss/extensions/origin.h"
#include "truss/raft/codec.h"
#include "truss/recovery/history_comparison.h"
#include "truss/recovery/quarantine.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/recovery/wal_summary.h"
#include "upkeep/wal_verifier.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxReloadedBytes = 4 << 20;
constexpr std::uint64_t kPagesMovedByCommit = 64;
constexpr std::int64_t kExpiriesPerSecond = 20'000;  // well below what LeaseClock revokes

/// A slow commit holds five times this much. Under a memory limit, that must fit into the quarter
/// that large reads leave free, beside the raft log and the waiting writes. Those shrink less than
/// the limit does, so the batches shrink more: from 32 MiB at 1 GiB to 2 MiB at 256 MiB.
std::uint64_t max_batch_bytes(const Config& config) {
  constexpr std::uint64_t kFixedBytes = 8 << 20;
  constexpr std::uint64_t kMinBytes = 2 << 20;
  const std::uint64_t unsynced = config.max_unsynced_bytes;
  return std::min(unsynced / 2, std::max(unsynced / 8 * 5, kFixedBytes + kMinBytes) - kFixedBytes);
}

/// Returns the quota plus a tenth, as in etcd. The mapping grows if the file does not fit into it.
std::uint64_t initial_map_bytes(const Config& config) {
  constexpr std::uint64_t kMinBytes = 32 << 20;  // bolt grows a smaller file in smaller steps
  if (config.backend_initial_mmap_bytes != 0) return config.backend_initial_mmap_bytes;
  const auto quota = static_cast<std::uint64_t>(
      config.quota_backend_bytes > 0 ? config.quota_backend_bytes : apply::Quota::kDefaultBytes);
  return std::max(kMinBytes, quota + quota / 10);
}

mvcc::BackendOptions backend_options(const ThisMember& member) {
  const Config& config = member.config;
  mvcc::BackendOptions options;
  options.path = member.dir.db;
  if (config.backend_batch_interval > Duration{})
    options.batch_interval = config.backend_batch_interval;
  if (config.backend_batch_limit > 0) options.batch_limit = config.backend_batch_limit;
  options.max_batch_bytes = max_batch_bytes(config);
  options.bolt.freelist_type =
      config.backend_freelist_map ? bolt::FreelistType::kHashMap : bolt::FreelistType::kArray;
  // The next start must find the page too, in case this process cannot repair it.
  options.bolt.on_corruption = [&files = member.env.files,
                                marker = mvcc::checkpoint_marker(member.dir.checkpoint())](
                                   const bolt::Corruption&) { (void)files.remove(marker); };
  options.on_corrupt_commit = [&member](std::string_view why) { member.restart_if_alone(why); };
  options.bolt.walk_threads = config.processors;
  options.bolt.initial_mmap_size = initial_map_bytes(config);
  options.bolt.no_sync = config.unsafe_no_fsync;
  options.bolt.defragment_pages = config.auto_defrag_bytes > 0 ? kPagesMovedByCommit : 0;
  options.bolt.defragment_free_bytes = config.auto_defrag_bytes;
  options.bolt.defragment_in_commits = false;
  options.synced_commit = &member.status.synced_commit;
  options.io_budget = member.io_budget;
  options.scrub_bytes_per_second = config.scrub_bytes_per_second;
  options.write_term = member.level >= CompatLevel::k35;
  return options;
}

mvcc::StoreOptions store_options(const Config& config, CompatLevel level) {
  mvcc::StoreOptions options;
  options.compaction_batch_limit = config.compaction_batch_limit;
  options.compaction_pause = config.compaction_sleep_interval;
  options.level = level;
  options.keep_hashes = level >= CompatLevel::k35;
  options.restore_threads = config.processors;
  return options;
}

lease::LessorOptions lessor_options(const Config& config) {
  lease::LessorOptions options;
  // One and a half election time-outs, in whole ticks.
  const Duration least = config.election_ticks() * 3 / 2 * config.heartbeat_interval;
  const Duration second = std::chrono::seconds(1);
  options.min_ttl = (least + second - Duration(1)) / second;
  options.expiries_per_second = kExpiriesPerSecond;
  options.checkpoints = config.lease_checkpoint;
  options.persist_checkpoints = config.lease_checkpoint_persist;
  return options;
}

/// Returns null if the key index must be rebuilt.
std::shared_ptr<mvcc::LoadedIndex> loaded_index(const Opened& opened) {
  return opened.db_root && opened.db_root->checkpoint ? opened.db_root->checkpoint->index : nullptr;
}

void log_checkpoint(const Opened& opened, Logger& logger) {
  if (!opened.db_root) return;
  if (const auto& loaded = opened.db_root->checkpoint) {
    logger.info("loaded the key index from its checkpoint",
                {{"skipped-bytes", loaded->skipped_bytes}, {"read-bytes", loaded->read_bytes}});
  } else if (loaded.error().code != Code::kNotFound) {
    logger.info("rebuilt the key index, because its checkpoint was not usable",
                {{"reason", loaded.error().message}});
  }
}

std::unique_ptr<raft::MemoryStorage> log_in_memory(const Opened& opened) {
  auto log = std::make_unique<raft::MemoryStorage>();
  if (opened.snapshot) (void)log->apply_snapshot(*opened.snapshot);
  log->append(opened.entries);
  log->set_hard_state(opened.hard_state);
  return log;
}

/// The first entry of a complete log adds the first member.
bool is_blank(const Opened& opened) {
  return !opened.snapshot && !opened.entries.empty() &&
         std::all_of(opened.entries.begin() + 1, opened.entries.end(), is_startup_entry);
}

/// Whether a bootstrap, a join or a restore has written the log, and no leader has continued it.
bool has_new_log(const Opened& opened) {
  return opened.fresh || (opened.hard_state.term <= kBootstrapTerm && !opened.loss);
}

/// Whether the log starts at a bootstrap entry, and the store has more revisions than the later
/// entries can have written.
bool has_restored_keys(const Opened& opened, std::int64_t revision) {
  return opened.snapshot && opened.snapshot->metadata.term == kBootstrapTerm &&
         revision - 1 > std::ranges::count_if(opened.entries, std::not_fn(is_startup_entry));
}

/// Whether the log starts at the snapshot that a restore wrote. A WAL repair in a new cluster can
/// write the same snapshot, but only a restore precedes it with the bootstrap entries. If a
/// restored member's WAL is repaired, only its marker file or its keys can show the restore.
Result<bool> starts_at_restore(const ThisMember& member, const Opened& opened,
                               std::int64_t revision) {
  if (!opened.snapshot || opened.snapshot->metadata.term != kBootstrapTerm) return false;
  FileSystem& files = member.env.files;
  if (exists(files, member.dir.authoritative()) || has_restored_keys(opened, revision)) return true;
  TRUSS_ASSIGN(const auto summary, recovery::summarize_wal(files, member.dir.wal));
  return recovery::founded_through(summary) > raft::Index();
}

/// The WAL's executor may be overwriting the record, so a failed read is repeated.
std::optional<wal::SyncRecord> current_sync_record(const ThisMember& member) {
  constexpr int kAttempts = 3;
  for (int i = 0; i < kAttempts && !member.config.unsafe_no_fsync; ++i) {
    if (auto record = wal::read_sync_record(member.env.files, member.dir.wal)) return record;
  }
  return std::nullopt;
}

LostDataGuard::History history_of(const Opened& opened, bool restored) {
  const auto& removed = opened.membership.removed;
  LostDataGuard::History history{opened.fresh, opened.loss, {removed.begin(), removed.end()}};
  history.blank = is_blank(opened);
  history.restored = restored;
  history.stranded = opened.stranded;
  for (const raft::Entry& entry : opened.entries) {
    if (entry.type != raft::EntryType::kConfChange || entry.index > opened.hard_state.commit) {
      continue;
    }
    const auto change = raft::decode_conf_change(entry.data.view());
    if (change && change->type == raft::ConfChangeType::kRemoveNode) {
      history.removed.insert(change->node_id);
    }
  }
  return history;
}

}  // namespace

Result<std::unique_ptr<Server>> Server::start(Config config, Environment environment) {
  TRUSS_TRY(review_force_flag(config, environment));
  const bool force_is_spent = config.force_is_spent;
  auto node = std::make_unique<Node>(std::move(config), environment);
  if (Result<> opened = node->open(); !opened) {
    // The advice in the message may be to use the flag.
    if (force_is_spent) opened.error().message += std::string("; note that ") + kSpentForceAdvice;
    return Unexpected(std::move(opened).error());
  }
  return node;
}

Node::Node(Config config, const Environment& environment)
    : configured_(std::move(config)),
      env_(environment),
      raft_executor_(env_.runtime.make_relay("raft", Lent::kYes)),
      wal_executor_(env_.runtime.make_relay("wal", Lent::kNo)),
      wal_allocator_(env_.runtime.make_executor("wal-allocator")),
      apply_executor_(env_.runtime.make_relay("apply", Lent::kNo)),
      response_executor_(env_.runtime.make_executor("response")),
      backend_executor_(env_.runtime.make_executor("backend")),
      watch_executor_(env_.runtime.make_executor("watch")),
      upkeep_executor_(env_.runtime.make_executor("upkeep")),
      maintenance_executor_(env_.runtime.make_executor("maintenance")),
      snapshot_executor_(env_.runtime.make_executor("snapshot")),
      serving_executor_(env_.runtime.make_executor("serving")),
      checkpoint_executor_(env_.runtime.make_executor("checkpoint")) {}

/// Without stop() before it this is a crash: threads end, nothing is committed or closed.
Node::~Node() {
  if (env_.reserve != nullptr) env_.reserve->allow_waiting(false);
  shut_down(Shutdown::kCrash);
}

Result<> Node::open() {
  TRUSS_TRY(datadir::recover_replaced_files(env_.files, configured_.dir()));
  SpaceMonitor::prepare(configured_, env_);
  ClusterInquiry inquiry(env_.queries, *upkeep_executor_, env_.runtime.clock(), env_.logger);
  const auto load = [this](const Opened& directory) { return load_storage(directory); };
  TRUSS_ASSIGN(Opened opened,
               open_data_dir(configured_, inquiry, env_, *wal_allocator_, peer_rpc_, load));
  isolation_.reset(
      new Isolation({*member_, peer_rpc_, *apply_executor_, *state_.backend, *state_.store}));
  TRUSS_TRY(isolation_->start(configured_.force_new_cluster || has_new_log(opened)));
  TRUSS_TRY(record_force_flag(configured_, env_.files));
  member_->membership_log.start(opened.fresh, opened.membership.members, opened.fetched);
  log_checkpoint(opened, env_.logger);
  const auto index = loaded_index(opened);
  opened.db_root.reset();
  (void)remove_own_files(env_.files, member_->dir.snap, OwnFile::kRepairProgress);
  const bool restored = has_restored_keys(opened, state_.store->current_revision());
  peer_rpc_.handle(kOriginExtension, [restored](const std::string&, PeerRpcService::Reply reply) {
    reply(OriginResponse{restored}.encode());
  });
  if (config().initial_corrupt_check && !opened.fresh) {
    TRUSS_TRY(compare_with_peers(*member_, *state_.backend, *state_.store, inquiry));
  }
  const auto wal_skipped_to = opened.wal_skipped_to;
  TRUSS_TRY(make_loops(std::move(opened)));
  serving_ = std::make_unique<ServingMonitor>(*member_, *serving_executor_, *proposer_);
  watch_corruption();
  TRUSS_TRY(peer_rpc_.member_starts(member_->cluster));
  watch_space();
  keep_checkpoint(index.get());
  wal_->start();
  connect_peers();
  raft_->start();
  upkeep_->start();
  if (wal_skipped_to) verify_skipped_wal(*member_, *maintenance_executor_, *wal_, *wal_skipped_to);
  if (space_) space_->start();
  env_.logger.info("started the server", {{"local-member-id", id_text(member_->id)},
                                          {"cluster-id", id_text(member_->cluster)},
                                          {"local-server-version", server_version(level())},
                                          {"revision", state_.store->current_revision()}});
  return {};
}

Result<> Node::load_storage(const Opened& opened) {
  member_ =
      std::make_unique<ThisMember>(configured_, env_, opened.self, opened.cluster, opened.level);
  removal_ = std::make_unique<Removal>(*member_, *upkeep_executor_);
  member_->membership.load(opened.membership);
  // etcd before 3.8 needs a `.snap` file, and so does the purging of the WAL.
  member_->status.snapshot_wanted = opened.snapshot && opened.snapshot->data.empty();
  // After that snapshot, the member starts without --v2-deprecation.
  if (config().drop_v2_keys && opened.snapshot && !reject_v2_keys(*opened.snapshot, "")) {
    env_.logger.warn("deleting the v2 keys of the raft snapshot, as --v2-deprecation permits", {});
    member_->status.snapshot_wanted = true;
  }
  // The WAL thread counts only the bytes of this run, so short runs would never reach its bound.
  std::uint64_t loaded_bytes = 0;
  for (const raft::Entry& entry : opened.entries) loaded_bytes += entry.data.size();
  if (loaded_bytes > kMaxReloadedBytes) {
    member_->status.snapshot_wanted = true;
  }
  if (!opened.fetched.empty()) member_->membership.show(opened.fetched);
  Result<> loaded = open_store(opened);
  if (loaded) return {};
  opened.wal->close();
  close_storage();
  return loaded;
}

void Node::close_storage() {
  watch_executor_->stop();
  backend_executor_->stop();
  state_.release();
  removal_.reset();
  member_.reset();
  // The timers of the old executors keep the database open.
  watch_executor_ = env_.runtime.make_executor("watch");
  backend_executor_ = env_.runtime.make_executor("backend");
}

Result<> Node::open_store(const Opened& opened) {
  Clock& clock = member_->clock();
  mvcc::BackendOptions options = backend_options(*member_);
  if (opened.db_root) {
    options.hints.reachable = opened.db_root->pages.get();
    options.hints.reachable_txid = opened.db_root->meta.txid;
  }
  mvcc::StoreOptions store = store_options(config(), level());
  store.loaded_index = loaded_index(opened).get();
  options.unverified = store.loaded_index != nullptr;
  options.warm_cache = options.unverified && config().map_populate;
  TRUSS_ASSIGN(state_.backend, mvcc::Backend::open(env_.files, *backend_executor_, clock,
                                                   env_.process, env_.logger, std::move(options)));
  TRUSS_TRY(state_.load(*watch_executor_, clock, env_.tokens, env_.logger,
                        {{level(), config().bcrypt_cost},
                         lessor_options(config()),
                         store,
                         config().quota_backend_bytes}));
  return member_->membership.recover(*state_.backend);
}

Result<> Node::make_loops(Opened opened) {
  TRUSS_ASSIGN(const bool restored,
               starts_at_restore(*member_, opened, state_.store->current_revision()));
  raft::SnapshotMark snapshot;
  if (opened.snapshot) {
    snapshot = {opened.snapshot->metadata.index, opened.snapshot->metadata.term};
  }
  auto log = log_in_memory(opened);
  wal_ = std::make_unique<WalThread>(
      WalThread::Parts{*member_, *wal_executor_, std::move(opened.wal), opened.hard_state});
  commit_gate_ =
      std::make_unique<CommitGate>(*wal_, *backend_executor_, env_.files, member_->dir.wal);
  // Without syncs, the sync record is not maintained.
  mvcc::WalGate& gate =
      config().unsafe_no_fsync ? static_cast<mvcc::WalGate&>(*wal_) : *commit_gate_;
  state_.backend->set_wal_gate(&gate);
  const FaultDetector::Database database{*backend_executor_, state_.backend->metrics()};
  const auto compare_databases = [this](raft::Index received, std::function<void(bool)> done) {
    DatabaseView::pin(*state_.backend, *state_.store, *snapshot_executor_,
                      [this, received, reply = std::move(done)](auto own) {
                        const std::string path = received_db_path(member_->dir.snap, received);
                        reply(own && have_forked(**own, env_.files, path));
                      });
  };
  const auto revision = [this] { return state_.store->current_revision(); };
  RaftPolicies::Dependencies policies{
      waiters_,  *state_.lessor,
      *removal_, history_of(opened, restored),
      database,  {opened.commit_is_inferred, revision, compare_databases}};
  TRUSS_ASSIGN(raft_, RaftLoop::create({*member_, *raft_executor_, *wal_, std::move(log),
                                        snapshot.index, std::move(policies)}));
  snapshots_.reset(new Snapshots(
      {*member_, *snapshot_executor_, *state_.backend, *state_.store, *wal_, *raft_}));
  make_requests();
  make_upkeep();
  apply_.reset(
      new ApplyLoop({*member_, *apply_executor_, waiters_, *wal_, *state_.backend, *state_.store,
                     *state_.lessor, *state_.users, state_.alarms, *state_.quota, *raft_,
                     *snapshots_, *removal_, *upkeep_, snapshot, *response_executor_}));
  raft_->apply_to(*apply_);
  peer_rpc_.counts().last_unix_seconds =
      Quarantine(env_.files, env_.runtime.clock(), configured_).last_repair_seconds();
  serve_raft_extensions();
  return {};
}

void Node::serve_raft_extensions() {
  peer_rpc_.handle(kLeaseTimesExtension,
                   [this](const std::string& times, PeerRpcService::Reply reply) {
                     raft_->policies().leases.take_over(times, std::move(reply));
                   });
  peer_rpc_.handle(kLostEntriesExtension, [this](std::string request, PeerRpcService::Reply reply) {
    raft_->mailbox().run([this, request = std::move(request), reply = std::move(reply)]() mutable {
      reply(raft_->policies().lost_data.respond(request));
    });
  });
  peer_rpc_.handle(kLostCommitExtension, [this](std::string report, PeerRpcService::Reply reply) {
    raft_->mailbox().run([this, body = std::move(report), done = std::move(reply)]() mutable {
      done(raft_->policies().lost_commit.receive_report(body));
    });
  });
  peer_rpc_.handle(kCommitCheckExtension, [this](std::string request, PeerRpcService::Reply reply) {
    raft_->mailbox().run([this, record = current_sync_record(*member_), body = std::move(request),
                          done = std::move(reply)]() mutable {
      done(raft_->policies().lost_commit.respond(body, record));
    });
  });
}

void Node::make_requests() {
  proposer_.reset(
      new Proposer({*member_, waiters_, *raft_, state_.alarms, *state_.quota, *upkeep_executor_}));
  leases_.reset(
      new LeaseRequests({*member_, *upkeep_executor_, *proposer_, *state_.lessor, *state_.users}));
  members_.reset(
      new MemberRequests({*member_, *upkeep_executor_, *proposer_, *raft_, *state_.store}));
  downgrades_ = std::make_unique<DowngradeRequests>(*member_, *proposer_);
  maintenance_.reset(new MaintenanceRequests(
      {*member_, *maintenance_executor_, *backend_executor_, waiters_, state_.alarms, *state_.quota,
       *state_.users, *state_.backend, *state_.store, *raft_, peer_rpc_.counts(),
       [this] { return upkeep_->diverging_keys(); },
       [this](Defragmenter::Done done) { checkpoint_writer_->discard(std::move(done)); }}));
  slots_ = std::make_unique<SlotRequests>(*member_, *maintenance_executor_, *state_.store);
  peers_.reset(new PeerRequests({*member_, *leases_, *members_, *downgrades_, *maintenance_,
                                 *slots_, *snapshots_, peer_rpc_}));
}

void Node::make_upkeep() {
  upkeep_.reset(
      new Upkeep({*member_, *upkeep_executor_, *maintenance_executor_, waiters_, *raft_, *proposer_,
                  *leases_, *downgrades_, *maintenance_, *slots_, *isolation_, *snapshots_,
                  *state_.lessor, *state_.backend, *state_.store, published_}));
}

void Node::watch_space() {
  if (!SpaceMonitor::is_needed(*member_)) return;
  space_executor_ = env_.runtime.make_executor("space");
  space_.reset(new SpaceMonitor({*member_, *space_executor_, *maintenance_executor_, *raft_,
                                 *apply_, *proposer_, peer_rpc_, state_.alarms, *state_.quota,
                                 *state_.backend, *state_.store, published_}));
}

void Node::watch_corruption() {
  donor_.attach(*state_.backend, *state_.store, member_->health);
  online_repair_.reset(
      new OnlineRepair({*member_, peer_rpc_, *state_.backend, *state_.store,
                        [this](Task paused) { apply_->pause_for_repair(std::move(paused)); },
                        [this](bool replaced) { apply_->resume_after_repair(replaced); }}));
  state_.backend->set_corruption_listener(
      [this](const bolt::Corruption& corruption) { online_repair_->report(corruption); });
}

void Node::keep_checkpoint(mvcc::LoadedIndex* loaded) {
  const std::uint64_t min_bytes =
      uses_checkpoint(config()) ? config().checkpoint_min_bytes : UINT64_MAX;
  checkpoint_writer_.reset(new mvcc::CheckpointWriter(
      {env_.files, *checkpoint_executor_, member_->clock(), env_.process, env_.logger,
       *state_.backend, *state_.store, member_->dir.checkpoint(), min_bytes},
      loaded));
}

void Node::connect_peers() {
  env_.transport.identify({member_->id, member_->cluster, member_->level});
  for (const Member& peer : member_->other_members()) {
    env_.transport.add_peer(peer.id, peer.peer_urls);
  }
  env_.transport.answer_by(*peers_);
  env_.transport.start(*raft_);
}

void Node::stop() {
  std::lock_guard lock(stop_mutex_);
  if (stopped_) return;
  stopped_ = true;
  if (env_.reserve != nullptr) env_.reserve->allow_waiting(false);
  if (apply_) {
    std::promise<Result<>> prepared;
    auto future = prepared.get_future();
    raft_->prepare_stop([done = std::move(prepared)](Result<> result) mutable {
      done.set_value(std::move(result));
    });
    (void)await(*maintenance_executor_, std::move(future));
  }
  shut_down(Shutdown::kGraceful);
}

/// Stops in the order of the flow: no new work, then each stage when the one before it is empty.
void Node::shut_down(Shutdown how) {
  const bool graceful = how == Shutdown::kGraceful;
  if (member_) member_->stopping = true;
  if (space_executor_) space_executor_->stop();
  serving_executor_->stop();
  upkeep_executor_->stop();
  if (graceful) env_.transport.stop();
  env_.queries.stop();
  peer_rpc_.stop();
  snapshot_executor_->stop();
  raft_executor_->stop();
  if (raft_) raft_->shut();
  apply_executor_->stop();
  response_executor_->stop();
  wal_executor_->stop();
  if (graceful && wal_) wal_->finish();
  waiters_.stop();
  if (leases_) leases_->stop();
  maintenance_executor_->stop();
  watch_executor_->stop();
  checkpoint_executor_->stop();
  if (graceful && state_.backend) state_.backend->close();
  backend_executor_->stop();
  // The owner may free what the requests' callbacks use, so the store must not keep any of them.
  if (state_.backend) state_.backend->drop_defragment_callbacks();
  if (state_.lessor) state_.lessor->demote();
  wal_allocator_->stop();
  if (graceful && wal_) wal_->close();
  if (graceful && checkpoint_writer_) checkpoint_writer_->finish();
}

}  // namespace truss::server
