#include "api_fixture.h"
#include "calls/api_errors.h"

using namespace truss;
using namespace truss::api;
using enum server::CompatLevel;

namespace {

etcdpb::RequestOp put_op(const std::string& key) {
  etcdpb::RequestOp op;
  op.mutable_request_put()->set_key(key);
  return op;
}

etcdpb::TxnRequest txn_of(std::vector<etcdpb::RequestOp> ops) {
  etcdpb::TxnRequest txn;
  for (auto& op : ops) *txn.add_success() = std::move(op);
  return txn;
}

/// What a service knows of a call whose client has left.
CallInfo abandoned_call() {
  CallInfo info;
  info.requester.gone = std::make_shared<std::atomic<bool>>(true);
  return info;
}

/// Stores 3,000 keys that start with k.
void put_many(SimApi& api) {
  etcdpb::TxnRequest txn;
  for (int i = 0; i < 100; ++i) txn.add_success()->mutable_request_put();
  for (int n = 0; n < 3'000; ++n) {
    txn.mutable_success(n % 100)->mutable_request_put()->set_key("k" + std::to_string(n));
    if (n % 100 == 99) REQUIRE(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn));
  }
}

}  // namespace

TEST_CASE("kv: a put and a range, with full headers") {
  SimApi api;
  const auto put = api.put("k", "v");
  REQUIRE(put);
  CHECK(put->header().revision() == 2);
  CHECK(put->header().cluster_id() == api.server->cluster_id().value());
  CHECK(put->header().member_id() == api.server->member_id().value());
  CHECK(put->header().raft_term() == api.server->term().value());
  for (const bool serializable : {false, true}) {
    etcdpb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(serializable);
    const auto range = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", request);
    REQUIRE(range);
    CHECK(range->count() == 1);
    CHECK(range->kvs(0).value() == "v");
    CHECK(range->header().revision() == 2);
    CHECK(range->header().raft_term() != 0);
  }
}

TEST_CASE("kv: errors, their codes and texts") {
  SimApi api;
  REQUIRE(api.put("k", "v"));
  const auto range_error = [&](auto change) {
    etcdpb::RangeRequest r;
    r.set_key("k");
    change(r);
    const auto got = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", r);
    return got ? Error{} : got.error();
  };
  const auto put_error = [&](auto change) {
    etcdpb::PutRequest r;
    r.set_key("k");
    change(r);
    const auto got = api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", r);
    return got ? Error{} : got.error();
  };
  const auto txn_error = [&](const etcdpb::TxnRequest& r) {
    const auto got = api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", r);
    return got ? Error{} : got.error();
  };
  const auto check = [](const Error& error, Code code, const char* text) {
    CHECK(error.code == code);
    CHECK(error.message == text);
  };
  check(range_error([](auto& r) { r.clear_key(); }), Code::kInvalidArgument,
        "etcdserver: key is not provided");
  check(range_error([](auto& r) { r.set_revision(99); }), Code::kOutOfRange,
        "etcdserver: mvcc: required revision is a future revision");
  check(put_error([](auto& r) { r.clear_key(); }), Code::kInvalidArgument,
        "etcdserver: key is not provided");
  check(put_error([](auto& r) { r.set_value("x"), r.set_ignore_value(true); }),
        Code::kInvalidArgument, "etcdserver: value is provided");
  check(put_error([](auto& r) { r.set_lease(1), r.set_ignore_lease(true); }),
        Code::kInvalidArgument, "etcdserver: lease is provided");
  check(put_error([](auto& r) { r.set_lease(77); }), Code::kNotFound,
        "etcdserver: requested lease not found");
  check(put_error([](auto& r) { r.set_key("none"), r.set_ignore_value(true); }),
        Code::kInvalidArgument, "etcdserver: key not found");
  check(put_error([](auto& r) { r.set_value(std::string(1572864, 'x')); }), Code::kInvalidArgument,
        "etcdserver: request is too large");
  check(txn_error(txn_of({put_op("a"), put_op("a")})), Code::kInvalidArgument,
        "etcdserver: duplicate key given in txn request");
  check(txn_error(txn_of({etcdpb::RequestOp()})), Code::kInvalidArgument,
        "etcdserver: key not found");
  check(txn_error(txn_of(std::vector<etcdpb::RequestOp>(129, put_op("a")))), Code::kInvalidArgument,
        "etcdserver: too many operations in txn request");
  etcdpb::CompactionRequest compaction;
  compaction.set_revision(99);
  const auto future = api.call<etcdpb::CompactionResponse>("/etcdserverpb.KV/Compact", compaction);
  check(future.error(), Code::kOutOfRange,
        "etcdserver: mvcc: required revision is a future revision");
  compaction.set_revision(2);
  REQUIRE(api.call<etcdpb::CompactionResponse>("/etcdserverpb.KV/Compact", compaction));
  const auto again = api.call<etcdpb::CompactionResponse>("/etcdserverpb.KV/Compact", compaction);
  check(again.error(), Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted");
}

TEST_CASE("kv: malformed bytes are refused with the decoder's text, and change nothing") {
  SimApi api;
  const auto before = api.committed();
  const auto got =
      api.call_bytes("/etcdserverpb.KV/Put", SharedBytes::copy(ByteView("\x0a\x01k\x1a\x01x", 6)));
  REQUIRE(!got);
  CHECK(got.error().code == Code::kInternal);
  CHECK(got.error().message ==
        "grpc: error unmarshalling request: proto: wrong wireType = 2 for field Lease");
  CHECK(api.committed() == before);
}

TEST_CASE("kv: unknown fields do not reach the log") {
  SimApi api;
  const auto got = api.call_bytes("/etcdserverpb.KV/Put",
                                  SharedBytes::copy(ByteView("\xf8\x01\x05\x12\x01v\x0a\x01k", 9)));
  REQUIRE(got);
  CHECK(api.server.get("k") == "v");
}

TEST_CASE("kv: an unknown sort target is answered in a read, never logged in a transaction") {
  for (const auto level : {k34, k35, k36}) {
    SimApi api(level);
    REQUIRE(api.put("a", "1"));
    etcdpb::RangeRequest range;
    range.set_key("a");
    range.set_sort_target(static_cast<etcdpb::RangeRequest::SortTarget>(9));
    const auto read = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range);
    CHECK(read.has_value() == (level < k36));
    etcdpb::RequestOp op;
    *op.mutable_request_range() = range;
    const auto before = api.committed();
    const auto txn =
        api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn_of({put_op("b"), op}));
    REQUIRE(!txn);
    CHECK(txn.error().message == "etcdserver: invalid sort option");
    CHECK(api.committed() == before);
  }
}

