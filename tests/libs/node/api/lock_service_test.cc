#include "api_fixture.h"
#include "truss/proto/election.pb.h"
#include "truss/proto/lock.pb.h"

/// Tests the Lock and Election services: waiting, acquiring, and cleanup after clients that leave.
using namespace truss;
using namespace truss::api;
using namespace v3electionpb;
using namespace v3lockpb;

namespace {

constexpr auto kLock = "/v3lockpb.Lock/Lock";
constexpr auto kCampaign = "/v3electionpb.Election/Campaign";

/// A call that waits for its turn.
template <class Response>
struct Waiter {
  template <class Request>
  Waiter(SimApi& a, const char* path, const Request& request)
      : api(a), port(std::make_shared<FakePort>()), handler(a.open(path, port)) {
    REQUIRE(handler);
    handler->on_message(serialize(request));
    handler->on_half_close();
    api.settle();
  }
  std::optional<Response> answer() const { return port->take<Response>(); }
  bool waits() const { return port->sent.empty() && !port->finished; }
  void leave() {
    handler->on_done({Code::kCanceled, "context canceled"});
    api.settle();
  }

  SimApi& api;
  std::shared_ptr<FakePort> port;
  std::shared_ptr<net::StreamHandler> handler;
};

LockRequest lock_request(const std::string& name, std::int64_t lease = 0) {
  LockRequest request;
  request.set_name(name);
  request.set_lease(lease);
  return request;
}

CampaignRequest campaign(const std::string& value, std::int64_t lease = 0) {
  CampaignRequest request;
  request.set_name("e");
  request.set_value(value);
  request.set_lease(lease);
  return request;
}

std::int64_t grant(SimApi& api) {
  etcdpb::LeaseGrantRequest request;
  request.set_ttl(1000);
  return api.call<etcdpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request)->id();
}

std::vector<std::string> keys(SimApi& api) {
  etcdpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  const auto found = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", request);
  REQUIRE(found);
  std::vector<std::string> out;
  for (const auto& kv : found->kvs()) out.push_back(kv.key());
  return out;
}

}  // namespace

TEST_CASE("a lock is granted in request order") {
  SimApi api;
  const auto first = Waiter<LockResponse>(api, kLock, lock_request("l")).answer();
  REQUIRE(first);
  CHECK(first->key().starts_with("l/"));
  Waiter<LockResponse> second(api, kLock, lock_request("l"));
  Waiter<LockResponse> third(api, kLock, lock_request("l"));
  CHECK(second.waits());
  CHECK(Waiter<LockResponse>(api, kLock, lock_request("other")).answer());

  UnlockRequest unlock;
  unlock.set_key(first->key());
  const auto unlocked = api.call<UnlockResponse>("/v3lockpb.Lock/Unlock", unlock);
  REQUIRE(unlocked);
  api.settle();
  const auto next = second.answer();
  REQUIRE(next);
  CHECK(next->header().revision() >= unlocked->header().revision());
  CHECK(second.port->finished->code == Code::kOk);
  CHECK(third.waits());
}

TEST_CASE("a session that has the lock gets it again, and only it") {
  SimApi api;
  const std::int64_t lease = grant(api);
  const auto once = Waiter<LockResponse>(api, kLock, lock_request("l", lease)).answer();
  const auto again = Waiter<LockResponse>(api, kLock, lock_request("l", lease)).answer();
  REQUIRE(once);
  REQUIRE(again);
  CHECK(once->key() == again->key());
  CHECK(Waiter<LockResponse>(api, kLock, lock_request("l", grant(api))).waits());
}

TEST_CASE("a client that leaves a lock's queue leaves no key and blocks no other client") {
  SimApi api;
  const auto holder = Waiter<LockResponse>(api, kLock, lock_request("l")).answer();
  REQUIRE(holder);
  Waiter<LockResponse> leaves(api, kLock, lock_request("l"));
  Waiter<LockResponse> stays(api, kLock, lock_request("l"));
  CHECK(keys(api).size() == 3);
  leaves.leave();
  leaves.handler->on_done({Code::kCanceled, "again"});
  api.settle();
  CHECK(keys(api).size() == 2);
  UnlockRequest unlock;
  unlock.set_key(holder->key());
  REQUIRE(api.call<UnlockResponse>("/v3lockpb.Lock/Unlock", unlock));
  api.settle();
  CHECK(stays.answer());
}

TEST_CASE("a client that leaves before its key is queued leaves no key") {
  SimApi api;
  const auto port = std::make_shared<FakePort>();
  const auto handler = api.open(kLock, port);
  handler->on_message(serialize(lock_request("l", grant(api))));
  handler->on_done({Code::kCanceled, "context canceled"});
  api.settle();
  CHECK(keys(api).empty());
  CHECK(port->sent.empty());
}

