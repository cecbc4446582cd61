#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "space/quota_policy.h"

/// `--auto-disarm` compacts the history of a Kubernetes cluster whose quota is full.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

constexpr std::int64_t kSmallQuota = 2 << 20;
constexpr const char* kQuotaCompacted = "compacted the history to end the NOSPACE alarm";

class FullCluster : public PeerCluster {
 public:
  explicit FullCluster(std::size_t size, bool kubernetes = true)
      : PeerCluster(size, [](Config& config) {
          config.quota_backend_bytes = kSmallQuota;
          config.auto_disarm = true;
        }) {
    REQUIRE(!leader().empty());
    if (kubernetes) REQUIRE(*(*this)["a"].put("compact_rev_key", "0"));
  }

  /// Writes `keys` different keys in turn, until the quota is full.
  void fill(const std::string& name, int keys = 1) {
    const std::string value(30'000, 'v');
    for (int i = 0; *(*this)[name].put("k" + std::to_string(i % keys), value); ++i) {
      world.run_for(std::chrono::milliseconds(150));
    }
    REQUIRE(run_until([&] { return !(*this)[name]->maintenance().alarms().empty(); }));
  }
  bool recovers(const std::string& name, int seconds = 60) {
    for (int i = 0; i < seconds; ++i) {
      if (*(*this)[name].put("probe", "v")) return true;
      world.run_for(std::chrono::seconds(1));
    }
    return false;
  }
  std::int64_t compacted(const std::string& name) {
    return (*this)[name]->store().compact_revision();
  }
  /// Restarts the member with another configuration, and waits for a leader.
  void reconfigure(const std::string& name, std::int64_t quota, bool auto_disarm) {
    stop(name);
    config(name).quota_backend_bytes = quota;
    config(name).auto_disarm = auto_disarm;
    REQUIRE(start(name));
    REQUIRE(!leader().empty());
  }
  /// Restarts `name` until another member leads.
  void make_follower(const std::string& name) {
    if (leader() != name) return;
    kill(name);
    world.run_for(std::chrono::seconds(5));
    REQUIRE(start(name));
    REQUIRE(leader() != name);
  }
};

/// Returns a history of `steps` equal steps, in units of one thousandth of a quota of 1,000,000.
mvcc::HistorySizes even_history(std::uint64_t live, std::uint64_t steps) {
  mvcc::HistorySizes history{.live_bytes = live * 1000};
  for (std::uint64_t i = 1; i <= steps; ++i) {
    history.steps.push_back({static_cast<std::int64_t>(i), 1000});
  }
  return history;
}

}  // namespace

TEST_CASE("quota policy: a compaction removes as little as gives lasting space, or nothing") {
  for (std::uint64_t live = 0; live <= 1000; ++live) {
    CAPTURE(live);
    const QuotaCompaction plan =
        plan_quota_compaction(1'000'000, 1'000'000, even_history(live, 1000 - live));
    const std::uint64_t left = 1000 - static_cast<std::uint64_t>(plan.revision);
    REQUIRE(plan.live_bytes == live * 1000);
    REQUIRE((plan.revision == 0) == (live >= 750));
    if (live <= 297) REQUIRE(left == 500);
    if (live > 297 && live <= 703) REQUIRE(left == (live + 703) / 2);
    if (live > 703 && live < 750) REQUIRE(left == live);
  }
}

TEST_CASE("quota policy: the unused space of the pages counts toward the live data") {
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(400, 100)).revision == 0);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(100, 400)).revision == 250);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(0, 0)).revision == 0);
}

TEST_CASE("quota policy: in every state, it compacts exactly when that is needed and has waited") {
  using std::chrono::seconds;
  for (unsigned bits = 0; bits < 1U << 11; ++bits) {
    const auto bit = [bits](unsigned number) { return (bits >> number & 1U) != 0; };
    QuotaState state{bit(0), bit(1), bit(2) || bit(3), bit(3), bit(4), bit(5), bit(6), 1600};
    state.file_bytes = bit(7) ? 1200 : 1199;
    state.in_use_bytes = bit(8) ? 1126 : 1125;
    if (bit(9)) state.plan = QuotaCompaction{bit(10) ? 7 : 0};
    const bool has_duty = state.own_alarm || (state.is_leader && state.any_alarm);
    const bool is_needed = has_duty && bit(7) && bit(8);
    const bool can_help = is_needed && state.is_kubernetes && !state.is_busy && bit(9) && bit(10);
    const int wait = (state.watchers_are_current ? 3 : 20) + (state.is_leader ? 0 : 5);
    for (const int waited : {0, wait - 1, wait, 25}) {
      CAPTURE(bits);
      CAPTURE(waited);
      state.waited = seconds(waited);
      const QuotaStep step = next_quota_step(state);
      REQUIRE((step == QuotaStep::kNothing) == !is_needed);
      REQUIRE((step == QuotaStep::kReportOtherStore) ==
              (is_needed && !state.is_kubernetes && !state.is_busy));
      if (step == QuotaStep::kDefragment) REQUIRE(state.is_kubernetes);
      REQUIRE((step == QuotaStep::kCompact) == (can_help && waited >= wait));
      REQUIRE((step == QuotaStep::kWaitForWatchers) == (can_help && waited < wait));
    }
  }
}

