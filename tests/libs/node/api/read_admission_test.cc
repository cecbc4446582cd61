#include "admission/request_cost.h"
#include "api_fixture.h"

namespace truss::api {
namespace {

/// A member with one large value, and clients that read it.
struct LargeReads : SimApi {
  explicit LargeReads(Options options = {}) : SimApi(server::CompatLevel::k36, std::move(options)) {
    REQUIRE(put("large", std::string(1 << 20, 'x')));
    REQUIRE(put("small", "x"));
  }
  ~LargeReads() { services->stop(); }

  /// The response counts as unsent for as long as the returned call exists.
  std::shared_ptr<const void> get(const char* key, std::string_view address) {
    etcdpb::RangeRequest request;
    request.set_key(key);
    request.set_serializable(true);
    return start("/etcdserverpb.KV/Range", serialize(request), address);
  }
  std::shared_ptr<const void> start(std::string_view path, SharedBytes request,
                                    std::string_view address) {
    CallInfo info;
    info.requester.gone = std::make_shared<std::atomic<bool>>(false);
    info.caller.address = address;
    services->dispatcher.call(*services->methods.find(path), info, std::move(request),
                              [this, address](const Result<SharedBytes>& response) {
                                if (response) responses.push_back(address);
                              });
    return info.requester.gone;
  }

  /// Sends a request 20 times from one client and then once from another. Returns the number of
  /// responses that precede the second client's.
  std::ptrdiff_t place_behind_flood(std::string_view path, const SharedBytes& request) {
    responses.clear();
    for (int i = 0; i < 20; ++i) start(path, request, "10.0.0.1:1");
    start(path, request, "10.0.0.2:1");
    REQUIRE(world.run_until([&] { return responses.size() == 21; }, std::chrono::minutes(1)));
    return std::ranges::find(responses, "10.0.0.2:1") - responses.begin();
  }

  /// Gives the connection 10.0.0.1:1 unsent responses, without allocating them.
  void leave_unread(std::size_t count, std::size_t bytes) {
    CallInfo info;
    info.caller.address = "10.0.0.1:1";
    charge_to_client(services->context, info);
    for (std::size_t i = 0; i < count; ++i) {
      unread.push_back(info.requester.gone = std::make_shared<std::atomic<bool>>(false));
      services->read_admission.note_response(info.requester, bytes);
    }
  }
  void leave_room_for(std::size_t mib) {
    leave_unread((ReadAdmission::kMaxUnsentBytes >> 20) - mib, 1 << 20);
  }

