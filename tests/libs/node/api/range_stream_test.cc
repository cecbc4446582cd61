#include "api_fixture.h"

using namespace truss;
using namespace truss::api;

namespace {

constexpr auto kRangeStream = "/etcdserverpb.KV/RangeStream";

struct Stream {
  Stream(SimApi& a, const etcdpb::RangeRequest& request)
      : api(a), port(std::make_shared<FakePort>()), handler(a.open(kRangeStream, port)) {
    REQUIRE(handler);
    handler->on_message(serialize(request));
    handler->on_half_close();
    api.settle();
  }
  /// Merges the chunks of a stream, as clients do.
  etcdpb::RangeResponse whole() {
    etcdpb::RangeResponse out;
    while (const auto piece = port->take<etcdpb::RangeStreamResponse>()) {
      ++pieces;
      out.MergeFrom(piece->range_response());
    }
    return out;
  }

  SimApi& api;
  std::shared_ptr<FakePort> port;
  std::shared_ptr<net::StreamHandler> handler;
  int pieces = 0;
};

etcdpb::RangeRequest everything(std::int64_t limit = 0) {
  etcdpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  request.set_limit(limit);
  return request;
}

}  // namespace

TEST_CASE("a streamed range returns the same result as Range") {
  SimApi api(server::CompatLevel::k37);
  for (int i = 0; i < 60; ++i) REQUIRE(api.put("key" + std::to_string(i), "value"));
  for (const std::int64_t limit : {0, 1, 10, 11, 59, 60, 61}) {
    CAPTURE(limit);
    const auto one = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", everything(limit));
    REQUIRE(one);
    Stream stream(api, everything(limit));
    CHECK(stream.whole().SerializeAsString() == one->SerializeAsString());
    CHECK(stream.pieces == (limit == 0 || limit > 30 ? 3 : limit > 10 ? 2 : 1));
    CHECK(stream.port->finished->code == Code::kOk);
  }
  etcdpb::RangeRequest count = everything();
  count.set_count_only(true);
  CHECK(Stream(api, count).whole().count() == 60);
  etcdpb::RangeRequest nothing;
  nothing.set_key("nothing");
  Stream empty(api, nothing);
  CHECK(empty.whole().kvs().empty());
  CHECK(empty.pieces == 1);
}

TEST_CASE("a streamed range with a sort target but no order is sorted like Range") {
  SimApi api(server::CompatLevel::k37);
  for (int i = 10; i < 40; ++i) REQUIRE(api.put("key" + std::to_string(i), std::to_string(99 - i)));
  for (const std::int64_t limit : {0, 5, 20}) {
    CAPTURE(limit);
    etcdpb::RangeRequest request = everything(limit);
    request.set_sort_target(etcdpb::RangeRequest::VALUE);
    const auto one = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", request);
    REQUIRE(one);
    REQUIRE(one->kvs(0).key() > one->kvs(1).key());
    Stream stream(api, request);
    CHECK(stream.whole().SerializeAsString() == one->SerializeAsString());
    CHECK(stream.port->finished->code == Code::kOk);
  }
}

TEST_CASE("a streamed range waits for its client and reads one revision") {
  SimApi api(server::CompatLevel::k37);
  for (int i = 10; i < 60; ++i) REQUIRE(api.put("key" + std::to_string(i), "old"));
  const auto port = std::make_shared<FakePort>();
  port->queued = kUnsentWhenShort;
  const auto handler = api.open(kRangeStream, port);
  handler->on_message(serialize(everything()));
  api.settle();
  CHECK(port->sent.size() == 1);
  REQUIRE(api.put("key59", "new"));
  port->queued = 0;
  handler->on_writable();
  api.settle();
  CHECK(port->finished);
  CHECK(port->sent.size() == 3);
  const auto last = parse<etcdpb::RangeStreamResponse>(port->sent.back().view()).range_response();
  CHECK(last.kvs(last.kvs_size() - 1).value() == "old");
  CHECK(last.count() == 50);
}

TEST_CASE("the chunks of a streamed range are bounded by bytes, however the values vary") {
  Options options;
  options.memory_limit = 16 << 20;
  options.memory_used = [] { return std::uint64_t{9} << 20; };
  SimApi api(server::CompatLevel::k37, options);
  for (int i = 100; i < 250; ++i) {
    const bool is_large = i < 110 || i >= 220;
    REQUIRE(api.put("key" + std::to_string(i), std::string(is_large ? 30'000 : 1, 'v')));
  }
  Stream stream(api, everything());
  for (const SharedBytes& chunk : stream.port->sent) CHECK(chunk.size() <= kUnsentWhenShort);
  CHECK(stream.whole().kvs_size() == 150);
}

TEST_CASE("a streamed range rejects unsupported options") {
  SimApi api(server::CompatLevel::k37);
  etcdpb::RangeRequest sorted = everything();
  sorted.set_sort_order(etcdpb::RangeRequest::DESCEND);
  CHECK(Stream(api, sorted).port->finished ==
        Error{Code::kUnimplemented, "RangeStream does not support custom sort orders"});
  sorted.set_sort_order(static_cast<etcdpb::RangeRequest::SortOrder>(9));
  CHECK(Stream(api, sorted).port->finished == mvcc::errors::invalid_sort_option());
  etcdpb::RangeRequest filtered = everything();
  filtered.set_min_mod_revision(1);
  CHECK(Stream(api, filtered).port->finished ==
        Error{Code::kUnimplemented, "RangeStream does not support revision filters"});
  CHECK(Stream(api, etcdpb::RangeRequest()).port->finished->message ==
        "etcdserver: key is not provided");
}

TEST_CASE("every compatibility level streams ranges") {
  using enum server::CompatLevel;
  for (const auto level : {k34, k35, k36}) {
    SimApi api(level);
    for (int i = 0; i < 25; ++i) REQUIRE(api.put("k" + std::to_string(i), "v"));
    const auto port = std::make_shared<FakePort>();
    api.open(kRangeStream, port)->on_message(serialize(everything()));
    api.settle();
    CHECK(port->finished == Error{Code::kOk, ""});
    int keys = 0;
    while (const auto chunk = port->take<etcdpb::RangeStreamResponse>()) {
      keys += chunk->range_response().kvs_size();
    }
    CHECK(keys == 25);
  }
}
