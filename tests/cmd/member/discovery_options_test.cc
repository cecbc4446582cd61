#include <doctest/doctest.h>

#include "options/discovery.h"

namespace truss::member {
namespace {

Result<DiscoveryOptions> discovery_of(
    std::initializer_list<std::pair<const char*, const char*>> flags) {
  Settings settings;
  for (const auto& [name, value] : flags) settings.set(name, value);
  return discovery_options(settings);
}

TEST_CASE("discovery: only one method may be set, with all of its flags") {
  CHECK_FALSE(discovery_of({})->enabled());
  CHECK(discovery_of({{"discovery-srv", "example.test"}})->enabled());
  const auto both = discovery_of({{"discovery-srv", "example.test"}, {"discovery", "http://x"}});
  REQUIRE_FALSE(both.has_value());
  CHECK(both.error().message ==
        "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", "
        "\"discovery\", \"discovery-endpoints\" or \"discovery-srv\"");
  const auto half = discovery_of({{"discovery-token", "t"}});
  REQUIRE_FALSE(half.has_value());
  CHECK(half.error().message == "both --discovery-token and --discovery-endpoints must be set");
}

TEST_CASE("discovery: the flags select the user and whether TLS is used") {
  const auto plain = discovery_of({{"discovery-token", "t"},
                                   {"discovery-endpoints", "http://a,http://b"},
                                   {"discovery-user", "ann:pw"}});
  REQUIRE(plain.has_value());
  CHECK(plain->where.endpoints.size() == 2);
  CHECK(plain->where.user == "ann");
  CHECK(plain->where.password == "pw");
  CHECK_FALSE(plain->secure);
  CHECK(discovery_of({{"discovery-cacert", "ca.pem"}})->secure);
  CHECK(discovery_of({{"discovery-insecure-transport", "false"}})->secure);
}

}  // namespace
}  // namespace truss::member
