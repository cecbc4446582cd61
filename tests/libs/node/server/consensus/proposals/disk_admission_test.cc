#include "consensus/proposals/disk_admission.h"

#include <doctest/doctest.h>

#include "space/space_plan.h"
#include "truss/apply/log_request.h"
#include "truss/apply/proposal.h"
#include "truss/common/coding.h"
#include "truss/common/testing/sim_runtime.h"

using namespace truss;
using namespace truss::server;
using namespace std::chrono_literals;

namespace {

constexpr raft::NodeId kGateLeader(7);

SharedBytes gated_request(Op op, std::size_t value_bytes) {
  std::string body;
  PbWriter out(body);
  out.put_bytes(1, "key");
  out.put_bytes(2, std::string(value_bytes, 'v'));
  return encode_internal_request(op, body, 1);
}

/// A gate with space for two puts of 1000 bytes from clients, or three from the leader.
struct TightGate {
  TightGate() {
    gate.enable([this] { ++measurements; });
    allow(0);
  }
  void allow(std::uint64_t stored, bool full_majority = false) {
    gate.allow(
        {{2500, 3500, 1 << 20}, raft::Index(stored), raft::Index(stored), 2000, full_majority});
  }
  raft::Message append_of(const std::vector<SharedBytes>& requests, std::uint64_t first = 1) const {
    raft::Message message;
    message.type = raft::MessageType::kApp;
    message.from = kGateLeader;
    for (const SharedBytes& data : requests) {
      message.entries.push_back(
          {raft::Term(1), raft::Index(first++), raft::EntryType::kNormal, data});
    }
    return message;
  }
  bool admits(raft::Message message) {
    return !gate.ignores(message, kGateLeader) && gate.admit_append(message);
  }

  truss::testing::SimRuntime world{1};
  DiskAdmission gate{world.clock(), 1s};
  int measurements = 0;
  const SharedBytes put = gated_request(Op::kPut, 1000);
  const SharedBytes deletion = gated_request(Op::kDeleteRange, 1000);
};

DiskUsage volume_with(std::uint64_t volume, std::uint64_t free_mib, std::uint64_t held_mib) {
  return {volume, std::uint64_t{10} << 30, free_mib << 20, held_mib << 20};
}

}  // namespace

TEST_CASE_FIXTURE(TightGate, "puts that are accepted but not stored use up the budget") {
  CHECK(gate.admit_proposal(put.view()));
  CHECK(gate.admit_proposal(put.view()));
  CHECK_FALSE(gate.admit_proposal(put.view()));
  gate.appended(append_of({put, put}).entries);
  gate.settled();
  CHECK(measurements == 1);
  allow(0);
  CHECK_FALSE(gate.admit_proposal(put.view()));
  CHECK(gate.admit_proposal(deletion.view()));
  gate.settled();
  allow(2);
  CHECK(gate.unstored_bytes() == 0);
  CHECK(gate.admit_proposal(put.view()));
}

TEST_CASE_FIXTURE(TightGate, "puts that exceed the member's own budget can use that of its peers") {
  std::vector<raft::Entry> forwarded = append_of({put, put}).entries;
  CHECK(gate.remove_refused(forwarded).empty());
  CHECK(!gate.admit_proposal(put.view()));
  CHECK(gate.admit_as_replicated(put.view()));
  forwarded = append_of({put, deletion}).entries;
  CHECK(gate.remove_refused(forwarded).size() == 1);
  REQUIRE(forwarded.size() == 1);
  CHECK(forwarded[0].data == deletion);
}

TEST_CASE_FIXTURE(TightGate, "entries that a new leader overwrites no longer count") {
  gate.appended(append_of({put, put}).entries);
  gate.appended(append_of({SharedBytes()}).entries);
  CHECK(gate.unstored_bytes() < 100);
}

TEST_CASE_FIXTURE(TightGate, "an append is cut before the first put that does not fit") {
  raft::Message message = append_of({put, put, put, deletion, put, deletion});
  CHECK(gate.admit_append(message));
  CHECK(message.entries.size() == 4);
  CHECK(gate.take_activity().refused_append);
}

