// Lock and Campaign calls that fail, or must not fail, in a cluster of three.
#include <map>
#include <set>

#include "api_fixture.h"
#include "peer_cluster.h"
#include "services/recipe_keys.h"
#include "truss/proto/election.pb.h"
#include "truss/server/errors.h"
#include "truss/test_support/soak.h"

namespace truss::api::lock_failure {
namespace {

using namespace std::chrono_literals;
using server::testing::PeerCluster;

constexpr auto kLock = "/v3lockpb.Lock/Lock";
constexpr auto kCampaign = "/v3electionpb.Election/Campaign";
constexpr std::int64_t kLeases = 4;
using Keys = std::vector<std::string>;

/// Records whether its key existed on the member when the call ended.
struct Call final : StreamPort {
  std::size_t send(SharedBytes) override { return 0; }
  std::size_t queued_bytes() const override { return 0; }
  void pause_receiving(bool) override {}
  bool cancelled() const override { return *gone; }
  void finish(Error result) override {
    if (status) return;
    status = std::move(result);
    had_key_at_end = has_key();
  }

  bool succeeded() const { return status && status->code == Code::kOk; }
  void cancel() {
    *gone = true;
    if (handler != nullptr) std::exchange(handler, nullptr)->on_done({Code::kCanceled, ""});
  }

