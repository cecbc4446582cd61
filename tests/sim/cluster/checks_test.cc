#include <doctest/doctest.h>

#include "durability_check.h"
#include "history.h"
#include "libs/node/server/sim_member.h"
#include "membership_check.h"
#include "promises.h"
#include "raft_check.h"
#include "resource_check.h"

using namespace truss;
using namespace truss::simulator;
using namespace std::chrono_literals;

namespace {

const Request kGet{.success = {{.key = "k"}}};
const Request kDelete{.success = {{.kind = Step::Kind::kDelete, .key = "k"}}};

Request put(const std::string& value, std::int64_t lease = 0) {
  return {.success = {{.kind = Step::Kind::kPut, .key = "k", .value = value, .lease = lease}}};
}

/// A correct history with one operation per second, which each test then falsifies.
struct CorrectHistory {
  CorrectHistory() {
    run(put("1"));
    run(kGet);
    run(put("2"));
  }

  Operation& run(const Request& request) {
    now += 1s;
    const Model::Effect effect = model.evaluate(request);
    history.operations.push_back({request, "a", now, history.acknowledged, effect.response});
    history.acknowledged = effect.response.revision;
    if (!effect.changes.empty()) commit(effect.changes);
    return history.operations.back();
  }
  void commit(const Records& changes) {
    history.revisions[changes.front().mod_revision] = {changes, now};
    model.commit(changes);
  }
  std::string failed_check() const { return check_history(history).value_or(Violation()).check; }

  History history;
  Model model;
  MonoTime now;
};

raft::Message message(raft::MessageType type, int from, int to, int term, int index = 0) {
  raft::Message out;
  out.type = type;
  out.from = raft::NodeId(from);
  out.to = raft::NodeId(to);
  out.term = raft::Term(term);
  out.index = out.commit = raft::Index(index);
  return out;
}

}  // namespace

TEST_CASE_FIXTURE(CorrectHistory, "an old revision is allowed only in a serializable read") {
  Operation& read = run(kGet);
  CHECK(failed_check() == "");
  read.response = history.operations[1].response;
  CHECK(failed_check() == "linearizability");
  read.request.serializable = true;
  CHECK(failed_check() == "");
}

TEST_CASE_FIXTURE(CorrectHistory, "a read of a value that was never written fails the check") {
  run(kGet).response->results[0][0].value = "3";
  CHECK(failed_check() == "wrong data");
}

TEST_CASE_FIXTURE(CorrectHistory, "an acknowledged write that was replaced fails the check") {
  history.revisions[3].changes[0].value = "other";
  CHECK(failed_check() == "wrong write");
}

TEST_CASE_FIXTURE(CorrectHistory, "an unanswered write may take effect once but not twice") {
  run(put("3")).response.reset();
  CHECK(failed_check() == "");
  commit(model.evaluate(put("3")).changes);
  CHECK(failed_check() == "wrong write");
}

TEST_CASE_FIXTURE(CorrectHistory, "a write cannot take effect before it was sent") {
  Operation& deletion = run(kDelete);
  deletion.response.reset();
  deletion.sent += 1s;
  CHECK(failed_check() == "wrong write");
}

TEST_CASE_FIXTURE(CorrectHistory, "a watch must receive each event once and in order") {
  const Record first = history.revisions[2].changes[0];
  const Record second = history.revisions[3].changes[0];
  WatchLog& watch = history.watches.emplace_back(WatchLog{"k", "", 2, 3, {first, second}});
  CHECK(failed_check() == "");
  for (const Records& wrong : {Records{second}, {first}, {second, first}, {first, first, second}}) {
    watch.events = wrong;
    CHECK(failed_check() == "watch");
  }
}

TEST_CASE_FIXTURE(CorrectHistory, "a lease must not be confirmed after its end") {
  LeaseLog& lease = history.leases[7];
  lease.revoke_acknowledged = lease.last_confirmed = now;
  CHECK(failed_check() == "");
  lease.last_confirmed += 1ms;
  CHECK(failed_check() == "lease");
}

TEST_CASE("received databases must not pile up") {
  const server::Config settings;
  ResourceCheck check(settings);
  ResourceCheck::Sample sample;
  for (int i = 0; i < 7; ++i) sample.snap_files.push_back(std::to_string(i) + ".snap.db");
  CHECK(!check.observe("a", sample));
  sample.snap_files.emplace_back("tmp1");
  CHECK(check.observe("a", sample));
}

TEST_CASE_FIXTURE(CorrectHistory, "a lease may end only after its TTL or a revocation") {
  run(put("3", 7));
  LeaseLog& lease = history.leases[7];
  lease.promises.push_back({now, 5s});
  now += 5s;
  commit(model.revoke(7));
  CHECK(failed_check() == "");
  lease.promises.push_back({now - 1s, 5s});
  CHECK(failed_check() == "lease");
  lease.revoke_sent = now;
  CHECK(failed_check() == "");
}

