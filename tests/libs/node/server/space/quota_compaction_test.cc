#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "space/quota_policy.h"
#include "truss/apply/log_request.h"
#include "truss/server/disk_reserve.h"
#include "truss/server/snapshot_reader.h"

/// `--auto-disarm` compacts the history of a Kubernetes cluster whose quota is full.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

constexpr std::int64_t kSmallQuota = 2 << 20;
constexpr const char* kQuotaCompacted = "compacted the history to end the NOSPACE alarm";

/// A disk whose reserve takes all writes, but that has no room for a copy of the database.
struct TightDisk final : DiskReserve {
  Result<DiskUsage> usage(GrowingFile, const std::string&) override {
    return DiskUsage{.size_bytes = 1 << 30, .free_bytes = free_bytes, .held_bytes = 256 << 20};
  }
  void hold(GrowingFile, const std::string&, const ReserveTarget&) override {}
  void allow_waiting(bool) override {}

  std::uint64_t free_bytes = 6 << 20;
};

std::optional<truss::testing::SimFault> fail_database_copy(const truss::testing::SimOp& op) {
  if (!op.path.ends_with("db.tmp.0")) return std::nullopt;
  return truss::testing::SimFault::error(EIO);
}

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
  void fill(const std::string& name, int keys = 1, std::size_t value_bytes = 30'000) {
    const std::string value(value_bytes, 'v');
    for (int i = 0; *(*this)[name].put("k" + std::to_string(i % keys), value); ++i) {
      world.run_for(std::chrono::milliseconds(150));
    }
    REQUIRE(run_until([&] { return !(*this)[name]->maintenance().alarms().empty(); }));
  }
  /// Writes `count` values. Of every `period` values, the first `live` have keys of their own.
  void write(const std::string& name, int count, std::size_t value_bytes, int live = 0,
             int period = 1) {
    const std::string value(value_bytes, 'v');
    for (int i = 0; i < count; ++i) {
      REQUIRE(*(*this)[name].put("w" + (i % period < live ? std::to_string(i) : ""), value));
      if (i % 20 == 0) world.run_for(std::chrono::milliseconds(150));
    }
  }
  /// Fills the quota with live keys of 74.6%, which only a copy is sure to bring below 75%.
  void fill_for_copy(const std::string& name) {
    write(name, 187, 8000, 1);
    fill(name, 1, 8000);
  }
  void delete_keys(const std::string& name, ByteView key, ByteView range_end = {}) {
    std::string deletion;
    PbWriter out(deletion);
    out.field_bytes(1, key);
    if (!range_end.empty()) out.field_bytes(2, range_end);
    REQUIRE(*(*this)[name].ask(Op::kDeleteRange, deletion));
  }
  std::uint64_t file_bytes(const std::string& name) {
    return static_cast<std::uint64_t>((*this)[name]->maintenance().status().db_size_bytes);
  }
  /// Restarts the member on `disk`.
  void move_to(const std::string& name, DiskReserve& disk) {
    reserve = &disk;
    reconfigure(name, kSmallQuota, true);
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
    const QuotaCompaction in_place =
        plan_quota_compaction(1'000'000, 1'000'000, even_history(live, 1000 - live), 0);
    if (live < 750)
      REQUIRE(1000 - static_cast<std::uint64_t>(in_place.revision) ==
              std::max<std::uint64_t>(live, 500));
  }
}

TEST_CASE("quota policy: the unused space of the pages counts toward the live data") {
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(400, 100)).revision == 0);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(100, 400)).revision == 349);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(410, 200)).revision == 0);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(0, 0)).revision == 0);
}

TEST_CASE("quota policy: an estimate above the real size is scaled down") {
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(200, 1800)).revision == 1000);
  CHECK(plan_quota_compaction(1'000'000, 1'000'000, even_history(1600, 400)).revision == 0);
}