  std::function<bool()> has_key;
  std::shared_ptr<net::StreamHandler> handler;
  std::shared_ptr<std::atomic<bool>> gone = std::make_shared<std::atomic<bool>>(false);
  std::optional<Error> status;
  bool had_key_at_end = false;
};

/// Three members with their APIs, and the leases 1 to kLeases. All calls use the name `n`.
class Lab {
 public:
  explicit Lab(std::function<void(server::Config&)> change = nullptr, std::uint64_t seed = 11)
      : cluster(3, std::move(change), seed) {
    for (const std::string& name : names) {
      REQUIRE(cluster[name].run_until_ready());
      auto& threads = threads_.try_emplace(name, cluster[name].member()).first->second;
      apis_.try_emplace(name, *cluster[name], threads, cluster[name].logger(), Options());
    }
    std::swap(names[0], *std::ranges::find(names, cluster.leader()));
    for (std::int64_t lease = 1; lease <= kLeases; ++lease) {
      etcdpb::LeaseGrantRequest request;
      request.set_id(lease);
      request.set_ttl(100'000);
      write(server::Op::kLeaseGrant, request);
    }
  }
  ~Lab() {
    for (const auto& call : calls_) call->cancel();
    recover();
  }

  std::shared_ptr<Call> start(const std::string& at, std::int64_t lease, const char* path = kLock,
                              bool require_leader = false, Duration settle = 50ms) {
    const auto call = calls_.emplace_back(std::make_shared<Call>());
    call->has_key = [this, at, lease] { return cluster[at].get(key_of(lease)).has_value(); };
    CallInfo info;
    info.require_leader = require_leader;
    info.requester.gone = call->gone;
    call->handler = api(at).dispatcher.open(*api(at).methods.find(path), info, call);
    v3electionpb::CampaignRequest request;  // its first two fields are those of a LockRequest
    request.set_name("n");
    request.set_lease(lease);
    if (call->handler != nullptr) call->handler->on_message(serialize(request));
    run(settle);
    return call;
  }

  template <class Request>
  void write(server::Op op, const Request& request) {
    const auto response = cluster[leader].ask(op, serialize(request).view());
    REQUIRE((response && *response));
    run(50ms);
  }
  void unlock(std::int64_t lease) {
    etcdpb::DeleteRangeRequest request;
    request.set_key(key_of(lease));
    write(server::Op::kDeleteRange, request);
  }
  /// Queues or finds the key as etcd's members and client-side recipes do, which never rewrite it.
  void join_as_etcd(std::int64_t lease) {
    etcdpb::TxnRequest txn;
    *txn.add_compare() = created_at(key_of(lease), 0);
    *txn.add_success() = put(key_of(lease), "", lease);
    *txn.add_failure() = get(key_of(lease));
    write(server::Op::kTxn, txn);
  }
  /// Makes the third member respond to its peers' extension requests as etcd does.
  void mix_with_etcd() { cluster.wire.fake(cluster.url(names[2]), {}); }
  Keys keys() {
    Keys found;
    for (std::int64_t lease = 1; lease <= kLeases; ++lease) {
      if (cluster[leader].get(key_of(lease))) found.push_back(key_of(lease));
    }
    return found;
  }

  void lose_quorum() {
    for (const std::string& name : {follower, names[2]}) cluster.wire.isolate(cluster.url(name));
  }
  /// Reconnects one follower first, so that the leader's uncommitted entries survive.
  void recover() {
    for (const std::string& name : names) watch_thread(name).hang(false);
    cluster.wire.heal(cluster.url(follower));
    run(10s);
    cluster.wire.heal();
    run(20s);
  }
  void run(Duration time) { cluster.world.run_for(time); }
  Services& api(const std::string& name) { return apis_.at(name); }
  server::testing::HangingExecutor& watch_thread(const std::string& name) {
    return threads_.at(name).thread("api-watch");
  }
  static std::string key_of(std::int64_t lease) { return "n/" + std::to_string(lease); }

  PeerCluster cluster;
  std::array<std::string, 3> names{"a", "b", "c"};
  const std::string& leader = names[0];  ///< at the start
  const std::string& follower = names[1];

 private:
  std::map<std::string, server::testing::HangingRuntime> threads_;
  std::map<std::string, Services> apis_;
  std::vector<std::shared_ptr<Call>> calls_;
};

TEST_CASE("a waiting call outlasts the loss of the quorum, even if it requires a leader") {
  for (const char* path : {kLock, kCampaign}) {
    Lab lab;
    REQUIRE(lab.start(lab.leader, 1, path)->succeeded());
    const auto waiter = lab.start(lab.leader, 2, path, true);
    lab.lose_quorum();
    lab.run(20s);
    CHECK(lab.start(lab.leader, 3, path, true)->status == server::errors::no_leader());
    lab.recover();
    CHECK_FALSE(waiter->status);
    lab.unlock(1);
    CHECK(waiter->succeeded());
  }
}

TEST_CASE("a call whose turn comes as the quorum is lost succeeds when the quorum returns") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto waiter = lab.start(lab.leader, 2);
  lab.watch_thread(lab.leader).hang(true);
  lab.unlock(1);
  lab.lose_quorum();
  lab.watch_thread(lab.leader).hang(false);
  lab.run(20s);
  CHECK_FALSE(waiter->status);
  lab.recover();
  CHECK(waiter->succeeded());
}

TEST_CASE("a call that is canceled without a quorum withdraws when the quorum returns") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto waiter = lab.start(lab.follower, 2);
  lab.lose_quorum();
  lab.run(5s);
  waiter->cancel();
  lab.run(30s);
  lab.recover();
  CHECK(lab.keys() == Keys{"n/1"});
}

TEST_CASE("a key that is created after its call has timed out is withdrawn") {
  Lab lab;
  lab.lose_quorum();
  const auto call = lab.start(lab.leader, 1);
  SUBCASE("while the client waits") {}
  SUBCASE("after the client has left") { call->cancel(); }
  const std::int64_t before = lab.cluster[lab.leader]->store().current_revision();
  lab.run(40s);
  CHECK_FALSE(call->succeeded());
  lab.recover();
  CHECK(lab.cluster[lab.leader]->store().current_revision() == before + 2);
  CHECK(lab.keys().empty());
}

TEST_CASE("a key is withdrawn if its transaction commits long after reads have succeeded") {
  Lab lab;
  const std::int64_t before = lab.cluster[lab.leader]->store().current_revision();
  lab.cluster.wire.route = [](const auto&, const auto&, const raft::Message& message) {
    return message.entries.empty() ? std::optional<Duration>(1ms) : std::nullopt;
  };
  const auto call = lab.start(lab.leader, 1);
  lab.run(40s);
  CHECK((call->status && !call->succeeded()));
  lab.cluster.wire.route = nullptr;
  lab.recover();
  CHECK(lab.cluster[lab.leader]->store().current_revision() == before + 2);
  CHECK(lab.keys().empty());
}

TEST_CASE("a late key is withdrawn even if many other calls have failed since") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  lab.lose_quorum();
  lab.start(lab.leader, 2);
  lab.run(10s);
  for (int i = 0; i < 9000; ++i) lab.start(lab.leader, 3, kLock, false, 0s);
  lab.run(10s);
  const std::int64_t before = lab.cluster[lab.leader]->store().current_revision();
  lab.recover();
  CHECK(lab.cluster[lab.leader]->store().current_revision() == before + 2);
  CHECK(lab.keys() == Keys{"n/1"});
}

enum class Delay : std::uint8_t { kRepeated, kLeaderless, kTimedOut };
constexpr std::array kDelays{Delay::kRepeated, Delay::kLeaderless, Delay::kTimedOut};