TEST_CASE("quota policy: it defragments before it would remove the whole history") {
  QuotaState state{true, true, true, true, false, true, true, 1000, 1000, 1000};
  state.plan = QuotaCompaction{7, 730};
  CHECK(next_quota_step(state) == QuotaStep::kDefragment);
  state.may_defragment = false;
  CHECK(next_quota_step(state) == QuotaStep::kWaitForWatchers);
}

TEST_CASE("quota: the leader compacts only the oldest history, each time that it fills the quota") {
  FullCluster cluster(3);
  const std::string leader = cluster.leader();
  const std::string follower = cluster.follower();
  for (const std::string& through : {leader, follower, follower}) {
    const std::int64_t before = std::max<std::int64_t>(cluster.compacted(leader), 0);
    cluster.fill(through);
    const std::int64_t history = cluster[leader]->store().current_revision() - before;
    REQUIRE(cluster.recovers(through, 15));
    const std::int64_t removed = cluster.compacted(leader) - before;
    CHECK(removed > history * 3 / 10);
    CHECK(removed < history * 6 / 10);
    cluster.settle();
    CHECK(cluster.same_hash());
  }
  CHECK(cluster[leader].logger().contains(kQuotaCompacted));
  CHECK(!cluster[follower].logger().contains(kQuotaCompacted));
}

TEST_CASE("quota: nothing is compacted without compact_rev_key, or without the flag") {
  for (const bool kubernetes : {false, true}) {
    FullCluster cluster(1, kubernetes);
    cluster.reconfigure("a", kSmallQuota, !kubernetes);
    cluster.fill("a");
    CHECK(!cluster.recovers("a"));
    CHECK(cluster.compacted("a") == -1);
    CHECK(cluster["a"].logger().contains("compact_rev_key does not exist") == !kubernetes);
  }
}

TEST_CASE("quota: writes resume while the member that raised the alarm stays down") {
  for (const bool is_leader : {false, true}) {
    CAPTURE(is_leader);
    FullCluster cluster(3);
    const std::string full = is_leader ? cluster.leader() : cluster.follower();
    cluster.fill(full);
    cluster.kill(full);
    cluster.world.run_for(std::chrono::seconds(5));
    CHECK(cluster.recovers(cluster.leader(), 40));
    REQUIRE(cluster.start(full));
    cluster.settle();
    CHECK(cluster.recovers(full, 15));
  }
}

TEST_CASE("quota: the history stays while live keys fill the quota, and deletions end the alarm") {
  FullCluster cluster(1);
  cluster.fill("a", 60);
  CHECK(!cluster.recovers("a"));
  CHECK(cluster.compacted("a") == -1);
  CHECK(cluster["a"].logger().contains("a compaction cannot end the NOSPACE alarm"));
  std::string deletion;
  PbWriter out(deletion);
  out.field_bytes(1, "k1");
  out.field_bytes(2, "k3");
  REQUIRE(*cluster["a"].ask(Op::kDeleteRange, deletion));
  CHECK(cluster.recovers("a", 20));
}

TEST_CASE("quota: a full follower compacts if the leader does not") {
  FullCluster cluster(3);
  cluster.reconfigure("a", 8 * kSmallQuota, true);
  cluster.reconfigure("b", 8 * kSmallQuota, false);
  cluster.make_follower("c");
  cluster.fill("c");
  CHECK(cluster.recovers("c", 40));
  CHECK(cluster["c"].logger().contains(kQuotaCompacted));
}

TEST_CASE("quota: writes resume after the leader is killed at any point of the recovery") {
  for (const int milliseconds : {2000, 4000, 4500, 5000, 5500}) {
    CAPTURE(milliseconds);
    FullCluster cluster(3);
    const std::string leader = cluster.leader();
    cluster.fill(leader);
    const std::int64_t full_at = cluster[leader]->store().current_revision();
    cluster.world.run_for(std::chrono::milliseconds(milliseconds));
    cluster.kill(leader);
    cluster.world.run_for(std::chrono::seconds(3));
    REQUIRE(cluster.start(leader));
    REQUIRE(!cluster.leader().empty());
    CHECK(cluster.recovers(leader, 30));
    CHECK(cluster.compacted(leader) < full_at * 6 / 10);
  }
}

TEST_CASE("quota: a slow watcher on a follower delays the compaction, but only for a while") {
  for (const bool catches_up : {false, true}) {
    FullCluster cluster(3);
    const std::string leader = cluster.leader();
    const auto queue = std::make_shared<mvcc::WatchQueue>([](std::size_t) {}, 1);
    const auto stream = cluster[cluster.follower()]->store().watch_stream(queue);
    stream->create({.key = "k0"});
    cluster.fill(leader);
    CHECK(!cluster.recovers(leader, 15));
    CHECK(cluster.compacted(leader) == -1);
    bool canceled = false;
    const auto read_events = [&] {
      for (int i = 0; i < 100; ++i) {
        while (const auto response = queue->take()) canceled = canceled || response->canceled;
        cluster.world.run_for(std::chrono::milliseconds(20));
      }
    };
    if (catches_up) read_events();
    CHECK(cluster.recovers(leader, catches_up ? 5 : 15));
    read_events();
    CHECK(canceled == !catches_up);
  }
}