TEST_CASE_FIXTURE(TightGate, "a full majority stops listening to a leader that it cannot follow") {
  const raft::Message large = append_of({gated_request(Op::kPut, 10'000)});
  raft::Message heartbeat = append_of({});
  heartbeat.type = raft::MessageType::kHeartbeat;
  for (const bool full_majority : {false, true}) {
    allow(0, full_majority);
    CHECK_FALSE(admits(large));
    world.run_for(4s);
    CHECK_FALSE(admits(large));
    CHECK(admits(heartbeat) == !full_majority);
    CHECK(gate.must_campaign() == full_majority);
  }
  world.run_for(11s);
  CHECK(admits(heartbeat));
  CHECK_FALSE(gate.must_campaign());
}

TEST_CASE_FIXTURE(TightGate, "another member's campaign frees a blocked member only to vote") {
  allow(0, true);
  CHECK_FALSE(admits(append_of({gated_request(Op::kPut, 10'000)})));
  raft::Message pre_vote;
  pre_vote.type = raft::MessageType::kPreVote;
  pre_vote.from = raft::NodeId(77);
  CHECK(admits(pre_vote));
  CHECK_FALSE(admits(append_of({})));
  CHECK_FALSE(gate.must_campaign());
}

TEST_CASE("the WAL and the database compete for free space only on one volume") {
  const DiskUsage database = volume_with(1, 308, 16);
  const SpacePlan shared(Config(), database, volume_with(1, 308, 4), {});
  const SpacePlan separate(Config(), database, volume_with(2, 308, 4), {});
  CHECK(shared.budget(false).own_puts == ((300 << 20) - 64'000'000) / 3);
  CHECK(separate.budget(false).own_puts == 150 << 20);
  CHECK_FALSE(separate.is_full(true));
}

TEST_CASE("a full volume under either file rejects puts, but leaves space for deletions") {
  for (const bool wal_is_full : {false, true}) {
    const SpacePlan plan(Config(), volume_with(1, wal_is_full ? 1000 : 0, 80),
                         volume_with(2, wal_is_full ? 0 : 1000, 6), {});
    CHECK(plan.is_full(false));
    CHECK(plan.tighter_file() == (wal_is_full ? GrowingFile::kWal : GrowingFile::kDatabase));
    CHECK(plan.budget(false).deletions > 4 << 20);
  }
}

TEST_CASE("a small member reserves less, and still accepts replicated puts on a filled volume") {
  const auto plan = [](std::uint64_t database_bytes, std::uint64_t free_bytes) {
    DiskUsage database{.size_bytes = 100 * kAmpleFreeBytes, .free_bytes = free_bytes};
    DiskUsage wal = database;
    const DatabaseFigures figures{.in_use_bytes = database_bytes};
    const SpacePlan empty(Config(), database, wal, figures);
    database.held_bytes = empty.target(GrowingFile::kDatabase).held_bytes;
    wal.held_bytes = 2 * empty.target(GrowingFile::kWal).held_bytes;  // the tail and the next one
    return SpacePlan(Config(), database, wal, figures);
  };
  const SpacePlan small = plan(1 << 20, kAmpleFreeBytes);
  CHECK(small.target(GrowingFile::kWal).defers_next_segment);
  CHECK(small.is_settled());
  CHECK_FALSE(plan(1 << 20, kAmpleFreeBytes / 2).is_settled());
  CHECK(small.usage(GrowingFile::kDatabase).held_bytes + small.usage(GrowingFile::kWal).held_bytes <
        Config().wal_segment_bytes);
  CHECK_FALSE(plan(1 << 20, kAmpleFreeBytes / 2).target(GrowingFile::kWal).defers_next_segment);
  CHECK_FALSE(plan(1 << 30, kAmpleFreeBytes).target(GrowingFile::kWal).defers_next_segment);
  CHECK(plan(1 << 20, 0).budget(false).replicated_puts > 4 << 20);
  CHECK(plan(1 << 20, 0).budget(false).deletions == plan(1 << 30, 0).budget(false).deletions);
}
