#include "truss/net/resolver.h"

#include <doctest/doctest.h>

#include <atomic>

#include "dns/address_records.h"
#include "name_server.h"

namespace truss::net {
namespace {

TEST_CASE("an unanswered lookup delays neither other lookups nor shutdown") {
  const discovery::testing::NameServer server({{"_a._tcp.live.test", {{"m1.test", 2380, 0, 0}}}});
  std::atomic<int> canceled{0};
  Resolver resolver(server.address());
  for (const char* name : {"dead1.test", "dead1.test", "dead2.test"}) {
    resolver.look_up(LookupKind::kAddresses, name, kLookupLimit, [&](const NameRecords& found) {
      if (!found && found.error().code == Code::kCanceled) ++canceled;
    });
  }
  const auto found =
      resolver.await(LookupKind::kServices, {"_a._tcp.live.test", "_b._tcp.live.test"});
  CHECK(found[0].value().front().host == "m1.test");
  CHECK(found[1].error().code == Code::kNotFound);
  const auto hasty =
      resolver.await(LookupKind::kAddresses, {"dead1.test"}, std::chrono::milliseconds(10));
  CHECK(hasty[0].error().message == "lookup dead1.test: i/o timeout");
  resolver.stop();
  CHECK(canceled == 3);
  CHECK(resolver.await(LookupKind::kAddresses, {"late.test"})[0].error().code == Code::kCanceled);
}

TEST_CASE("a numeric host resolves to itself, and an invalid name does not resolve") {
  const discovery::testing::NameServer server({});
  const auto found =
      Resolver(server.address())
          .await(LookupKind::kAddresses, {"127.1", "0:0::1", "", std::string(300, 'a')});
  CHECK(found[0].value().front().host == "127.0.0.1");
  CHECK(found[1].value().front().host == "::1");
  CHECK(!found[2]);
  CHECK(!found[3]);
}

TEST_CASE("an address record counts whatever its owner name and its position are") {
  using std::string_literals::operator""s;
  const std::string head = "\0\0\x81\x80\0\1\0\2\0\0\0\0\1p\0\0\1\0\1"s;
  const std::string address = "\1q\0\0\1\0\1\0\0\0\5\0\4\x7f\0\0\2"s;
  const std::string alias = "\xc0\x0c\0\5\0\1\0\0\0\5\0\3\1q\0"s;
  const std::string last = head + alias + address;
  for (const std::string& response : {head + address + alias, last}) {
    const auto records = address_records(AF_INET, response);
    REQUIRE(records.size() == 1);
    CHECK(records[0].host == "127.0.0.2");
    CHECK(address_records(AF_INET6, response).empty());
  }
  for (std::size_t size = 0; size < last.size(); ++size) {
    CHECK(address_records(AF_INET, last.substr(0, size)).empty());
  }
}

}  // namespace
}  // namespace truss::net
