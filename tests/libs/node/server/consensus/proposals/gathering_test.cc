#include <doctest/doctest.h>

#include "sim_member.h"

/// Proposals of a cluster of one that come while it is busy applying.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

struct Alone {
  Alone() : server(world, disk, small_config()) {
    REQUIRE(server.started());
    REQUIRE(server.run_until_ready());
    world.run_for(std::chrono::seconds(5));  // it has nothing more to say about itself
  }
  /// Entries that are committed when so many more puts have had time to be.
  std::uint64_t committed_after(int puts) {
    const raft::Index before = server->maintenance().status().committed;
    for (int i = 0; i < puts; ++i) {
      server->kv().propose(Op::kPut, SimServer::put_body("k", "v"),
                           [this](const Result<ApplyResponse>& r) { answered += r ? 1 : 0; });
    }
    world.run_for(std::chrono::milliseconds(50));
    return server->maintenance().status().committed - before;
  }

  SimRuntime world{5};
  SimFileSystem disk;
  SimServer server;
  int answered = 0;
};

}  // namespace

TEST_CASE("a lone member that applies many entries gathers half as many puts for one sync") {
  Alone f;
  f.server.apply_thread().hang(true);
  CHECK(f.committed_after(10) == 10);
  const std::uint64_t syncs = f.server->maintenance().counters().wal_syncs;
  CHECK(f.committed_after(2) == 0);
  CHECK(f.committed_after(2) == 0);
  CHECK(f.committed_after(1) == 5);
  CHECK(f.server->maintenance().counters().wal_syncs == syncs + 1);

  CHECK(f.committed_after(1) == 0);
  f.server.apply_thread().hang(false);
  CHECK(f.committed_after(0) == 1);  // nothing else has to come
  CHECK(f.answered == 16);
}
