#include <doctest/doctest.h>

#include "sim_member.h"

/// Which puts may be applied by the thread that commits them.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

struct Applying {
  Applying() : server(world, disk, small_config()) {
    REQUIRE(server.started());
    REQUIRE(server.run_until_ready());
    world.run_for(std::chrono::seconds(5));  // it has nothing more to say about itself
  }
  /// Puts a key; applying it takes that long. Whether the committing thread was let do it.
  bool is_lent(Duration takes, const std::string& put = SimServer::put_body("k", "v")) {
    const int before = server.apply_thread().offered();
    bool answered = false;
    server->kv().propose(Op::kPut, put, [&](const Result<ApplyResponse>&) {
      world.clock().advance(takes);
      answered = true;
    });
    REQUIRE(world.run_until([&] { return answered; }));
    return server.apply_thread().offered() > before;
  }

  SimRuntime world{6};
  SimFileSystem disk;
  SimServer server;
};

}  // namespace

TEST_CASE("small puts are lent to who commits them, larger ones are not") {
  Applying m;
  CHECK(m.is_lent({}));
  CHECK_FALSE(m.is_lent({}, SimServer::put_body("k", std::string(5000, 'v'))));
  CHECK(m.is_lent({}));
}

TEST_CASE("nor are puts that read what was there before: the disk may take its time") {
  Applying m;
  CHECK(m.is_lent({}));
  for (const std::uint32_t wish : {4, 5, 6}) {  // prev_kv, ignore_value, ignore_lease
    CAPTURE(wish);
    std::string put = SimServer::put_body("k", "");
    PbWriter(put).field_varint(wish, 1);
    CHECK_FALSE(m.is_lent({}, put));
  }
}

TEST_CASE("after a slow put the apply thread does the next by itself, until one was brief") {
  Applying m;
  CHECK(m.is_lent(std::chrono::milliseconds(2)));
  CHECK_FALSE(m.is_lent(std::chrono::milliseconds(2)));
  CHECK_FALSE(m.is_lent({}));
  CHECK(m.is_lent({}));
}
