#include "fake_cluster.h"
#include "member_probes.h"

namespace truss::proxy::testing {
namespace {

TEST_CASE("a serializable range is cached until something is written") {
  SystemClock clock;
  FakeMember member(clock);
  member.put("k", "a");
  Rig rig({member.address()});
  CHECK(rig.get("k", true) == "a");
  CHECK(rig.get("k", true) == "a");
  CHECK(member.counts().ranges <= 2);  // one, unless a second has passed
  pb::PutRequest put;
  put.set_key("k");
  put.set_value("b");
  CHECK(rig.call<pb::PutResponse>("/etcdserverpb.KV/Put", put).has_value());
  CHECK(rig.get("k", true) == "b");
}

TEST_CASE("a client that has seen an event never reads an older state") {
  SystemClock clock;
  FakeMember member(clock);
  member.put("k", "a");
  Rig rig({member.address()});
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  CHECK(rig.get("k", true) == "a");
  member.put("k", "b");  // bypasses the proxy
  client.values(1);
  CHECK(rig.get("k", true) == "b");
}

TEST_CASE("what one user has read is not shown to another") {
  SystemClock clock;
  FakeMember member(clock);
  member.put("secret", "a");
  member.require_token("root's");
  Rig rig({member.address()});
  CHECK(rig.get("secret", true, "root's") == "a");
  const auto stolen = rig.get("secret", true, "somebody's");
  REQUIRE_FALSE(stolen.has_value());
  CHECK(stolen.error().code == Code::kPermissionDenied);
  CHECK_FALSE(rig.get("secret", true).has_value());
}

/// A client's stream of renewals.
struct Renewals final : net::ClientStreamHandler {
  void on_message(SharedBytes message) override {
    pb::LeaseKeepAliveResponse answer;
    parse(answer, message.view());
    ttl = answer.ttl();
  }
  void on_done(const Error& status, const net::Metadata&) override { done.set_value(status); }
  std::int64_t ttl = 0;
  std::promise<Error> done;
};

// Otherwise a lease would outlive its client.
TEST_CASE("a lease is renewed once for each time that its client asks") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  const auto heard = std::make_shared<Renewals>();
  net::ClientStream stream = rig.channel().open("/etcdserverpb.Lease/LeaseKeepAlive", heard);
  pb::LeaseKeepAliveRequest request;
  request.set_id(7);
  stream.send(serialize(request));
  stream.half_close();  // the response still arrives, and the stream ends with OK
  CHECK(heard->done.get_future().get().code == Code::kOk);
  CHECK(heard->ttl == 60);
  CHECK(member.counts().renewals == 1);
}

TEST_CASE("a client that stops waiting for a lock also leaves the queue in the cluster") {
  SystemClock clock;
  FakeMember member(clock);
  Rig rig({member.address()});
  const auto heard = std::make_shared<Renewals>();
  net::ClientStream stream = rig.channel().open("/v3lockpb.Lock/Lock", heard);
  stream.send(SharedBytes::copy("\x0a\x01x"));
  REQUIRE(member.wait_for([](const auto& counts) { return counts.waiting_calls == 1; }));
  stream.cancel();
  CHECK(member.wait_for([](const auto& counts) { return counts.left_calls == 1; }));
}

TEST_CASE("a renewal and a lock request reach the only voter, wherever it is in the list") {
  for (std::size_t voter = 0; voter < 3; ++voter) {
    SystemClock clock;
    FakeMember members[] = {FakeMember(clock), FakeMember(clock), FakeMember(clock)};
    members[(voter + 1) % 3].become_learner();
    members[(voter + 2) % 3].become_learner();
    for (const bool renewal : {true, false}) {
      Rig rig({members[0].address(), members[1].address(), members[2].address()});
      const auto heard = std::make_shared<Renewals>();
      net::ClientStream stream = rig.channel().open(
          renewal ? "/etcdserverpb.Lease/LeaseKeepAlive" : "/v3lockpb.Lock/Lock", heard);
      stream.send(SharedBytes());
      stream.half_close();
      if (renewal) {
        CHECK(heard->done.get_future().get().code == Code::kOk);
      } else {
        CHECK(members[voter].wait_for([](const auto& n) { return n.waiting_calls == 1; }));
      }
    }
  }
}

TEST_CASE("a stream ends with the learner's error if every endpoint is a learner") {
  SystemClock clock;
  FakeMember first(clock);
  FakeMember second(clock);
  first.become_learner();
  second.become_learner();
  Rig rig({first.address(), second.address()});
  WatchClient client(rig);
  client.watch("k");
  CHECK(client.end().code == Code::kFailedPrecondition);
  for (const char* path : {"/etcdserverpb.Lease/LeaseKeepAlive", "/v3lockpb.Lock/Lock"}) {
    const auto heard = std::make_shared<Renewals>();
    net::ClientStream stream = rig.channel().open(path, heard);
    stream.send(SharedBytes());
    CHECK(heard->done.get_future().get().code == Code::kFailedPrecondition);
  }
}

TEST_CASE("a canceled search has closed its channels when the next task runs") {
  SystemClock clock;
  NullLogger logger;
  FakeMember member(clock);
  std::promise<bool> closed;
  net::IoThread thread("proxy", clock);
  thread.post([&] {
    const auto link = std::make_shared<net::Channel>(thread, clock, member.address());
    const std::vector<MemberSearch::Candidate> candidates{{{member.address()}, link}};
    std::make_shared<MemberSearch>(candidates, MemberSearch::Timing(), thread, clock, logger)
        ->cancel();
    thread.post([&closed, weak = std::weak_ptr(link)] { closed.set_value(weak.expired()); });
  });
  CHECK(closed.get_future().get());
}

TEST_CASE("a search finds a member that recovers while another one does not respond") {
  SystemClock clock;
  NullLogger logger;
  constexpr auto kCheck = "/grpc.health.v1.Health/Check";
  net::Server recovering({}, clock, logger);
  recovering.add_unary(kCheck, [probes = std::make_shared<std::atomic<int>>()](auto, auto,
                                                                               auto reply) {
    reply.finish(SharedBytes::copy(++*probes == 1 ? "\x08\x02" : "\x08\x01"));  // NOT_SERVING first
  });
  net::Server silent({}, clock, logger);  // It listens, but never accepts a connection.
  const std::string first = recovering.listen({.address = "127.0.0.1:0"}).value();
  const std::string second = silent.listen({.address = "127.0.0.1:0"}).value();
  recovering.start();
  std::promise<bool> serves;
  net::IoThread thread("proxy", clock);
  constexpr Duration kNever = std::chrono::hours(1);
  const auto candidate = [&](const std::string& address) {
    const net::ChannelOptions options{.connect_timeout = kNever};
    return MemberSearch::Candidate{{address},
                                   std::make_shared<net::Channel>(thread, clock, address, options)};
  };
  std::shared_ptr<MemberSearch> search;
  thread.post([&] {
    search =
        std::make_shared<MemberSearch>(std::vector{candidate(first), candidate(second)},
                                       MemberSearch::Timing{kNever, kNever}, thread, clock, logger);
    search->start([&](const Result<MemberSearch::Candidate>& found) {
      release_later(thread, std::move(search));
      thread.post(
          [&serves, ok = found && found->endpoint.address == first] { serves.set_value(ok); });
    });
  });
  auto result = serves.get_future();
  REQUIRE(result.wait_for(std::chrono::seconds(60)) == std::future_status::ready);
  CHECK(result.get());
}

TEST_CASE("an unreachable member is skipped, and the proxy reports when none is left") {
  SystemClock clock;
  auto first = std::make_unique<FakeMember>(clock);
  auto second = std::make_unique<FakeMember>(clock);
  first->put("k", "a");
  second->put("k", "a");
  Rig rig({first->address(), second->address()});
  CHECK(rig.get("k", false) == "a");
  first.reset();
  CHECK(rig.get("k", false) == "a");
  const std::string address = second->address();
  second.reset();
  const auto none = rig.get("k", false);
  REQUIRE_FALSE(none.has_value());
  CHECK(none.error().code == Code::kUnavailable);
  FakeMember back(clock, address);  // the cluster recovers, and so does the proxy
  back.put("k", "b");
  CHECK(rig.get("k", false) == "b");
}

TEST_CASE("the namespace prefix is visible only in the cluster") {
  SystemClock clock;
  FakeMember member(clock);
  GrpcProxyOptions options;
  options.key_prefix = "app/";
  Rig rig({member.address()}, options);
  WatchClient client(rig);
  client.watch("k");
  client.answer(0);
  pb::PutRequest put;
  put.set_key("k");
  put.set_value("a");
  CHECK(rig.call<pb::PutResponse>("/etcdserverpb.KV/Put", put).has_value());
  client.values(1);
  CHECK(client.answer(1).events(0).kv().key() == "k");
  member.put("k", "outside");
  member.put("app/k", "inside");
  CHECK(client.values(2) == std::vector<std::string>{"a", "inside"});
}

TEST_CASE("MemberList returns the proxy") {
  SystemClock clock;
  FakeMember member(clock);
  GrpcProxyOptions options;
  options.advertise_client_url = "127.0.0.1:23790";
  options.host_name = "here";
  Rig rig({member.address()}, options);
  const auto list =
      rig.call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", pb::MemberListRequest());
  REQUIRE(list.has_value());
  REQUIRE(list->members_size() == 1);
  CHECK(list->members(0).name() == "here");
  CHECK(list->members(0).clienturls(0) == "127.0.0.1:23790");
}

}  // namespace
}  // namespace truss::proxy::testing