TEST_CASE("the raft check finds a second leader, a second vote and forgotten entries") {
  using enum raft::MessageType;
  RaftCheck check;
  CHECK_FALSE(check.observe(message(kApp, 1, 2, 2, 10)));
  CHECK_FALSE(check.observe(message(kAppResp, 2, 1, 2, 10)));
  CHECK(check.observe(message(kHeartbeat, 3, 2, 2)));
  CHECK_FALSE(check.observe(message(kVote, 3, 2, 3, 9)));
  CHECK(check.observe(message(kVoteResp, 2, 3, 3)));
  CHECK_FALSE(check.observe(message(kVote, 1, 2, 4, 10)));
  CHECK_FALSE(check.observe(message(kVoteResp, 2, 1, 4)));
  CHECK(check.observe(message(kVote, 2, 1, 4, 10)));
}

TEST_CASE("a vote request may leave after an acknowledgement of its own term") {
  using enum raft::MessageType;
  RaftCheck check;
  CHECK_FALSE(check.observe(message(kApp, 1, 2, 2, 10)));
  CHECK_FALSE(check.observe(message(kAppResp, 2, 1, 2, 10)));
  CHECK_FALSE(check.observe(message(kVote, 2, 1, 2, 9)));
}

TEST_CASE("the durability check finds a database that is ahead of its WAL") {
  truss::testing::SimRuntime world(1);
  truss::testing::SimFileSystem disk;
  server::testing::SimServer member(world, disk, server::testing::small_config());
  REQUIRE(member.run_until_ready());
  world.run_for(1s);
  const auto earlier = disk.clone();
  REQUIRE(member.put("k", "v").value());
  world.run_for(1s);
  CHECK(!check_database_behind_wal(*disk.clone(), "/data"));

  const std::string path = "/data/member/snap/db";
  const std::string newer = read_file(disk, path).value();
  REQUIRE(earlier->open(path, {.write = true}).value()->pwrite(newer, 0));
  CHECK(check_database_behind_wal(*earlier, "/data"));
}

TEST_CASE("the membership check finds different lists and lost changes") {
  const cluster::Member a{.id = raft::NodeId(1), .peer_urls = {"http://a"}};
  const cluster::Member b{.id = raft::NodeId(2), .peer_urls = {"http://b"}};
  cluster::Member learner = b;
  learner.is_learner = true;
  MembershipCheck check;
  CHECK_FALSE(check.observe(raft::Index(5), {a, learner}));
  CHECK_FALSE(check.observe(raft::Index(6), {a, b}));
  CHECK(check.observe(raft::Index(5), {a, b}));

  check.acknowledge_member(b.id, false);
  CHECK(check.check_current({a}));
  CHECK_FALSE(check.check_current({a, learner}));
  check.acknowledge_member(b.id, true);
  CHECK(check.check_current({a, learner}));
  check.request_removal(b.id);
  CHECK_FALSE(check.check_current({a}));
  CHECK_FALSE(check.check_current({a, b}));
  check.acknowledge_removal(b.id);
  CHECK(check.check_current({a, b}));
}

TEST_CASE("only votes and responses that contradict earlier ones break a promise") {
  using enum raft::MessageType;
  Promises promises;
  promises.record(message(kAppResp, 2, 1, 3, 10));
  CHECK_FALSE(promises.is_broken_by(message(kHeartbeatResp, 2, 1, 3)));
  CHECK(promises.is_broken_by(message(kHeartbeatResp, 2, 3, 2)));
  raft::Message read = message(kReadIndex, 2, 3, 0);
  CHECK_FALSE(promises.is_broken_by(read));
  read.log_term = raft::Term(2);
  CHECK(promises.is_broken_by(read));
  raft::Message request = message(kVote, 3, 2, 4, 9);
  request.log_term = raft::Term(3);
  promises.record(request);
  CHECK(promises.is_broken_by(message(kVoteResp, 2, 3, 4)));
  request.from = raft::NodeId(1);
  request.index = raft::Index(10);
  promises.record(request);
  CHECK_FALSE(promises.is_broken_by(message(kVoteResp, 2, 1, 4)));
  promises.record(message(kVoteResp, 2, 1, 4));
  CHECK_FALSE(promises.is_broken_by(message(kVoteResp, 2, 1, 4)));
  CHECK(promises.is_broken_by(message(kVoteResp, 2, 4, 4)));
}

TEST_CASE("a former leader breaks a promise if it campaigns without the entries that it had sent") {
  using enum raft::MessageType;
  Promises promises;
  raft::Message append = message(kApp, 1, 2, 3, 9);
  append.entries.emplace_back().index = raft::Index(10);
  promises.record(append);
  raft::Message request = message(kVote, 1, 3, 4, 9);
  request.log_term = raft::Term(3);
  CHECK(promises.is_broken_by(request));
  request.index = raft::Index(10);
  CHECK_FALSE(promises.is_broken_by(request));
}
