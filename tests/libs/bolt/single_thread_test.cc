// These tests have a program of their own, because they need a process that never starts a thread.
#include <malloc.h>

#include "support.h"

using namespace truss;
using namespace truss::bolt;
using namespace truss::bolt::testing;

TEST_CASE("bolt: the only thread does not wait for its own transaction") {
  TempDir dir;
  const auto db = open_db(dir.fs, dir.file("db"), {.no_sync = true});
  Tx tx = must(db->begin_write());
  const auto second = db->begin_write();
  REQUIRE_FALSE(second);
  CHECK(second.error().code == Code::kFailedPrecondition);
  CHECK(tx.commit());
}

TEST_CASE("bolt: an idle database keeps no memory of its last transaction") {
  const auto heap_bytes = [] { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd; };
  TempDir dir;
  const auto db = open_db(dir.fs, dir.file("db"), {.no_sync = true});
  const std::size_t before = heap_bytes();
  fill(*db, "b", 0, 4000, std::string(1000, 'v'));
  CHECK(heap_bytes() < before + (512 << 10));
}