TEST_CASE("quota policy: in every state, it compacts exactly when that is needed and has waited") {
  using std::chrono::seconds;
  for (unsigned bits = 0; bits < 1U << 14; ++bits) {
    const auto bit = [bits](unsigned number) { return (bits >> number & 1U) != 0; };
    QuotaState state{.is_kubernetes = bit(0),
                     .is_leader = bit(1),
                     .any_alarm = bit(2) || bit(3),
                     .own_alarm = bit(3),
                     .operator_alarm = bit(13),
                     .is_busy = bit(4),
                     .auto_defrag = bit(11),
                     .defragmented = bit(5),
                     .watchers_are_current = bit(6),
                     .peers_disarm = bit(12),
                     .quota_bytes = 1600};
    state.file_bytes = bit(7) ? 1200 : 1199;
    state.in_use_bytes = bit(8) ? 1183 : 1182;
    if (bit(9)) state.plan = QuotaCompaction{bit(10) ? 7 : 0};
    const bool has_duty = state.own_alarm || (state.is_leader && state.any_alarm);
    const bool is_needed = has_duty && bit(7) && bit(8);
    const bool may_act = is_needed && state.auto_defrag && !state.operator_alarm && !state.is_busy;
    const bool can_help = may_act && state.is_kubernetes && bit(9) && bit(10);
    const int wait =
        (state.watchers_are_current && state.peers_disarm ? 3 : 20) + (state.is_leader ? 0 : 5);
    for (const int waited : {0, wait - 1, wait, 25}) {
      CAPTURE(bits);
      CAPTURE(waited);
      state.waited = seconds(waited);
      const QuotaStep step = next_quota_step(state);
      REQUIRE((step == QuotaStep::kNothing) == !is_needed);
      REQUIRE((step == QuotaStep::kReportOtherStore) == (may_act && !state.is_kubernetes));
      if (step == QuotaStep::kDefragment) REQUIRE((may_act && state.is_kubernetes));
      REQUIRE((step == QuotaStep::kCompact) == (can_help && waited >= wait && state.peers_disarm));
      REQUIRE((step == QuotaStep::kWaitForWatchers) == (can_help && waited < wait));
      REQUIRE(can_end_own_alarm(state) ==
              (state.own_alarm && state.auto_defrag && (can_help || !is_needed)));
    }
  }
}

TEST_CASE("quota policy: it defragments before it would remove the whole history") {
  QuotaState state{
      .is_kubernetes = true, .any_alarm = true, .own_alarm = true, .auto_defrag = true};
  state.quota_bytes = state.file_bytes = state.in_use_bytes = 1000;
  state.plan = QuotaCompaction{7, 745};
  CHECK(next_quota_step(state) == QuotaStep::kDefragment);
  state.defragmented = true;
  CHECK(next_quota_step(state) == QuotaStep::kReportNoRoom);
  state.max_copy_bytes = 745;
  CHECK(next_quota_step(state) == QuotaStep::kWaitForWatchers);
  state.max_copy_bytes = 1000;
  CHECK(next_quota_step(state) == QuotaStep::kDefragment);
  state.copied = true;
  CHECK(next_quota_step(state) == QuotaStep::kWaitForWatchers);
  state.plan = QuotaCompaction{7, 730};
  state.copied = false;
  for (const std::uint64_t max_copy_bytes : {0U, 1000U}) {
    state.max_copy_bytes = max_copy_bytes;
    CHECK(next_quota_step(state) == QuotaStep::kWaitForWatchers);
  }
}