/// Makes a call with lease 2 fail on the follower, which cannot withdraw until lab.recover().
/// Meanwhile, the key becomes the oldest.
void strand_key(Lab& lab, Delay delay, Duration outage = 20s) {
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const std::string follower = lab.cluster.url(lab.follower);
  if (delay == Delay::kTimedOut) lab.cluster.wire.block(lab.cluster.url(lab.leader), follower);
  const auto call = lab.start(lab.follower, 2);
  if (delay != Delay::kTimedOut) lab.cluster.wire.isolate(follower);
  if (delay == Delay::kLeaderless) lab.run(5s);
  call->cancel();
  lab.run(outage);
  lab.unlock(1);
  REQUIRE(lab.keys() == Keys{"n/2"});
}

TEST_CASE("a delayed withdrawal deletes the oldest key only if no other call can hold it") {
  for (const Delay delay : kDelays) {
    for (const std::string_view other : {"none", "down", "etcd member", "recipe", "Truss"}) {
      CAPTURE(delay);
      CAPTURE(other);
      Lab lab;
      strand_key(lab, delay);
      if (other == "etcd member") lab.mix_with_etcd();
      if (other == "recipe") lab.join_as_etcd(2);
      if (other == "Truss") REQUIRE(lab.start(lab.leader, 2)->succeeded());
      if (other == "down") {
        lab.cluster.wire.connects = [url = lab.cluster.url(lab.names[2])](
                                        const auto&, const auto& to, bool) { return to != url; };
      }
      const auto next = lab.start(lab.leader, 3);
      lab.recover();
      const bool is_free = other == "none" || other == "down";
      CHECK(next->succeeded() == is_free);
      CHECK(lab.keys() == (is_free ? Keys{"n/3"} : Keys{"n/2", "n/3"}));
    }
  }
}

TEST_CASE("beside etcd, a withdrawal deletes the oldest key for as long as etcd's would") {
  for (const bool is_joined : {false, true}) {
    Lab lab;
    lab.mix_with_etcd();
    strand_key(lab, Delay::kLeaderless, 0s);
    if (is_joined) lab.join_as_etcd(2);
    lab.recover();
    CHECK(lab.keys() == (is_joined ? Keys{"n/2"} : Keys{}));
  }
}

// etcd's Campaign does not check its key after the wait, so it would succeed without one.
TEST_CASE("a withdrawal leaves a key with which a call of etcd waits") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto call = lab.start(lab.follower, 2);
  lab.join_as_etcd(2);
  call->cancel();
  lab.recover();
  CHECK(lab.keys() == Keys{"n/1", "n/2"});
}

TEST_CASE("a late withdrawal leaves a key that a silent member may have created") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  lab.join_as_etcd(2);
  const auto retry = lab.start(lab.follower, 2);
  lab.cluster.wire.isolate(lab.cluster.url(lab.follower));
  retry->cancel();
  lab.run(20s);
  lab.cluster.wire.connects = [url = lab.cluster.url(lab.names[2])](const auto&, const auto& to,
                                                                    bool) { return to != url; };
  lab.recover();
  CHECK(lab.keys() == Keys{"n/1", "n/2"});

  lab.cluster.wire.connects = nullptr;  // The member turns out to run Truss.
  lab.run(20s);
  CHECK(lab.keys() == Keys{"n/1"});
}

TEST_CASE("a late withdrawal leaves the oldest key if a snapshot may hide its holder") {
  Lab lab([](server::Config& config) {
    config.snapshot_count = 10;
    config.snapshot_catchup_entries = 2;
  });
  strand_key(lab, Delay::kRepeated);
  lab.join_as_etcd(2);
  for (int i = 0; i < 50; ++i) REQUIRE(lab.cluster[lab.leader].put("k", "v"));
  lab.recover();
  REQUIRE(lab.cluster[lab.follower].logger().contains("applied snapshot"));
  CHECK(lab.keys() == Keys{"n/2"});
}

TEST_CASE("either of two calls with one lease outlasts the cancellation of the other") {
  for (const char* path : {kLock, kCampaign}) {
    for (const bool same_member : {true, false}) {
      for (const std::size_t canceled : {0U, 1U}) {
        CAPTURE(same_member);
        CAPTURE(canceled);
        Lab lab;
        REQUIRE(lab.start(lab.leader, 1, path)->succeeded());
        const std::array calls{lab.start(lab.leader, 2, path),
                               lab.start(same_member ? lab.leader : lab.follower, 2, path)};
        const auto later = lab.start(lab.leader, 3, path);
        calls[canceled]->cancel();
        lab.run(1s);
        lab.unlock(1);
        // Only on one member does the remaining call keep its place.
        CHECK(later->succeeded() == !same_member);
        if (!same_member) lab.unlock(3);
        CHECK(calls[1 - canceled]->succeeded());
      }
    }
  }
}

