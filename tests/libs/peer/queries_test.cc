// What one member asks another outside of raft, over loopback sockets.
#include "truss/peer/queries.h"

#include <future>

#include "loopback.h"
#include "peer_urls.h"
#include "truss/test_support/localhost.h"

using namespace truss;
using namespace truss::peer;
using namespace truss::peer::testing;
using std::chrono::seconds;

namespace {

struct Asker {
  Asker() { station.start(); }

  /// Calls a method of Queries and waits for its answer.
  template <class T, class... Args>
  Result<T> ask(void (Queries::*method)(const std::string&, Args...), auto... given) {
    return ask_at<T>(station.url, method, given...);
  }
  template <class T, class... Args>
  Result<T> ask_at(const std::string& url, void (Queries::*method)(const std::string&, Args...),
                   auto... given) {
    std::promise<Result<T>> promise;
    (queries.*method)(url, given..., seconds(10),
                      [&](Result<T> answer) { promise.set_value(std::move(answer)); });
    return promise.get_future().get();
  }

  Station station{1};
  ThreadRuntime runtime;
  net::IoThread thread{"asker", runtime.clock()};
  Queries queries{thread, runtime};
};

}  // namespace

TEST_CASE("questions are answered") {
  Asker a;
  const auto members = a.ask<PeerMembers>(&Queries::members);
  REQUIRE(members.has_value());
  CHECK(members->cluster == ClusterId(0xc));
  CHECK(members->members.empty());
  CHECK(a.ask<PeerVersions>(&Queries::version).value().server == "3.4.23");
  CHECK(a.ask<std::int64_t>(&Queries::lease_renew, std::int64_t{7}).value() == 60);
  const auto lease = a.ask<PeerLease>(&Queries::lease_time_to_live, std::int64_t{7}, true);
  REQUIRE(lease.has_value());
  CHECK(lease->granted_ttl_seconds == 60);
  CHECK(lease->keys == std::vector<std::string>{"k"});
  CHECK(a.ask<std::vector<Member>>(&Queries::promote, raft::NodeId(7)).value().empty());
  CHECK(a.ask<PeerHashKv>(&Queries::hash_kv, ClusterId(0xc), std::int64_t{9}).value().hash ==
        3633481485);
  const ClusterId own(0xc);
  CHECK(a.ask<SlotHashes>(&Queries::slot_hashes, own, std::int64_t{9}).value() ==
        SlotHashes{9, std::vector<std::uint32_t>(cluster::kSlots, 7), 0});
  std::promise<Result<SlotKeys>> keys;
  a.queries.slot_keys(a.station.url, own, {9, {5}}, seconds(10),
                      [&](Result<SlotKeys> answer) { keys.set_value(std::move(answer)); });
  CHECK(keys.get_future().get().value() == SlotKeys{{{"k", 1, 9, 5}}, false});
}

TEST_CASE("refusals keep their meaning and their words") {
  Asker a;
  const auto renewal = a.ask<std::int64_t>(&Queries::lease_renew, std::int64_t{404});
  CHECK(renewal.error() == Error{Code::kNotFound, "lease not found"});
  CHECK(a.ask<std::int64_t>(&Queries::lease_renew, std::int64_t{408}).error().code ==
        Code::kDeadlineExceeded);
  CHECK(a.ask<std::int64_t>(&Queries::lease_renew, std::int64_t{400}).error().code ==
        Code::kInvalidArgument);
  CHECK(a.ask<std::vector<Member>>(&Queries::promote, raft::NodeId(412)).error() ==
        Error{Code::kFailedPrecondition, "membership: can only promote a learner member"});
  CHECK(a.ask<std::vector<Member>>(&Queries::promote, raft::NodeId(500)).error().code ==
        Code::kInternal);
  CHECK(a.ask<PeerHashKv>(&Queries::hash_kv, ClusterId(0xd), std::int64_t{9}).error().code ==
        Code::kFailedPrecondition);
  CHECK(a.ask<PeerHashKv>(&Queries::hash_kv, ClusterId(0xc), std::int64_t{101}).error().message ==
        "mvcc: required revision is a future revision");
  CHECK(a.ask<bool>(&Queries::downgrade_enabled).error().code == Code::kNotFound);
}

