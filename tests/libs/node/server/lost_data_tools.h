#pragma once

#include <doctest/doctest.h>

#include <map>
#include <optional>
#include <string>

#include "peer_cluster.h"
#include "truss/cluster/membership.h"
#include "truss/recovery/lost_data.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/wal.h"

/// Helpers for the tests of members that have lost their data.
namespace truss::server::testing {

inline bool has_exited(PeerCluster& cluster, const std::string& name) {
  return !cluster[name].member().alive();
}

inline std::optional<LostData> marker(PeerCluster& cluster, const std::string& name) {
  return load_lost_data(cluster.disk(name), cluster.config(name)).value();
}

inline bool has_logged(PeerCluster& cluster, const std::string& name, const std::string& text) {
  return cluster[name].logger().text().find(text) != std::string::npos;
}

/// A copy of the files of a stopped member.
class Backup {
 public:
  Backup(PeerCluster& cluster, std::string name) : cluster_(cluster), name_(std::move(name)) {
    for (const std::string dir : {"/data/member/snap", "/data/member/wal"}) {
      const auto names = cluster_.disk(name_).list(dir).value();
      for (const std::string& file : names) {
        const std::string path = join_path(dir, file);
        files_[path] = read_file(cluster_.disk(name_), path, 1U << 30).value();
      }
    }
  }

  void put_back() {
    cluster_.wipe(name_);
    FileSystem& disk = cluster_.disk(name_);
    for (const auto& [path, bytes] : files_) {
      REQUIRE(make_dirs(disk, parent_path(path)));
      const auto file = disk.open(path, {.write = true, .create = true}).value();
      REQUIRE(file->pwrite(bytes, 0));
      REQUIRE(file->sync());
      for (std::string dir = path; dir != "/";) REQUIRE(disk.sync_dir(dir = parent_path(dir)));
    }
  }

 private:
  PeerCluster& cluster_;
  const std::string name_;
  std::map<std::string, std::string> files_;
};

/// Stops the members, and replaces their logs with a snapshot of term 1, as a restore does. They
/// must have applied the same entries.
inline void restore(PeerCluster& cluster, const std::vector<std::string>& names) {
  Server& first = *cluster[names.front()];
  const ClusterId cluster_id = first.cluster_id();
  raft::Snapshot snapshot;
  raft::SnapshotMetadata& meta = snapshot.metadata;
  meta.index = first.maintenance().status().applied;
  meta.term = raft::Term{1};
  const auto members = first.members();
  for (const Member& member : *members) meta.conf_state.voters.push_back(member.id);
  snapshot.data = SharedBytes::copy(snap::write_v2_store({*members, {}, {}}));
  // In a restored WAL, all entries up to the snapshot are membership changes.
  auto entries = truss::cluster::founding_entries(*members);
  while (entries.back().index < meta.index) {
    entries.push_back(entries.back());
    ++entries.back().index;
  }
  for (const std::string& name : names) {
    const raft::NodeId id = cluster.id(name);
    cluster.stop(name);
    FileSystem& disk = cluster.disk(name);
    REQUIRE(remove_all(disk, "/data/member/wal"));
    NullLogger logger;
    REQUIRE(snap::Snapshotter(disk, logger, "/data/member/snap").save(snapshot));
    truss::testing::SimProcess process;
    wal::Options options{.sync_record = false};
    options.segment_bytes = cluster.config(name).wal_segment_bytes;
    const std::string identity = wal::encode_identity({id, cluster_id.value()});
    const auto log = wal::Wal::create(disk, process, "/data/member/wal", identity, options).value();
    log->save({meta.term, id, meta.index}, entries);
    log->save_snapshot({meta.index, meta.term}, &meta.conf_state);
    log->close();
  }
}

/// Adds a learner through `a` and promotes it.
inline void grow(PeerCluster& cluster, const std::string& name) {
  cluster.settle();
  REQUIRE(cluster.add("a", name, true));
  cluster.settle();
  REQUIRE_MESSAGE(cluster.join(name), cluster.error(name));
  REQUIRE(cluster[name].run_until_ready());
  cluster.settle();
  REQUIRE(cluster.promote("a", cluster.id(name)));
}

inline void start_until_ready(PeerCluster& cluster, const std::string& name) {
  REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
  REQUIRE(cluster[name].run_until_ready());
}

}  // namespace truss::server::testing