TEST_CASE("kv: a read-only transaction is not proposed, one with a nested one is") {
  SimApi api;
  REQUIRE(api.put("a", "1"));
  etcdpb::RequestOp read;
  read.mutable_request_range()->set_key("a");
  const auto before = api.committed();
  const auto plain = api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn_of({read}));
  REQUIRE(plain);
  CHECK(plain->succeeded());
  CHECK(plain->responses(0).response_range().kvs(0).value() == "1");
  CHECK(plain->responses(0).response_range().header().revision() == 2);
  CHECK(plain->responses(0).response_range().header().cluster_id() == 0);
  CHECK(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", etcdpb::TxnRequest())->succeeded());
  CHECK(api.committed() == before);
  etcdpb::RequestOp nested;
  *nested.mutable_request_txn() = txn_of({read});
  REQUIRE(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn_of({nested})));
  CHECK(api.committed() == before + 1);
}

TEST_CASE("kv: a token is ignored while authentication is off") {
  CallInfo info;
  info.token = "nobody";
  etcdpb::RangeRequest range;
  for (const auto level : {k34, k35}) {
    SimApi api(level);
    range.clear_key();
    CHECK(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range, info).error().message ==
          "etcdserver: key is not provided");
    range.set_key("k");
    const auto got = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range, info);
    CHECK(got);
  }
}

TEST_CASE("kv: the client's API version is checked from 3.6 on and counted") {
  CallInfo info;
  info.client_api_version = "\xff";
  etcdpb::RangeRequest range;
  range.set_key("k");
  SimApi old(k35);
  CHECK(old.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range, info));
  SimApi api(k36);
  const auto got = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range, info);
  REQUIRE(!got);
  CHECK(got.error() == errors::invalid_client_api_version());
  info.client_api_version = "3.6";
  REQUIRE(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", range, info));
  CHECK(api.services->dispatcher.client_requests().at({"unary", "3.6"}) == 1);
}

