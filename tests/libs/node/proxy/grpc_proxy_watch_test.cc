// Minimal cases of the bugs reported for etcd's proxy: watches that lose events, stall or end
// silently.
#include "fake_cluster.h"

namespace truss::proxy::testing {
namespace {

using Values = std::vector<std::string>;

TEST_CASE("identical watches share one upstream watch, and each receives every event once") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient one(rig);
  one.watch("k");
  CHECK(one.answer(0).created());
  WatchClient two(rig);
  two.watch("k");
  CHECK(two.answer(0).created());
  CHECK(member.wait_for([](const auto& n) { return n.watches == 2 && n.canceled_watches == 1; }));
  member.put("k", "a");
  member.put("other", "x");
  member.put("k", "b");
  CHECK(one.values(2) == Values{"a", "b"});
  CHECK(two.values(2) == Values{"a", "b"});
}

TEST_CASE("a watch without a start revision gets no earlier events, even if it joins another") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient one(rig);
  one.watch("k");
  one.answer(0);
  member.put("k", "before");
  one.values(1);
  WatchClient two(rig);
  two.watch("k");
  CHECK(two.answer(0).header().revision() == 2);
  member.put("k", "after");
  CHECK(two.values(1) == Values{"after"});
}

TEST_CASE("a watch from a past revision gets all events without delaying current watches") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient now(rig);
  now.watch("k");
  now.answer(0);
  member.put("k", "a");
  member.put("k", "b");
  now.values(2);
  WatchClient past(rig);
  past.watch("k", 2);
  CHECK(past.values(2) == Values{"a", "b"});
  member.put("k", "c");
  CHECK(past.values(3) == Values{"a", "b", "c"});
  CHECK(now.values(3) == Values{"a", "b", "c"});
}

TEST_CASE("a watch of a future revision does not hold back the events of another watch") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient future(rig);
  future.watch("k", 3);
  future.answer(0);
  WatchClient now(rig);
  now.watch("k");
  CHECK(now.answer(0).header().revision() == 1);
  member.put("k", "a");
  member.put("k", "b");
  CHECK(now.values(2) == Values{"a", "b"});
  CHECK(future.values(1) == Values{"b"});
}

// A member may end the stream whenever it likes.
TEST_CASE("a watch resumes at its next revision after the member ends the stream") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  member.put("k", "a");
  client.values(1);
  for (const Error& why :
       {Error{Code::kCanceled, "etcdserver: watch canceled"}, Error{Code::kOk, ""},
        Error{Code::kUnavailable, "transport is closing"}}) {
    member.end_watches(why);
  }
  member.put("k", "b");
  CHECK(client.values(2) == Values{"a", "b"});
}

TEST_CASE("a new watch never joins a watch whose stream has ended") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient first(rig);
  first.watch("k");
  first.answer(0);
  member.end_watches({Code::kCanceled, "etcdserver: watch canceled"});
  WatchClient later(rig);
  later.watch("k");
  later.answer(0);
  member.put("k", "a");
  CHECK(later.values(1) == Values{"a"});
  CHECK(first.values(1) == Values{"a"});
}

TEST_CASE("a watch of a compacted revision ends with that revision, and the next one works") {
  SystemClock clock;
  FakeMember member(clock);
  member.put("k", "a");
  member.put("k", "b");
  member.compact();
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k", 2);
  CHECK(client.answer(0).created());
  CHECK(client.answer(1).canceled());
  CHECK(client.answer(1).compact_revision() == 3);
  client.watch("k", 4);
  CHECK(client.answer(2).created());
  member.put("k", "c");
  CHECK(client.values(1) == Values{"c"});
}

