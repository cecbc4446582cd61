#include "key_space.h"

#include <doctest/doctest.h>

#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;
using namespace std::string_literals;

pb::RangeRequest range(const std::string& key, const std::string& end) {
  pb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return request;
}

TEST_CASE("a range stays inside its key space") {
  const KeySpace space("app/");
  const auto inside = [&](const std::string& key, const std::string& end) {
    pb::RangeRequest request = range(key, end);
    space.enter(request);
    return request.key() + "|" + request.range_end();
  };
  CHECK(inside("a", "") == "app/a|");
  CHECK(inside("a", "c") == "app/a|app/c");
  CHECK(inside("\0"s, "\0"s) == "app/\0|app0"s);
  CHECK(inside("", "") == "|");  // the member must reject the empty key
}

TEST_CASE("the end of a key space whose prefix ends with the greatest byte") {
  const auto end_of = [](const std::string& prefix) {
    pb::RangeRequest request = range("a", "\0"s);
    KeySpace(prefix).enter(request);
    return request.range_end();
  };
  CHECK(end_of("a\xff") == "b");
  CHECK(end_of("\xff\xff") == "\0"s);
}

TEST_CASE("every key of a transaction and its answer is translated, however deep") {
  const KeySpace space("p/");
  pb::TxnRequest request;
  request.add_compare()->set_key("c");
  request.add_success()->mutable_request_put()->set_key("put");
  pb::TxnRequest* inner = request.add_failure()->mutable_request_txn();
  inner->add_success()->mutable_request_delete_range()->set_key("gone");
  space.enter(request);
  CHECK(request.compare(0).key() == "p/c");
  CHECK(request.success(0).request_put().key() == "p/put");
  CHECK(request.failure(0).request_txn().success(0).request_delete_range().key() == "p/gone");

  pb::TxnResponse answer;
  pb::TxnResponse* deep = answer.add_responses()->mutable_response_txn();
  deep->add_responses()->mutable_response_range()->add_kvs()->set_key("p/x");
  space.leave(answer);
  CHECK(answer.responses(0).response_txn().responses(0).response_range().kvs(0).key() == "x");
}

TEST_CASE("a lease shows only the keys of the space") {
  pb::LeaseTimeToLiveResponse answer;
  for (const char* key : {"other/a", "p/a", "q", "p/b"}) answer.add_keys(key);
  KeySpace("p/").leave(answer);
  REQUIRE(answer.keys_size() == 2);
  CHECK(answer.keys(0) == "a");
  CHECK(answer.keys(1) == "b");
}

}  // namespace
}  // namespace truss::proxy