TEST_CASE("kv: with --memory-limit a large write is refused, and what frees memory passes") {
  Options options;
  options.memory_limit = 1;  // this process holds more
  SimApi api(k36, options);
  etcdpb::PutRequest put;
  put.set_key("a");
  put.set_value(std::string(70'000, 'x'));
  const auto refused = api.call<etcdpb::PutResponse>("/etcdserverpb.KV/Put", put);
  REQUIRE_FALSE(refused);
  CHECK(errors::is_passing(refused.error()));
  CHECK(refused.error().message.starts_with(
      "etcdserver: too many requests: the request needs 70 kB"));
  etcdpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put;
  CHECK(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn).error().code ==
        Code::kResourceExhausted);
  etcdpb::DeleteRangeRequest remove;
  remove.set_key(std::string(70'000, 'k'));
  CHECK(api.call<etcdpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", remove));
}

TEST_CASE("kv: a large write waits while another client's response fills the memory") {
  std::uint64_t used = 10 << 20;
  Options options;
  options.memory_limit = 64 << 20;
  options.memory_used = [&used] { return used; };
  SimApi api(k36, options);
  const std::size_t room = 45'438'294;  // Five sixths of the limit are usable.
  CHECK_FALSE(api.services->context.memory->try_claim({.bytes = room + 1, .connection = 1}));
  auto list = api.services->context.memory->try_claim({.bytes = room, .connection = 1});
  REQUIRE(list);
  used += room;
  list->allocated(room);
  CHECK(api.put("fits", std::string(100'000, 'v')));
  used += 3 << 20;  // The next write no longer fits into half of the reserve.
  api.services->calls->post_at(api.world.clock().now() + std::chrono::seconds(3), [&] {
    used -= room;
    list.reset();
  });
  CHECK(api.put("waits", std::string(1'500'000, 'v')));
  CHECK_FALSE(list);
}

TEST_CASE("kv: with --memory-limit a large answer is refused, and small ones pass") {
  Options options;
  options.memory_limit = 1;  // this process holds more
  SimApi api(k36, options);
  for (const char* key : {"a", "b"}) REQUIRE(api.put(key, std::string(40'000, 'x')));
  etcdpb::RangeRequest one;
  one.set_key("a");
  CHECK(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", one));
  etcdpb::RangeRequest both = one;
  both.set_range_end("c");
  const auto refused = api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", both);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Code::kResourceExhausted);
  CHECK(refused.error().message.starts_with(
      "etcdserver: too many requests: the response needs 80 kB"));
  etcdpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = both;
  CHECK(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn).error() == refused.error());
  both.set_keys_only(true);
  CHECK(api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", both));
}

TEST_CASE("kv: a write whose response does not fit is rejected before it changes anything") {
  Options options;
  options.memory_limit = 1;  // this process holds more
  SimApi api(k36, options);
  for (const char* key : {"a", "b", "c"}) REQUIRE(api.put(key, std::string(40'000, 'x')));
  etcdpb::DeleteRangeRequest remove;
  remove.set_key("a");
  remove.set_range_end("d");
  remove.set_prev_kv(true);
  CHECK_FALSE(api.call<etcdpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", remove));
  etcdpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("b2");
  auto* range = txn.add_success()->mutable_request_txn()->add_success()->mutable_request_range();
  range->set_key("a");
  range->set_range_end("d");
  const auto refused = api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Code::kResourceExhausted);
  txn.mutable_success()->Swap(txn.mutable_failure());  // A branch that is not taken costs nothing.
  CHECK(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn));
  remove.set_prev_kv(false);
  CHECK(api.call<etcdpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", remove)->deleted() ==
        3);
}

TEST_CASE("kv: nobody waits behind a range of many keys") {
  SimApi api;
  put_many(api);
  etcdpb::RangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  etcdpb::RangeRequest some = all;
  some.set_limit(10);
  bool answered = false;
  const auto ask = [&](const etcdpb::RangeRequest& request) {
    answered = false;
    api.services->dispatcher.call(
        *api.services->methods.find("/etcdserverpb.KV/Range"), {}, serialize(request),
        [&](const Result<SharedBytes>& answer) { answered = answer.has_value(); });
    api.settle();
    return answered;
  };
  auto& bulk = api.threads.thread("api-range");
  for (const bool serializable : {false, true}) {
    all.set_serializable(serializable);
    some.set_serializable(serializable);
    bulk.hang(true);
    CHECK_FALSE(ask(all));
    CHECK(ask(some));
    bulk.hang(false);
    api.settle();
    CHECK(ask(all));
  }
  const std::uint64_t ranges = api.server->store().counters().ranges;
  CHECK(ask(all));
  CHECK(api.server->store().counters().ranges == ranges + 1);
  api.services->context.stopping = true;
  CHECK_FALSE(ask(all));
}

TEST_CASE("kv: a range of many keys that nobody waits for any more is not read") {
  SimApi api;
  put_many(api);
  etcdpb::RangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  const std::uint64_t ranges = api.server->store().counters().ranges;
  const auto refused =
      api.call<etcdpb::RangeResponse>("/etcdserverpb.KV/Range", all, abandoned_call());
  REQUIRE_FALSE(refused);
  CHECK(refused.error() == errors::client_left());
  CHECK(api.server->store().counters().ranges == ranges);
}

TEST_CASE("kv: a range_end that is sent empty has no end in 3.4, unless it is logged") {
  for (const auto level : {server::CompatLevel::k34, server::CompatLevel::k35,
                           server::CompatLevel::k36, server::CompatLevel::k37}) {
    SimApi api(level);
    for (const char* key : {"a", "b", "c"}) REQUIRE(api.put(key, "v"));
    const std::string range("\x0a\x01\x62\x12\x00", 5);
    const auto ask = [&](const std::string& method, const std::string& bytes) {
      return api.call_bytes("/etcdserverpb.KV/" + method, SharedBytes::copy(bytes)).value();
    };
    const int found = level == server::CompatLevel::k34 ? 2 : 1;
    CHECK(parse<etcdpb::RangeResponse>(ask("Range", range).view()).count() == found);
    const auto txn = parse<etcdpb::TxnResponse>(ask("Txn", "\x12\x07\x0a\x05" + range).view());
    CHECK(txn.responses(0).response_range().count() == found);
    CHECK(parse<etcdpb::DeleteRangeResponse>(ask("DeleteRange", range).view()).deleted() == 1);
  }
}

TEST_CASE("kv: a txn that writes and reads an old revision is done whole or not at all") {
  SimApi api(server::CompatLevel::k36);
  REQUIRE(api.put("a", "old"));
  REQUIRE(api.put("a", "new"));
  etcdpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("b");
  etcdpb::RangeRequest& range = *txn.add_success()->mutable_request_range();
  range.set_key("a");
  range.set_revision(2);
  const auto done = api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn);
  CHECK(done.value().responses(1).response_range().kvs(0).value() == "old");

  // The compaction is on its way through the log when the txn comes.
  etcdpb::CompactionRequest compaction;
  compaction.set_revision(3);
  api.server->kv().propose(server::Op::kCompaction, serialize(compaction).view(),
                           [](const auto&) {});
  CHECK(api.call<etcdpb::TxnResponse>("/etcdserverpb.KV/Txn", txn).error().code ==
        Code::kOutOfRange);
  CHECK(api.server->store().current_revision() == 4);
}

TEST_CASE("kv: a client has a limited number of physical compactions in flight") {
  SimApi api;
  REQUIRE(api.put("k", "v"));
  std::vector<std::string> results;
  const auto compact = [&](std::string_view address, bool physical) {
    etcdpb::CompactionRequest request;
    request.set_revision(2);
    request.set_physical(physical);
    CallInfo info;
    info.caller.address = address;
    api.services->dispatcher.call(*api.services->methods.find("/etcdserverpb.KV/Compact"), info,
                                  serialize(request), [&results](const Result<SharedBytes>& r) {
                                    results.push_back(r ? "" : r.error().message);
                                  });
  };
  constexpr std::size_t kLimit = KvService::kMaxPhysicalCompactions;
  const std::string rejected = "etcdserver: too many requests";
  for (std::size_t round = 1; round <= 2; ++round) {
    results.clear();
    for (std::size_t i = 0; i <= kLimit; ++i) compact("192.0.2.1:1", true);
    compact("192.0.2.1:1", false);
    compact("192.0.2.2:1", true);
    CHECK(results == std::vector{rejected});
    api.world.run_for(std::chrono::seconds(2));
    CHECK(results.size() == kLimit + 3);
    CHECK(std::ranges::count(results, rejected) == 1);
  }
}
