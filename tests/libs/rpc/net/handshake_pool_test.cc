#include "io/handshake_pool.h"

#include <doctest/doctest.h>

#include <future>
#include <string>

TEST_CASE("handshakes run on another thread, and client addresses take turns") {
  truss::net::HandshakePool pool(1);
  std::promise<void> queued;
  std::string order;
  pool.run("10.0.0.3", true, [all_queued = queued.get_future()] { all_queued.wait(); });
  for (int i = 0; i < 5; ++i) pool.run("10.0.0.1", true, [&] { order += 'n'; });
  pool.run("10.0.0.2", true, [&] { order += 'l'; });
  queued.set_value();
  pool.stop();
  CHECK(order == "nlnnnn");
}

TEST_CASE("a started handshake does not wait behind the new handshakes of its host") {
  truss::net::HandshakePool pool(1);
  std::promise<void> queued;
  std::string order;
  pool.run("10.0.0.3", true, [all_queued = queued.get_future()] { all_queued.wait(); });
  for (int i = 0; i < 5; ++i) pool.run("10.0.0.1", true, [&] { order += 'n'; });
  pool.run("10.0.0.1", false, [&] { order += 's'; });
  queued.set_value();
  pool.stop();
  CHECK(order == "nsnnnn");
}