TEST_CASE("quota policy: a file is shrunk if that ends an alarm, or if it outgrows the quota") {
  QuotaState state{.is_kubernetes = true, .auto_defrag = true, .quota_bytes = 1600};
  const auto shrinks = [&state](std::uint64_t file_bytes, std::uint64_t in_use_bytes) {
    state.file_bytes = file_bytes;
    state.in_use_bytes = in_use_bytes;
    return needs_shrinking(state);
  };
  CHECK(shrinks(1600, 1500));
  CHECK(!shrinks(1600, 1501));
  CHECK(!shrinks(1599, 100));
  state.any_alarm = true;
  CHECK(shrinks(1200, 1199));
  CHECK(!shrinks(1199, 100));
  CHECK(!shrinks(1600, 1200));
  state.is_kubernetes = false;
  CHECK(shrinks(1600, 1200));
  state.auto_defrag = false;
  CHECK(!shrinks(1600, 100));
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
  cluster.delete_keys("a", "k1", "k3");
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

TEST_CASE("quota: a fragmented file recovers, with and without room for a copy") {
  for (const bool has_room : {true, false}) {
    CAPTURE(has_room);
    TightDisk tight;
    FullCluster cluster(1);
    if (!has_room) cluster.move_to("a", tight);
    cluster.write("a", 150, 8000, 4, 12);
    cluster.fill("a", 1, 100'000);
    CHECK(cluster.recovers("a", 15));
    CHECK(cluster.file_bytes("a") < disarm_bytes(kSmallQuota));
    CHECK(cluster["a"].get("w0") == std::string(8000, 'v'));
  }
}

TEST_CASE("quota: a stalled download is aborted only if the disk has no room for a copy") {
  for (const bool has_room : {true, false}) {
    CAPTURE(has_room);
    TightDisk tight;
    FullCluster cluster(1);
    if (!has_room) cluster.move_to("a", tight);
    cluster.write("a", 55, 30'000);
    const auto download = cluster["a"]->maintenance().open_snapshot().value();
    cluster.fill("a");
    CHECK(cluster.recovers("a", has_room ? 10 : 40));
    cluster.world.run_for(std::chrono::minutes(1));
    std::string image(download->size_bytes(), '\0');
    const Result<std::size_t> read = download->read(image);
    CHECK((read ? Code::kOk : read.error().code) == (has_room ? Code::kOk : Code::kAborted));
  }
}

TEST_CASE("quota: a slow download is never aborted, and the alarm ends after it") {
  TightDisk tight;
  FullCluster cluster(1);
  cluster.move_to("a", tight);
  cluster.write("a", 55, 30'000);
  auto download = cluster["a"]->maintenance().open_snapshot().value();
  std::size_t unsent = 0;
  download->track_unsent([&unsent] { return unsent; });
  cluster.fill("a");
  std::string piece(download->size_bytes() / 2, '\0');
  REQUIRE(download->read(piece));
  for (unsent = 4; unsent > 0; --unsent) cluster.world.run_for(std::chrono::seconds(20));
  CHECK(download->read(piece));
  download.reset();
  CHECK(cluster.recovers("a", 15));
}

TEST_CASE("quota: a download does not lock its transfer while it waits for the disk") {
  FullCluster cluster(1);
  const auto download = cluster["a"]->maintenance().open_snapshot().value();
  int reads = 0;
  cluster.disk("a").inject([&](const truss::testing::SimOp&) {
    download->track_unsent({});  // This takes the same lock as the check for stalled transfers.
    ++reads;
    return std::optional<truss::testing::SimFault>();
  });
  std::string image(download->size_bytes(), '\0');
  CHECK(download->read(image));
  cluster.disk("a").inject({});
  CHECK(reads > 0);
}

TEST_CASE("quota: a download from a follower does not bring the alarm back") {
  TightDisk tight;
  FullCluster cluster(3);
  cluster.move_to("c", tight);
  cluster.make_follower("c");
  const std::string leader = cluster.leader();
  cluster.write(leader, 55, 30'000);
  const auto download = cluster["c"]->maintenance().open_snapshot().value();
  cluster.fill(leader);
  REQUIRE(cluster.recovers(leader, 15));
  cluster.write("c", 20, 30'000);
  CHECK(cluster.file_bytes("c") > kSmallQuota);
  cluster.world.run_for(std::chrono::seconds(40));
  CHECK(cluster.file_bytes("c") < kSmallQuota);
}

TEST_CASE("quota: a member that has missed recoveries raises no alarm when it returns") {
  for (const bool was_full : {true, false}) {
    CAPTURE(was_full);
    FullCluster cluster(3);
    const std::string leader = cluster.leader();
    const std::string away = cluster.follower();
    if (was_full) cluster.fill(away);
    cluster.kill(away);
    for (int round = 0; round < (was_full ? 1 : 3); ++round) {
      if (!was_full) cluster.fill(leader);
      REQUIRE(cluster.recovers(leader, 40));
    }
    cluster.write(leader, 10, 30'000);
    REQUIRE(cluster.start(away));
    for (int i = 0; i < 15; ++i) {
      (void)cluster[away].put("k", "v");  // This may fail until the file has shrunk.
      cluster.write(leader, 1, 30'000);
      cluster.world.run_for(std::chrono::milliseconds(300));
    }
    CHECK(*cluster[away].put("k", "v"));
    CHECK(!cluster[away].logger().contains("raising alarm"));
    CHECK(cluster.file_bytes(away) < kSmallQuota);
  }
}

TEST_CASE("quota: the history stays with --auto-defrag=false") {
  FullCluster cluster(1);
  cluster.config("a").auto_defrag_bytes = 0;
  cluster.reconfigure("a", kSmallQuota, true);
  cluster.fill("a");
  CHECK(!cluster.recovers("a"));
  CHECK(cluster.compacted("a") == -1);
  CHECK(cluster["a"].logger().contains("--auto-defrag=false"));
  CHECK(!cluster["a"].logger().contains("defragmenting"));
}

TEST_CASE("quota: the history stays while a peer has an alarm that it will not clear") {
  FullCluster cluster(3);
  cluster.reconfigure("c", kSmallQuota, false);
  cluster.make_follower("c");
  const std::string leader = cluster.leader();
  cluster.fill("c");
  CHECK(!cluster.recovers(leader, 40));
  CHECK(cluster.compacted(leader) == -1);
  CHECK(cluster[leader].logger().contains("another member does not clear its own NOSPACE alarm"));
  cluster.reconfigure("c", kSmallQuota, true);
  CHECK(cluster.recovers(leader, 15));
}

TEST_CASE("quota: the half-empty pages of live keys are not mistaken for history") {
  FullCluster cluster(1);
  cluster.write("a", 410, 2100, 1);  // Each of these takes a page, so they fill 80% of the quota.
  cluster.fill("a");
  CHECK(!cluster.recovers("a"));
  CHECK(cluster.compacted("a") == -1);
}

TEST_CASE("quota: the history stays while an operator's alarm would keep the outage") {
  FullCluster cluster(1);
  cluster.fill("a");
  const auto ask_as_operator = [&cluster](AlarmAction action) {
    const AlarmRequest request{action, {raft::kNoNode, AlarmType::kNoSpace}};
    REQUIRE(*cluster["a"].ask(Op::kAlarm, encode_body(request)));
  };
  ask_as_operator(AlarmAction::kActivate);
  CHECK(!cluster.recovers("a", 30));
  CHECK(cluster.compacted("a") == -1);
  CHECK(cluster["a"].logger().contains("an operator has raised"));
  REQUIRE(*cluster["a"].ask(
      Op::kCompaction, encode_body(CompactionRequest{cluster["a"]->store().current_revision()})));
  CHECK(!cluster.recovers("a", 10));
  CHECK(cluster["a"]->maintenance().alarms() ==
        std::vector{AlarmMember{raft::kNoNode, AlarmType::kNoSpace}});
  ask_as_operator(AlarmAction::kDeactivate);
  CHECK(cluster.recovers("a", 1));
}

TEST_CASE("quota: the history stays until a follower can write the copy that its alarm needs") {
  for (const bool has_room : {false, true}) {
    CAPTURE(has_room);
    TightDisk tight;
    FullCluster cluster(3);
    if (!has_room) cluster.move_to("c", tight);
    cluster.reserve = nullptr;
    cluster.make_follower("c");
    if (has_room) cluster.disk("c").inject(fail_database_copy);
    const std::string leader = cluster.leader();
    cluster.fill_for_copy("c");
    CHECK(!cluster.recovers(leader, 30));
    cluster.kill(leader);
    REQUIRE(cluster.start(leader));
    CHECK(!cluster.recovers(cluster.leader(), 30));
    CHECK(cluster.compacted("c") == -1);
    tight.free_bytes = 1 << 29;
    cluster.disk("c").inject({});
    CHECK(cluster.recovers(leader, 30));
  }
}

TEST_CASE("quota: live keys of 73% recover twice without a copy") {
  for (const bool has_room : {false, true}) {
    CAPTURE(has_room);
    TightDisk tight;
    FullCluster cluster(1);
    has_room ? cluster.disk("a").inject(fail_database_copy) : cluster.move_to("a", tight);
    cluster.write("a", 183, 8000, 1);
    for (int round = 0; round < 2; ++round) {
      cluster.fill("a", 1, 8000);
      REQUIRE(cluster.recovers("a", 20));
    }
  }
}

TEST_CASE("quota: a recovery whose last copy fails discards no further history") {
  FullCluster cluster(1);
  for (const char* key : {"s1", "s2", "s3"}) REQUIRE(*cluster["a"].put(key, "v"));
  cluster.fill_for_copy("a");
  REQUIRE(cluster.run_until([&] { return cluster.compacted("a") > 0; }));
  cluster.disk("a").inject(fail_database_copy);
  const auto download = cluster["a"]->maintenance().open_snapshot().value();
  std::size_t unsent = 100;
  download->track_unsent([&unsent] { return unsent; });
  std::string piece(1000, '\0');
  REQUIRE(download->read(piece));
  const std::int64_t compacted = cluster.compacted("a");
  for (const char* key : {"s1", "s2", "s3"}) {
    cluster.delete_keys("a", key);
    CHECK(!cluster.recovers("a", 15));
    --unsent;
  }
  CHECK(cluster.compacted("a") == compacted);
  cluster.disk("a").inject({});
  CHECK(cluster.recovers("a", 20));
}

TEST_CASE("quota: room for a copy of the live keys is enough, and a stalled download yields it") {
  TightDisk tight;
  FullCluster cluster(1);
  cluster.move_to("a", tight);
  cluster.fill_for_copy("a");
  const auto download = cluster["a"]->maintenance().open_snapshot().value();
  CHECK(!cluster.recovers("a", 35));
  CHECK(cluster.compacted("a") == -1);
  std::string piece(1000, '\0');
  CHECK(!download->read(piece));
  tight.free_bytes = (8 << 20) + kSmallQuota * 9 / 10;
  CHECK(cluster.recovers("a", 15));
}

TEST_CASE("quota: the alarm ends although its member's disk is full, if a quorum has space") {
  TightDisk tight;
  FullCluster cluster(3);
  cluster.move_to("c", tight);
  cluster.make_follower("c");
  cluster.fill("c");
  tight.free_bytes = 0;
  CHECK(cluster.recovers(cluster.leader(), 20));
  CHECK(cluster["c"].logger().contains("the disk is full"));
}