TEST_CASE("the last of a member's calls with one lease withdraws their key as its creator") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto creator = lab.start(lab.follower, 2);
  const auto heir = lab.start(lab.follower, 2);
  lab.cluster.wire.isolate(lab.cluster.url(lab.follower));
  creator->cancel();
  heir->cancel();
  lab.unlock(1);
  lab.run(20s);
  lab.recover();
  CHECK(lab.keys().empty());
}

TEST_CASE("a call that has timed out leaves the key of its retry on another member") {
  Lab lab;
  lab.cluster.wire.lose_proposals();
  const auto lost = lab.start(lab.follower, 1);
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  lab.run(8s);
  CHECK((lost->status && !lost->succeeded()));
  lab.recover();
  CHECK(lab.keys() == Keys{"n/1"});
}

TEST_CASE("a key that reaches its member only in a snapshot is withdrawn unless it is the oldest") {
  for (const bool is_held : {true, false}) {
    Lab lab([](server::Config& config) {
      config.snapshot_count = 10;
      config.snapshot_catchup_entries = 2;
    });
    if (is_held) REQUIRE(lab.start(lab.leader, 1)->succeeded());
    lab.cluster.wire.block(lab.cluster.url(lab.leader), lab.cluster.url(lab.follower));
    const auto call = lab.start(lab.follower, 2);
    REQUIRE(lab.keys().back() == "n/2");
    lab.run(10s);
    for (int i = 0; i < 50; ++i) REQUIRE(lab.cluster[lab.leader].put("k", "v"));
    lab.recover();
    REQUIRE(lab.cluster[lab.follower].logger().contains("applied snapshot"));
    CHECK(lab.keys() == Keys{is_held ? "n/1" : "n/2"});
  }
}

TEST_CASE("a retry survives the late withdrawal of the call that it replaces") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto first = lab.start(lab.follower, 2);
  lab.cluster.wire.isolate(lab.cluster.url(lab.follower));
  first->cancel();
  const auto retry = lab.start(lab.leader, 2);
  bool is_granted_first = false;
  SUBCASE("while it waits") {}
  SUBCASE("while it holds the lock") { is_granted_first = true; }
  if (is_granted_first) lab.unlock(1);
  lab.run(10s);
  lab.recover();
  lab.unlock(1);
  CHECK(retry->succeeded());
  CHECK(lab.keys() == Keys{"n/2"});
}

TEST_CASE("a lock is not granted to a client that is known to have left") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  const auto waiter = lab.start(lab.leader, 2);
  *waiter->gone = true;
  lab.unlock(1);
  CHECK_FALSE(waiter->succeeded());
  CHECK(lab.keys().empty());
}

TEST_CASE("a waiting call outlasts a compaction of the revision at which it begins to watch") {
  Lab lab;
  REQUIRE(lab.start(lab.leader, 1)->succeeded());
  auto& thread = lab.watch_thread(lab.leader);
  thread.hang(true);
  const auto waiter = lab.start(lab.leader, 2);
  for (int step = 0; step < 2; ++step) {  // The call queues its key, and then reads the queue.
    thread.hang(false);
    thread.hang(true);
    lab.run(50ms);
  }
  lab.unlock(1);
  REQUIRE(lab.cluster[lab.leader].put("k", "v"));
  etcdpb::CompactionRequest compaction;
  compaction.set_revision(lab.cluster[lab.leader]->store().current_revision());
  lab.write(server::Op::kCompaction, compaction);
  thread.hang(false);
  lab.run(1s);
  CHECK(waiter->succeeded());
}

TEST_CASE("a stopping member withdraws its waiting calls before they return") {
  Lab lab;
  REQUIRE(lab.start(lab.follower, 1)->succeeded());
  const auto waiter = lab.start(lab.follower, 2);
  const auto candidate = lab.start(lab.follower, 3, kCampaign);
  bool is_idle = false;
  lab.api(lab.follower).composites.waiting.close([&] { is_idle = true; });
  CHECK_FALSE(is_idle);
  const auto late = lab.start(lab.follower, 4);
  CHECK(is_idle);
  for (const auto& call : {waiter, candidate, late}) {
    CHECK(call->status == Error{Code::kUnavailable, "the server is stopping"});
    CHECK_FALSE(call->had_key_at_end);
  }
  CHECK(lab.keys() == Keys{"n/1"});
}

