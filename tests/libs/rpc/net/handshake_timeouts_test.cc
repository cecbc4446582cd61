#include "http/handshake_timeouts.h"

#include <doctest/doctest.h>

namespace truss::net {

TEST_CASE(
    "a retried request replaces a silent handshake early, and then allows for a slow server") {
  using std::chrono::seconds;
  const HttpTimes stream{.read = seconds(5)};
  const HttpTimes poll{.whole = seconds(2)};
  const MonoTime start;
  HandshakeTimeouts timeouts;
  CHECK(timeouts.timeout("a", stream, start) == seconds(5));
  CHECK(timeouts.timeout("a", poll, start) == seconds(5));
  CHECK(timeouts.timeout("a", {}, start) == seconds(10));
  CHECK(timeouts.timeout("a", {.whole = seconds(60)}, start) == seconds(10));
  CHECK(timeouts.timeout("a", {.connect = seconds(20), .whole = seconds(2)}, start) == seconds(20));

  timeouts.record_failure("a", start, start + seconds(1));  // A quick rejection is not slowness.
  CHECK(timeouts.timeout("a", stream, start + seconds(1)) == seconds(5));
  timeouts.record_failure("a", start, start + seconds(5));
  CHECK(timeouts.timeout("a", stream, start + seconds(5)) == seconds(10));
  CHECK(timeouts.timeout("b", stream, start + seconds(5)) == seconds(5));
  CHECK(timeouts.timeout("a", stream, start + seconds(35)) == seconds(5));
}

}  // namespace truss::net
