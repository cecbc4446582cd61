#include <doctest/doctest.h>

#include <string>

#include "group.h"
#include "truss/test_support/heap_count.h"

/// Once warm, the core takes nothing from the heap but what its callers bring along.

using namespace truss;
using namespace truss::raft;
using test_support::heap_allocations;

namespace {

const SharedBytes kPayload = SharedBytes::copy(std::string(256, 'x'));

void cut(Group& group) {
  for (auto& voter : group.voters) (void)voter->storage.compact(voter->applied);
}

}  // namespace

TEST_CASE("the count counts") {
  CHECK(heap_allocations([] { (void)SharedBytes::copy("x"); }) == 200);
}

TEST_CASE("proposals, one by one and in batches, from the leader and back to it") {
  for (std::uint64_t voters : {1, 3, 5}) {
    for (std::size_t entries : {1, 16, 64}) {
      CAPTURE(voters);
      CAPTURE(entries);
      Group group(voters);
      std::vector<SharedBytes> batch(entries);
      CHECK(heap_allocations([&] {
              for (SharedBytes& bytes : batch) bytes = kPayload;
              REQUIRE(group.leader().propose(batch).has_value());
              group.pump();
              cut(group);
            }) == 0);
    }
  }
}

TEST_CASE("proposals that a follower forwards") {
  Group group(3);
  CHECK(heap_allocations([&] {
          REQUIRE(group.voters[1]->node->propose(kPayload).has_value());
          group.pump();
          cut(group);
        }) == 0);
}

TEST_CASE("ticks, heartbeats and their answers") {
  Group group(3);
  CHECK(heap_allocations([&] {
          for (auto& voter : group.voters) voter->node->tick();
          group.pump();
        }) == 0);
}

TEST_CASE("a peer that refuses, falls back to probing and catches up") {
  Group group(3);
  CHECK(heap_allocations([&] {
          group.leader().report_unreachable(NodeId{2});
          REQUIRE(group.leader().propose(kPayload).has_value());
          group.pump();
          cut(group);
        }) == 0);
}