TEST_CASE("a read that has to wait keeps the verified user of a withdrawal") {
  SimApi api;
  etcdpb::AuthUserAddRequest user;
  user.set_name("root");
  user.mutable_options()->set_no_password(true);
  REQUIRE(api.call<etcdpb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", user));
  etcdpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  REQUIRE(api.call<etcdpb::AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", grant));
  REQUIRE(api.call<etcdpb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable",
                                               etcdpb::AuthEnableRequest()));
  etcdpb::RangeRequest read;
  read.set_key("n/1");
  CallInfo info;
  info.token = "expired.1";
  CHECK_FALSE(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", read, info));
  info.verified_user = "root";
  CHECK(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", read, info));
}

TEST_CASE("a new member waits again for its peers' versions after the loss of the first leader") {
  PeerCluster cluster(3, [](server::Config& config) { config.compat = server::CompatLevel::k36; });
  bool is_elected = false;
  cluster.wire.tap = [&](const raft::Message& message) { is_elected |= !message.entries.empty(); };
  cluster.wire.query_delay = [&](const auto&, const auto&) {
    return Duration(is_elected ? 9s : 0s);
  };
  REQUIRE(cluster.run_until([&] { return is_elected; }));
  cluster.world.run_for(300ms);
  cluster.wire.route = [](const auto&, const auto&, const auto&) {
    return std::optional<Duration>();
  };
  cluster.world.run_for(30s);
  bool has_legacy_form = false;
  cluster.wire.tap = [&](const raft::Message& message) {
    for (const raft::Entry& entry : message.entries) {
      const ByteView data = entry.data.view();
      has_legacy_form |= data.find("/attributes") != ByteView::npos;
    }
  };
  cluster.wire.query_delay = [](const auto&, const auto&) { return Duration(100ms); };
  cluster.wire.route = nullptr;
  for (const char* name : {"a", "b", "c"}) CHECK(cluster[name].run_until_ready());
  cluster.wire.tap = nullptr;
  CHECK_FALSE(has_legacy_form);
}

/// Leases 1 and 2 have concurrent calls. Each of the others has a single call in a history.
void run_history(std::uint64_t seed, int& grants, int& failures) {
  Lab lab(nullptr, seed);
  SeededRandom random(seed);
  std::vector<std::pair<std::int64_t, std::shared_ptr<Call>>> calls;
  std::int64_t next_single = 3;
  for (int step = 0; step < 25; ++step) {
    const std::string& at = lab.names[random.below(3)];
    const std::uint64_t choice = random.below(10);
    if (choice < 4) {
      const bool single = next_single <= kLeases && random.below(2) == 0;
      const auto lease = single ? next_single++ : static_cast<std::int64_t>(1 + random.below(2));
      calls.emplace_back(lease, lab.start(at, lease, random.below(2) == 0 ? kLock : kCampaign));
    } else if (choice < 6) {
      if (!calls.empty()) calls[random.below(calls.size())].second->cancel();
    } else if (choice < 8) {
      lab.cluster.wire.isolate(lab.cluster.url(at));
    } else if (choice < 9) {
      lab.cluster.wire.heal();
    } else {
      lab.watch_thread(at).hang(random.below(2) == 0);
    }
    lab.run(random.below(3) == 0 ? 4s : 0s);
  }
  for (const auto& each : calls) each.second->cancel();
  lab.recover();
  std::set<std::int64_t> holders;
  for (const auto& each : calls) {
    if (each.second->succeeded()) holders.insert(each.first);
  }
  // No client unlocks, so a second holder would show that the first one's key was deleted.
  CHECK(holders.size() <= 1);
  for (std::int64_t lease = 1; lease < next_single; ++lease) {
    const bool has_key = lab.cluster[lab.leader].get(Lab::key_of(lease)).has_value();
    if (holders.contains(lease) || lease > 2) CHECK(has_key == holders.contains(lease));
  }
  grants += static_cast<int>(holders.size());
  failures += static_cast<int>(calls.size() - holders.size());
}

TEST_CASE("under partitions, a holder keeps its key and a failed call leaves none") {
  int grants = 0;
  int failures = 0;
  for (std::uint64_t seed : test_support::rotated_seeds(test_support::usual_share(160))) {
    CAPTURE(seed);
    run_history(seed, grants, failures);
  }
  CHECK(grants > 0);
  CHECK(failures > 0);
}

}  // namespace
}  // namespace truss::api::lock_failure