TEST_CASE("nobody there, no URL, and after the stop") {
  Asker a;
  CHECK(a.ask_at<PeerVersions>("http://127.0.0.1:1", &Queries::version).error().code ==
        Code::kUnavailable);
  CHECK(a.ask_at<std::string>("nonsense", &Queries::resolve).error().code ==
        Code::kInvalidArgument);
  CHECK(a.ask_at<std::string>("http://127.0.0.1:2380", &Queries::resolve).value() ==
        "http://127.0.0.1:2380");
  CHECK(a.ask_at<std::string>("http://[::1]:2380", &Queries::resolve).value() ==
        "http://[::1]:2380");
  if (truss::test_support::knows_localhost()) {
    CHECK(a.ask_at<std::string>("http://localhost:2380/x", &Queries::resolve)
              .value()
              .ends_with(":2380/x"));
  }
  a.queries.stop();
  CHECK(a.ask<PeerVersions>(&Queries::version).error().code == Code::kCanceled);
  CHECK(a.ask_at<std::string>("http://localhost:1", &Queries::resolve).error().code ==
        Code::kCanceled);
  a.queries.stop();
}

TEST_CASE("the status 503 means that a peer is unavailable, and not that it rejects a request") {
  Asker a;
  Station starting(3);  // It responds with 503, because its transport has not started.
  starting.server->start();
  CHECK(a.ask_at<PeerMembers>(starting.url, &Queries::members).error().code == Code::kUnavailable);
}

TEST_CASE("a query does not return to the URL of a peer that has failed") {
  Asker a;
  Station refusing(3);  // It responds with 503, because its transport has not started.
  refusing.server->start();
  Station own(2);  // Its transport does not start either, so only the queries choose the URL.
  own.transport.add_peer(raft::NodeId(1), {refusing.url, a.station.url});
  own.transport.answer_by(own.local);  // This call waits for the previous one.
  Queries queries(own.thread, own.runtime, nullptr, {}, own.transport.url_choice());
  const auto renews = [&] {
    std::promise<bool> renewed;
    queries.lease_renew(refusing.url, 7, seconds(10), [&](const Result<std::int64_t>& ttl) {
      renewed.set_value(ttl.has_value());
    });
    return renewed.get_future().get();
  };
  CHECK_FALSE(renews());
  CHECK(renews());
  own.transport.update_peer(raft::NodeId(1), {refusing.url, a.station.url});
  CHECK(renews());
  CHECK(renews());
}

TEST_CASE("a 404 from a URL that may not be the peer's is not taken for the peer's response") {
  Asker a;
  Station stranger(3);
  stranger.start();
  Station own(2);
  own.transport.add_peer(raft::NodeId(1), {a.station.url, stranger.url});
  const UrlChoice choice = own.transport.url_choice();
  own.transport.answer_by(own.local);  // This call waits for the previous ones.
  const auto urls = choice.directory->alternatives_to(a.station.url);
  REQUIRE(urls != nullptr);
  urls->confirm(a.station.url);
  urls->failed(a.station.url);
  Queries queries(own.thread, own.runtime, nullptr, {}, choice);
  const auto renew_unknown_lease = [&] {
    std::promise<Code> code;
    queries.lease_renew(a.station.url, 404, seconds(10), [&](const Result<std::int64_t>& ttl) {
      code.set_value(ttl ? Code::kOk : ttl.error().code);
    });
    return code.get_future().get();
  };
  CHECK(renew_unknown_lease() == Code::kUnavailable);
  CHECK(renew_unknown_lease() == Code::kNotFound);  // This response comes from the confirmed URL.
}