  std::vector<std::shared_ptr<const void>> unread;
  std::vector<std::string_view> responses;
};

TEST_CASE("admission: a client's large read passes the queued reads of another client") {
  for (const bool fair : {true, false}) {
    Options options;
    options.client_fairness = fair;
    LargeReads api(options);
    for (int i = 0; i < 20; ++i) api.get("large", "10.0.0.1:1");
    api.get("large", "10.0.0.2:1");
    api.settle();
    REQUIRE(api.responses.size() == 21);
    const auto place = std::ranges::find(api.responses, "10.0.0.2:1") - api.responses.begin();
    CHECK((fair ? place <= 2 : place == 20));
  }
}

TEST_CASE("admission: large reads run on several threads, in fair order") {
  Options options;
  options.read_threads = 3;
  LargeReads api(options);
  for (int i = 0; i < 20; ++i) api.get("large", "10.0.0.1:1");
  CHECK(api.services->read_admission.stats().queued == 17);
  api.get("large", "10.0.0.2:1");
  api.settle();
  REQUIRE(api.responses.size() == 21);
  CHECK(std::ranges::find(api.responses, "10.0.0.2:1") - api.responses.begin() <= 6);
  api.threads.thread("api-range-0").hang(true);
  for (int i = 0; i < 2; ++i) api.get("large", "10.0.0.1:1");
  api.settle();
  CHECK(api.responses.size() == 23);
}

TEST_CASE_FIXTURE(LargeReads, "admission: a backlog of small reads waits in fair order") {
  constexpr std::size_t kReads = 2 * ReadAdmission::kMaxQueuedSmallReads;
  services->read_admission.record_small_read(std::chrono::seconds(1));  // No read runs inline now.
  for (std::size_t i = 0; i < kReads; ++i) get("small", "10.0.0.1:1");
  get("small", "10.0.0.2:1");
  const std::size_t queued = services->short_reads.queued();
  CHECK(queued <= ReadAdmission::kMaxQueuedSmallReads + 1'500);
  REQUIRE(world.run_until([&] { return responses.size() > kReads; }, std::chrono::minutes(1)));
  CHECK(std::ranges::find(responses, "10.0.0.2:1") - responses.begin() < 6'000);
  CHECK(services->read_admission.may_skip_admission(ReadAdmission::kSmallRead));
}

TEST_CASE("admission: the memory limit bounds concurrent large reads only if memory is short") {
  std::uint64_t used_mib = 0;
  Options options;
  options.read_threads = 8;
  options.memory_limit = 24 << 20;
  options.hard_memory_limit = [] { return std::uint64_t{0}; };
  options.memory_used = [&used_mib] { return used_mib << 20; };
  LargeReads api(options);
  for (const std::uint64_t mib : {12U, 13U, 1U}) {
    used_mib = mib;
    api.world.run_for(std::chrono::seconds(1));
    api.responses.clear();
    for (int i = 0; i < 8; ++i) api.get("large", "10.0.0.1:1");
    CHECK(api.services->read_admission.stats().queued == (mib > 12 ? 6 : 0));
    REQUIRE(
        api.world.run_until([&] { return api.responses.size() == 8; }, std::chrono::minutes(1)));
  }
}

TEST_CASE("admission: a serializable read leaves the network thread after another has stalled") {
  LargeReads api;
  api.get("small", "10.0.0.1:1");
  CHECK(api.responses.size() == 1);
  api.services->read_admission.record_small_read(std::chrono::milliseconds(5));
  api.get("small", "10.0.0.1:1");
  CHECK(api.responses.size() == 1);
  api.settle();
  CHECK(api.responses.size() == 2);
}

TEST_CASE("admission: a connection that reads no responses gets no more large ones") {
  LargeReads api;
  api.leave_room_for(64);
  std::vector<std::shared_ptr<const void>> unsent;
  for (int i = 0; i < 100; ++i) unsent.push_back(api.get("large", "10.0.0.1:1"));
  api.settle();
  CHECK(api.responses.size() == 64);
  api.get("small", "10.0.0.1:1");
  api.get("large", "10.0.0.1:2");
  api.settle();
  CHECK(api.responses.size() == 66);
  unsent.clear();
  api.settle();
  CHECK(api.responses.size() == 102);
}

TEST_CASE("admission: unread lists do not hold back a smaller read") {
  LargeReads api;
  api.leave_unread(20, 100 << 20);
  api.get("large", "10.0.0.1:1");
  api.settle();
  CHECK(api.responses.size() == 1);
}

TEST_CASE("admission: the requests of waiting reads count toward the limit of their queue") {
  std::size_t answered = 0;
  std::size_t rejected = 0;
  LargeReads api;
  etcdpb::TxnRequest txn;
  etcdpb::Compare& compare = *txn.add_compare();
  compare.set_key("small");
  compare.set_target(etcdpb::Compare::VALUE);
  compare.set_value(std::string(1 << 20, 'x'));
  const SharedBytes request = serialize(txn);
  CallInfo info;
  info.caller.address = "10.0.0.1:1";
  constexpr std::size_t kFitting = server::AdmissionQueue::kMaxWaitingBytes >> 20;
  for (std::size_t i = 0; i < kFitting + 12; ++i) {
    api.services->dispatcher.call(
        *api.services->methods.find("/etcdserverpb.KV/Txn"), info, request,
        [&](const Result<SharedBytes>& response) { ++(response ? answered : rejected); });
  }
  api.settle();
  CHECK(answered >= kFitting);
  CHECK(rejected > 0);
  CHECK(answered + rejected == kFitting + 12);
}

TEST_CASE("admission: scans of the whole database take turns") {
  LargeReads api;
  for (const std::string name : {"Hash", "HashKV", "Defragment"}) {
    CAPTURE(name);
    CHECK(api.place_behind_flood("/etcdserverpb.Maintenance/" + name, {}) <= 2);
  }
}

TEST_CASE("admission: long lists of leases and of a lease's keys take turns") {
  constexpr int kCount = 3'000;
  LargeReads api;
  for (int id = 1; id <= kCount; ++id) {
    REQUIRE(api.server->lessor().grant(lease::LeaseId{id}, 600));
  }
  for (int first = 0; first < kCount; first += 100) {
    etcdpb::TxnRequest txn;
    for (int i = first; i < first + 100; ++i) {
      etcdpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(std::to_string(i));
      put.set_lease(1);
    }
    REQUIRE(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn));
  }
  etcdpb::LeaseTimeToLiveRequest request;
  request.set_id(1);
  request.set_keys(true);
  CHECK(api.place_behind_flood("/etcdserverpb.Lease/LeaseLeases", {}) <= 2);
  const auto throttled = api.services->read_admission.stats().throttled;
  api.place_behind_flood("/etcdserverpb.Lease/LeaseTimeToLive", serialize(request));
  CHECK(api.services->read_admission.stats().throttled > throttled);
  const auto found =
      api.call<etcdpb::LeaseTimeToLiveResponse>("/etcdserverpb.Lease/LeaseTimeToLive", request);
  REQUIRE(found);
  CHECK(found->keys_size() == kCount);
  CHECK(found->grantedttl() == 600);
  CHECK((found->ttl() > 0 && found->ttl() <= 600));
}

TEST_CASE("admission: a transaction of many operations is checked in its turn") {
  LargeReads api;
  etcdpb::TxnRequest txn;
  for (int outer = 0; outer < 60; ++outer) {
    etcdpb::TxnRequest& nested = *txn.add_success()->mutable_request_txn();
    for (int i = 0; i < 60; ++i) nested.add_success()->mutable_request_range()->set_key("absent");
  }
  api.place_behind_flood("/etcdserverpb.KV/Txn", serialize(txn));
  CHECK(api.services->read_admission.stats().throttled > 0);
}

TEST_CASE("admission: writes with large responses wait while their connection reads none") {
  LargeReads api;
  api.leave_room_for(64);
  etcdpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("small");
  txn.add_success()->mutable_request_range()->set_key("large");
  std::vector<std::shared_ptr<const void>> unsent;
  unsent.reserve(100);
  for (int i = 0; i < 100; ++i)
    unsent.push_back(api.start("/etcdserverpb.KV/Txn", serialize(txn), "10.0.0.1:1"));
  api.world.run_for(std::chrono::seconds(3));
  CHECK(api.responses.size() == 64);
  unsent.clear();
  api.world.run_for(std::chrono::seconds(3));
  CHECK(api.responses.size() == 100);
}

TEST_CASE("admission: a connection that reads no snapshots starts no further ones") {
  LargeReads api;
  std::vector<std::shared_ptr<FakePort>> ports;
  std::vector<CallInfo> calls(3);
  for (CallInfo& info : calls) {
    info.requester.gone = std::make_shared<std::atomic<bool>>(false);
    info.caller.address = "10.0.0.1:1";
    ports.push_back(std::make_shared<FakePort>());
    ports.back()->queued = ReadAdmission::kMaxUnsentBytes / 2;
    api.open("/etcdserverpb.Maintenance/Snapshot", ports.back(), info)->on_message({});
  }
  api.settle();
  CHECK(api.services->read_admission.stats().queued == 1);
  for (const auto& port : ports) port->queued = 0;
  for (const auto& handler : api.handlers) handler->on_writable();
  api.world.run_for(std::chrono::seconds(3));
  for (const auto& port : ports) CHECK(port->finished == Error{Code::kOk, ""});
}

}  // namespace
}  // namespace truss::api
