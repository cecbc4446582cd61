#include "watch_terms.h"

#include <doctest/doctest.h>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

SharedBytes events(std::initializer_list<std::int64_t> revisions) {
  pb::WatchResponse response;
  response.mutable_header()->set_revision(90);
  response.set_watch_id(7);
  for (const std::int64_t revision : revisions) {
    mvccpb::KeyValue& kv = *response.add_events()->mutable_kv();
    kv.set_key("k" + std::to_string(revision));
    kv.set_mod_revision(revision);
  }
  return serialize(response);
}

TEST_CASE("the revisions of a response's events are read without decoding the events") {
  WatchUpdate news;
  REQUIRE(read_update(events({5, 5, 8}), news));
  CHECK(news.id == 7);
  CHECK(news.revision == 90);
  CHECK(news.first == 5);
  CHECK(news.last == 8);
  CHECK(news.has_events());
}

TEST_CASE("a malformed response is rejected") {
  WatchUpdate news;
  CHECK_FALSE(read_update(SharedBytes::copy("\x5a\x05xx"), news));
}

TEST_CASE("a watcher that has some of the events receives only the later ones") {
  pb::WatchResponse rest;
  REQUIRE(parse(rest, later_events(events({5, 6, 6, 8}), 6).view()));
  REQUIRE(rest.events_size() == 3);
  CHECK(rest.events(0).kv().key() == "k6");
}

}  // namespace
}  // namespace truss::proxy
