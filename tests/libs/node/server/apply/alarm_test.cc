#include <doctest/doctest.h>

#include "sim_member.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

std::string switch_on(std::int64_t type) {
  std::string body;
  PbWriter out(body);
  out.put_varint(1, 1);
  out.put_varint(2, 77);
  out.put_varint(3, static_cast<std::uint64_t>(type));
  return body;
}

}  // namespace

TEST_CASE("an alarm of a type that nobody knows harms no member that applies or loads it") {
  SimRuntime world(3);
  SimFileSystem disk;
  const std::int64_t types[] = {3, 255, 256, 2'000'000'000, -1};
  {
    SimServer server(world, disk, small_config());
    REQUIRE(server.run_until_ready());
    for (const std::int64_t type : types) REQUIRE(*server.ask(Op::kAlarm, switch_on(type)));
    REQUIRE(*server.put("k", "v"));
    server->stop();
  }
  SimServer again(world, disk, small_config());
  REQUIRE_MESSAGE(again.started(), again.error());
  REQUIRE(again.run_until_ready());
  CHECK(again->maintenance().alarms().size() == std::size(types));
  CHECK(*again.put("k", "w"));
}

TEST_CASE("the quota's alarm ends by itself if so configured, once the db is well below") {
  SimRuntime world(3);
  SimFileSystem disk;
  Config config = small_config();
  config.quota_backend_bytes = 256 << 10;
  config.auto_disarm = true;
  {
    SimServer server(world, disk, config);
    REQUIRE(server.run_until_ready());
    while (*server.put("k", std::string(8 << 10, 'v'))) world.run_for(std::chrono::seconds(1));
    world.run_for(std::chrono::seconds(5));
    REQUIRE(server->maintenance().alarms().size() == 1);
    server->stop();
  }
  config.quota_backend_bytes *= 2;
  for (const bool by_itself : {false, true}) {
    config.auto_disarm = by_itself;
    SimServer server(world, disk, config);
    REQUIRE(server.run_until_ready());
    world.run_for(std::chrono::seconds(5));
    CHECK(server.put("k", "v")->has_value() == by_itself);
    server->stop();
  }
}

TEST_CASE("--auto-disarm clears the alarm of a member that is no longer in the cluster") {
  for (const bool auto_disarm : {false, true}) {
    SimRuntime world(3);
    SimFileSystem disk;
    Config config = small_config();
    config.auto_disarm = auto_disarm;
    SimServer server(world, disk, config);
    REQUIRE(server.run_until_ready());
    REQUIRE(*server.ask(Op::kAlarm, switch_on(static_cast<std::int64_t>(AlarmType::kNoSpace))));
    world.run_for(std::chrono::seconds(5));
    CHECK(server.put("k", "v")->has_value() == auto_disarm);
  }
}

TEST_CASE("while puts are refused a compaction alone makes the file smaller") {
  SimRuntime world(3);
  SimFileSystem disk;
  Config config = small_config();
  config.quota_backend_bytes = 512 << 10;
  config.auto_disarm = true;
  SimServer server(world, disk, config);
  REQUIRE(server.run_until_ready());
  while (*server.put("k", std::string(8 << 10, 'v'))) world.run_for(std::chrono::seconds(1));
  std::string compaction;
  PbWriter(compaction)
      .put_varint(1, static_cast<std::uint64_t>(server->store().current_revision()));
  REQUIRE(*server.ask(Op::kCompaction, compaction));
  world.run_for(std::chrono::seconds(5));
  CHECK(*server.put("k", "v"));
}

TEST_CASE("puts that NOSPACE refuses take no space in the log") {
  SimRuntime world(3);
  SimFileSystem disk;
  SimServer server(world, disk, small_config());
  REQUIRE(server.run_until_ready());
  REQUIRE(*server.ask(Op::kAlarm, switch_on(static_cast<std::int64_t>(AlarmType::kNoSpace))));
  world.run_for(std::chrono::seconds(5));
  const raft::Index before = server->maintenance().status().committed;
  CHECK(server.put("k", "v")->error().code == Code::kResourceExhausted);
  CHECK(server->maintenance().status().committed == before);
}
