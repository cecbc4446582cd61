#include "truss/net/resolver.h"

#include <doctest/doctest.h>

#include <atomic>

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

}  // namespace
}  // namespace truss::net
