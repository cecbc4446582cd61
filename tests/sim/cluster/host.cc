#include "host.h"

#include <utility>

#include "cluster.h"
#include "durability_check.h"
#include "libs/store/mvcc/checkpoint_comparison.h"
#include "truss/wal/sync_record.h"

namespace truss::simulator {
namespace {

/// Writes the WAL's sync record back, as the kernel does within half a minute.
void write_back_sync_record(Disk& disk) {
  const std::string dir = "/data/member/wal";
  auto trap = std::exchange(disk.trap, nullptr);
  const auto file = disk.files().open(join_path(dir, wal::kSyncRecordName), {.write = true});
  if (file && (*file)->sync_data()) (void)disk.files().sync_dir(dir);
  disk.trap = std::move(trap);
}

}  // namespace

Host::Host(Cluster& cluster, const std::string& host_name, const Site& site)
    : name(host_name),
      url("http://" + name + ":2380"),
      config(cluster.configuration.member),
      dice(cluster.dice("host " + name)),
      logger(cluster.trace, name),
      disk(cluster.configuration.disk_bytes, cluster.scheduler.world().clock(), site.disk),
      wal{.latency = cluster.configuration.disk_latency},
      database{.latency = cluster.configuration.disk_latency},
      cluster_(cluster),
      supervisor_(cluster.scheduler.spawn([this] { supervise(); })) {
  config.name = name;
  config.advertise_peer_urls = {url};
  config.advertise_client_urls = {"http://" + name + ":2379"};
  cluster.network.set_round_trip(url, site.round_trip);
  if (cluster.configuration.uses(Fault::kEtcdLeader) && dice.one_in(2)) {
    cluster.trace.count_fault(Fault::kEtcdLeader, name);
    cluster.network.disguise_as_etcd(url);
  }
}

Host::~Host() = default;

void Host::supervise() {
  Scheduler& scheduler = cluster_.scheduler;
  while (scheduler.wait([this] { return held_down == 0 && !paused(); })) {
    ++incarnation_;
    exit_excused_ = disk.is_full() && !survives_full_disk();
    cluster_.trace.note(name, rejoin ? "starts with --rejoin" : "starts");
    check_checkpoint();
    process_ = std::make_unique<MemberProcess>(cluster_, *this);
    scheduler.wait([this] { return process() == nullptr; });
    reap();
    scheduler.sleep(failures_in_a_row > 0 ? 1s : dice.between(1ms, 200ms));
  }
}

void Host::kill() {
  if (process_) process_->kill();
  reap();
}

/// A new member fails to join while its peers are unreachable or have not yet heard of it.
bool Host::may_fail() const {
  if (wal_corrupt && disk.is_full()) return true;  // A repair needs space.
  // A real member waits for space here, but a simulated task cannot block.
  if (disk.loses_freed_space() && last_error_.starts_with("cannot save the snapshot")) return true;
  return exit_excused_ || corrupt || lost_data || leaving || (!config.new_cluster && !has_served);
}

/// Examines what a power failure at this moment would leave on the disk.
void Host::check_durability() {
  if (is_damaged()) return;
  Dice power = cluster_.dice("durability of " + name + " " + std::to_string(incarnation_));
  const auto files = disk.files().crashed(power);
  if (const auto violation = check_database_behind_wal(*files, config.data_dir)) {
    cluster_.trace.fail("durability", name + " " + *violation);
  }
}

/// Compares the index that the next start will load with a rebuilt one.
void Host::check_checkpoint() {
  const std::string difference =
      mvcc::compare_checkpoint_with_rebuild(*disk.files().clone(), "/data/member/checkpoint",
                                            "/data/member/snap/db")
          .value_or("");
  if (!difference.empty()) cluster_.trace.fail("checkpoint", name + ": " + difference);
}

void Host::reap() {
  if (process_) {
    const MemberProcess::End end = process_->end();
    failures_in_a_row = end == MemberProcess::End::kFailed ? failures_in_a_row + 1 : 0;
    if (end == MemberProcess::End::kFailed) {
      last_error_ = process_->error();
      cluster_.trace.note(name, "exits: " + last_error_);
      if (!may_fail()) cluster_.trace.fail("exit", name + " exited: " + last_error_);
    } else if (end == MemberProcess::End::kRemoved) {
      cluster_.trace.note(name, "exits because it was removed");
      ++held_down;
      if (!leaving) {
        cluster_.trace.fail("exit", name + " exited as removed, but no administrator removed it");
      }
    } else {
      cluster_.trace.note(name, end == MemberProcess::End::kKilled ? "is killed" : "has stopped");
    }
    process_.reset();
    check_durability();
  }
  if (std::exchange(power_fails_, false)) {
    cluster_.trace.note(name, "loses power");
    // Without its sync record, a lost or misdirected WAL write cannot be told from a torn write.
    if (corrupt && wal_corrupt) write_back_sync_record(disk);
    disk.lose_power(dice);
  }
}

}  // namespace truss::simulator
