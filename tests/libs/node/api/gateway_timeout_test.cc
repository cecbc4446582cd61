#include "gateway/gateway_timeout.h"

#include <doctest/doctest.h>

using namespace truss;
using namespace truss::api;
using namespace std::chrono_literals;

TEST_CASE("gateway: Grpc-Timeout as grpc-gateway reads it") {
  const std::pair<const char*, Duration> good[] = {{"2H", 2h},
                                                   {"3M", 3min},
                                                   {"4S", 4s},
                                                   {"500m", 500ms},
                                                   {"6u", 6us},
                                                   {"7n", 7ns},
                                                   {"", Duration::max()},
                                                   {"0S", Duration::max()},
                                                   {"99999999999S", Duration::max()}};
  for (const auto& one : good) {
    CAPTURE(one.first);
    const auto got = gateway_timeout(one.first);
    REQUIRE(got);
    CHECK(*got == one.second);
  }
  CHECK(*gateway_timeout("-1S") < Duration::zero());
  for (const char* text : {"foo", "1", "S", "1s", "1 S", "1.5S", "99999999999999999999S"}) {
    CAPTURE(text);
    const auto got = gateway_timeout(text);
    REQUIRE(!got);
    CHECK(got.error() ==
          Error{Code::kInvalidArgument, "invalid grpc-timeout: " + std::string(text)});
  }
}

TEST_CASE("gateway: a deadline that would overflow means no deadline") {
  const MonoTime now{5s};
  CHECK(deadline_after(now, 1s) == MonoTime{6s});
  CHECK(deadline_after(now, Duration::max()) == MonoTime::max());
  CHECK(deadline_after(now, -1ns) < now);
}
