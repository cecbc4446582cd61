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
    pb::RangeRequest request;
    request.set_key(key);
    request.set_serializable(true);
    CallInfo info;
    info.requester.gone = std::make_shared<std::atomic<bool>>(false);
    info.caller.address = address;
    services->dispatcher.call(*services->methods.find("/etcdserverpb.KV/Range"), info,
                              serialize(request),
                              [this, address](const Result<SharedBytes>& response) {
                                if (response) responses.push_back(address);
                              });
    return info.requester.gone;
  }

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

TEST_CASE("admission: a connection that reads no responses gets no more large ones") {
  LargeReads api;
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

TEST_CASE("admission: the requests of waiting reads count toward the limit of their queue") {
  std::size_t answered = 0;
  std::size_t rejected = 0;
  LargeReads api;
  pb::TxnRequest txn;
  pb::Compare& compare = *txn.add_compare();
  compare.set_key("small");
  compare.set_target(pb::Compare::VALUE);
  compare.set_value(std::string(1 << 20, 'x'));
  const SharedBytes request = serialize(txn);
  CallInfo info;
  info.caller.address = "10.0.0.1:1";
  for (int i = 0; i < 140; ++i) {
    api.services->dispatcher.call(
        *api.services->methods.find("/etcdserverpb.KV/Txn"), info, request,
        [&](const Result<SharedBytes>& response) { ++(response ? answered : rejected); });
  }
  api.settle();
  CHECK(answered >= 128);
  CHECK(rejected > 0);
  CHECK(answered + rejected == 140);
}

}  // namespace
}  // namespace truss::api