TEST_CASE("locks: invalid requests fail with etcd's messages") {
  SimApi api;
  Waiter<LockResponse> unknown(api, kLock, lock_request("l", 12345));
  REQUIRE(unknown.port->finished);
  CHECK(*unknown.port->finished == Error{Code::kUnknown, "etcdserver: requested lease not found"});
  const auto nothing = api.call<UnlockResponse>("/v3lockpb.Lock/Unlock", UnlockRequest());
  REQUIRE(!nothing);
  CHECK(nothing.error() == Error{Code::kUnknown, "etcdserver: key is not provided"});
  const auto port = std::make_shared<FakePort>();
  api.open(kLock, port)->on_half_close();
  api.settle();
  CHECK(port->finished->code == Code::kInternal);
}

TEST_CASE("an election: campaign, proclaim, observe, resign") {
  SimApi api;
  const auto observer = std::make_shared<FakePort>();
  LeaderRequest who;
  who.set_name("e");
  const auto nobody = api.call<LeaderResponse>("/v3electionpb.Election/Leader", who);
  REQUIRE(!nobody);
  CHECK(nobody.error() == Error{Code::kUnknown, "election: no leader"});
  api.open("/v3electionpb.Election/Observe", observer)->on_message(serialize(who));
  api.settle();

  const auto elected = Waiter<CampaignResponse>(api, kCampaign, campaign("one")).answer();
  REQUIRE(elected);
  Waiter<CampaignResponse> rival(api, kCampaign, campaign("two"));
  CHECK(rival.waits());
  CHECK(api.call<LeaderResponse>("/v3electionpb.Election/Leader", who)->kv().value() == "one");

  ProclaimRequest news;
  *news.mutable_leader() = elected->leader();
  news.set_value("news");
  REQUIRE(api.call<ProclaimResponse>("/v3electionpb.Election/Proclaim", news));
  ResignRequest resign;
  *resign.mutable_leader() = elected->leader();
  REQUIRE(api.call<ResignResponse>("/v3electionpb.Election/Resign", resign));
  api.settle();
  CHECK(rival.answer());
  const auto late = api.call<ProclaimResponse>("/v3electionpb.Election/Proclaim", news);
  REQUIRE(!late);
  CHECK(late.error() == Error{Code::kUnknown, "election: not leader"});
  for (const char* value : {"one", "news", "two"}) {
    const auto seen = observer->take<LeaderResponse>();
    REQUIRE(seen);
    CHECK(seen->kv().value() == value);
  }
  CHECK(observer->sent.empty());
}

TEST_CASE("a candidate that leaves is withdrawn, and one that campaigns again updates its value") {
  SimApi api;
  REQUIRE(Waiter<CampaignResponse>(api, kCampaign, campaign("one")).answer());
  const std::int64_t lease = grant(api);
  Waiter<CampaignResponse> candidate(api, kCampaign, campaign("two", lease));
  Waiter<CampaignResponse> same(api, kCampaign, campaign("three", lease));
  CHECK(keys(api).size() == 2);
  candidate.leave();
  CHECK(keys(api).size() == 2);
  same.leave();
  CHECK(keys(api).size() == 1);
  const auto nobody = api.call<ResignResponse>("/v3electionpb.Election/Resign", ResignRequest());
  REQUIRE(!nobody);
  CHECK(nobody.error() == Error{Code::kUnknown, "\"leader\" field must be provided"});
}

TEST_CASE("a client's large waiting requests are bounded, and block no other request") {
  SimApi api;
  const std::string value(100'000, 'v');
  REQUIRE(Waiter<CampaignResponse>(api, kCampaign, campaign("leader")).answer());
  const ClientQuota& quota = api.services->context.waiting_requests;
  const auto earlier = quota.take("", kMaxWaitingRequestBytes - value.size() - 100);
  {
    Waiter<CampaignResponse> large(api, kCampaign, campaign(value));
    CHECK(large.waits());
    const Waiter<LockResponse> excess(api, kLock, lock_request(std::string(5000, 'n')));
    CHECK(excess.port->finished.value().message == "etcdserver: too many requests");
    CHECK(keys(api).size() == 2);
    CHECK(Waiter<LockResponse>(api, kLock, lock_request(std::string(1000, 'n'))).answer());
    CHECK(api.put("k", value));
    CHECK(quota.take("another client", kMaxWaitingRequestBytes));
    large.leave();
    std::erase(api.handlers, large.handler);
  }
  CHECK(Waiter<CampaignResponse>(api, kCampaign, campaign(value)).waits());
}