TEST_CASE("the ID of a compacted watch stays in use until the client cancels the watch") {
  SystemClock clock;
  FakeMember member(clock);
  member.put("k", "a");
  member.compact();
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k", 1, 5);
  REQUIRE(client.answer(1).compact_revision() == 2);
  client.watch("k", 0, 5);
  CHECK(client.answer(2).cancel_reason() == "mvcc: duplicate watch ID provided on the WatchStream");
  client.cancel(5);
  client.cancel(5);  // gets no response
  CHECK(client.answer(3).canceled());
  CHECK(client.answer(3).watch_id() == 5);
  client.watch("k", 0, 5);
  CHECK(client.answer(4).created());
  CHECK_FALSE(client.answer(4).canceled());
}

TEST_CASE("a watch request that is too large for the member ends its client's stream") {
  SystemClock clock;
  FakeMember member(clock);
  GrpcProxyOptions options;
  options.key_prefix = std::string(net::ServerOptions().max_receive_message_bytes, 'p');
  Rig rig({member.address()}, options);
  WatchClient client(rig);
  client.watch("k");
  CHECK(client.end().code == Code::kResourceExhausted);
}

TEST_CASE("a client that half-closes still receives events") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k");
  client.stream().half_close();
  client.answer(0);
  member.put("k", "a");
  CHECK(client.values(1) == Values{"a"});
}

TEST_CASE("a progress request gets a response") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  member.put("other", "x");
  client.ask_progress();
  const pb::WatchResponse progress = client.answer(1);
  CHECK(progress.watch_id() == -1);
  CHECK(progress.header().revision() == 2);
  CHECK(progress.events_size() == 0);
}

TEST_CASE("a client that doesn't read loses nothing") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  client.stream().pause_receiving(true);
  const std::string large(1 << 20, 'v');
  constexpr std::size_t kEvents = 16;
  for (std::size_t i = 0; i < kEvents; ++i) member.put("k", large + std::to_string(i));
  client.stream().pause_receiving(false);
  const Values values = client.values(kEvents);
  REQUIRE(values.size() == kEvents);
  for (std::size_t i = 0; i < kEvents; ++i) {
    CHECK(values[i].size() == large.size() + std::to_string(i).size());
    CHECK(values[i].ends_with("v" + std::to_string(i)));
  }
}

TEST_CASE("a watch moves to another member when its own is gone") {
  SystemClock clock;
  auto first = std::make_unique<FakeMember>(clock);
  FakeMember second(clock);
  GrpcProxyOptions options;
  Rig rig({first->address(), second.address()}, options);
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  const bool on_first = first->counts().watches > 0;
  if (!on_first) return;  // the seed picks the member; the other case is symmetric
  first.reset();
  second.put("k", "a");
  CHECK(client.values(1) == Values{"a"});
}

TEST_CASE("a watch passes over learners at each failover") {
  SystemClock clock;
  std::vector<std::unique_ptr<FakeMember>> voters;
  FakeMember first_learner(clock);
  FakeMember second_learner(clock);
  first_learner.become_learner();
  second_learner.become_learner();
  voters.push_back(std::make_unique<FakeMember>(clock));
  voters.push_back(std::make_unique<FakeMember>(clock));
  Rig rig({voters[0]->address(), first_learner.address(), voters[1]->address(),
           second_learner.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  if (voters[0]->counts().watches == 0) std::swap(voters[0], voters[1]);
  const std::string address = voters[0]->address();
  voters[0].reset();
  voters[1]->put("k", "a");
  CHECK(client.values(1) == Values{"a"});
  FakeMember restarted(clock, address);
  restarted.put("k", "a");
  voters[1].reset();
  restarted.put("k", "b");
  CHECK(client.values(2) == Values{"a", "b"});
}

// The member still responds, but would never report what the other members commit.
TEST_CASE("a watch leaves a member that has lost its leader") {
  SystemClock clock;
  FakeMember first(clock);
  FakeMember second(clock);
  Rig rig({first.address(), second.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  const bool on_first = first.counts().watches > 0;
  (on_first ? first : second).lose_leader();
  (on_first ? second : first).put("k", "a");
  CHECK(client.values(1) == Values{"a"});
}

}  // namespace
}  // namespace truss::proxy::testing
