#include "io/handshake_pool.h"

#include <doctest/doctest.h>

#include <future>
#include <string>

TEST_CASE("handshakes run on another thread, and client addresses take turns") {
  truss::net::HandshakePool pool(1);
  std::promise<void> queued;
  std::string order;
  pool.run("10.0.0.3", [all_queued = queued.get_future()] { all_queued.wait(); });
  for (int i = 0; i < 5; ++i) pool.run("10.0.0.1", [&] { order += 'n'; });
  pool.run("10.0.0.2", [&] { order += 'l'; });
  queued.set_value();
  pool.stop();
  CHECK(order == "nlnnnn");
}
