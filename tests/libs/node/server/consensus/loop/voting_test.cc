#include <doctest/doctest.h>

#include "sim_cluster.h"
#include "truss/wal/wal.h"

/// A member asks for votes only with a term and a log that a loss of power would leave it. One that
/// forgot its term would ask for the same one again, with less of a log perhaps, and count the
/// votes of both times.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

SimCluster::Tune pre_vote(bool on) {
  return [on](Config& config) { config.pre_vote = on; };
}

/// Watches one member's requests for votes, and at each looks at what its disk would keep.
class Asking {
 public:
  /// If the disk `skips_syncs`, the sync record would reveal that before the votes are examined.
  Asking(SimCluster& cluster, std::string name, bool skips_syncs = false)
      : cluster_(cluster), name_(std::move(name)) {
    options_.limits.check_completeness = !skips_syncs;
    cluster_.wire.tap = [this](const raft::Message& m) {
      const bool asks = m.type == raft::MessageType::kVote && m.from == SimCluster::id_of(name_);
      if (asks) check(m);
    };
  }
  int times() const { return times_; }
  /// Requests that the disk would not have borne out.
  int early() const { return early_; }

 private:
  void check(const raft::Message& m) {
    ++times_;
    const auto disk = cluster_.disk(name_).crashed(random_, truss::testing::CrashStyle::kLoseAll);
    truss::testing::SimProcess process;
    auto kept = wal::open_and_read(*disk, process, "/data/member/wal", {}, options_);
    REQUIRE_MESSAGE(kept, (kept ? "" : kept.error().message));
    const raft::HardState& state = kept->contents.hard_state;
    const auto& entries = kept->contents.entries;
    REQUIRE(!entries.empty());
    const bool whole_log = entries.back().index >= m.index && entries.back().term >= m.log_term;
    if (state.term != m.term || state.vote != m.from || !whole_log) ++early_;
  }

  SimCluster& cluster_;
  const std::string name_;
  wal::Options options_;
  SeededRandom random_{5};
  int times_ = 0;
  int early_ = 0;
};

}  // namespace

TEST_CASE("whoever is told to take over asks for votes only when its new term is on disk") {
  SimCluster cluster(11, pre_vote(true));
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  cluster.world.run_for(std::chrono::seconds(1));  // The target must have stored all entries.
  const std::string target = SimCluster::other({leader});
  const raft::Term term = cluster[target]->term();
  const Asking asking(cluster, target);
  cluster[target].hang_disk(true);
  cluster[leader]->cluster().move_leader(SimCluster::id_of(target), [](const Result<>&) {});
  REQUIRE(cluster.world.run_until([&] { return cluster[target]->term() > term; }));
  cluster.world.run_for(std::chrono::milliseconds(300));
  CHECK(asking.times() == 0);
  cluster[target].hang_disk(false);
  REQUIRE(
      cluster.world.run_until([&] { return cluster[target]->maintenance().status().is_leader; }));
  CHECK(asking.times() == 2);
  CHECK(asking.early() == 0);
}

TEST_CASE("whoever stands for election asks for votes only when term and log are on disk") {
  SimCluster cluster(11, pre_vote(false));
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  REQUIRE(cluster.run_until_same());
  const std::string target = SimCluster::other({leader});
  const raft::Term term = cluster[target]->term();
  const Asking asking(cluster, target);
  cluster[target].hang_disk(true);
  cluster.put_many(leader, 3);  // the other two agree on them
  cluster.wire.isolate(SimCluster::url_of(SimCluster::other({leader, target})));
  cluster.kill(leader);
  REQUIRE(cluster.world.run_until([&] { return cluster[target]->term() > term; }));
  cluster.world.run_for(std::chrono::milliseconds(50));
  CHECK(asking.times() == 0);
  cluster[target].hang_disk(false);
  REQUIRE(cluster.world.run_until([&] { return asking.times() > 0; }));
  CHECK(asking.early() == 0);
}

TEST_CASE("whoever asks for votes before its new term is on disk is noticed") {
  int early = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SimCluster cluster(seed, pre_vote(false));
    const std::string leader = cluster.leader();
    REQUIRE(!leader.empty());
    const std::string target = SimCluster::other({leader});
    const Asking asking(cluster, target, /*skips_syncs=*/true);
    cluster.disk(target).inject(truss::testing::skip_matching([](const truss::testing::SimOp& op) {
      return op.kind == truss::testing::OpKind::kSyncData && op.path.ends_with(".wal");
    }));
    cluster.wire.isolate(SimCluster::url_of(SimCluster::other({leader, target})));
    cluster.kill(leader);
    REQUIRE(cluster.world.run_until([&] { return asking.times() > 0; }));
    early += asking.early();
  }
  CHECK(early > 0);
}
