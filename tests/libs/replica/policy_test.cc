#include "node/policy.h"

#include <doctest/doctest.h>

#include "node/apply_stall.h"
#include "node/repeated_acks.h"

namespace truss::replica {
namespace {

using enum ChangeRequest::Kind;

raft::NodeId node_id(std::uint64_t id) { return raft::NodeId(id); }

/// Has the voters 1, 2 and 3, the joining learner 4, and the removed node 5.
Membership planned_cluster() {
  return {.cluster_id = 7,
          .members = {{node_id(1), "a", false, false, 11},
                      {node_id(2), "b", false, false, 12},
                      {node_id(3), "c"},
                      {node_id(4), "d", true, true, 14}},
          .removed = {node_id(5)}};
}

Result<Membership> plan(ChangeRequest::Kind kind, const MemberRecord& member) {
  return plan_change(planned_cluster(), {kind, member}, node_id(1));
}

}  // namespace

TEST_CASE("a voter is added as a learner, and only a joining learner is promoted") {
  CHECK((*plan(kAdd, {node_id(6), "f"})->find(node_id(6)) ==
         MemberRecord{node_id(6), "f", true, true}));
  CHECK(plan(kPromote, {.id = node_id(4), .incarnation = 14})->is_voter(node_id(4)));
  const Membership kept = *plan(kAdd, {node_id(4), "d", true});
  CHECK(!plan_change(kept, {kPromote, {.id = node_id(4), .incarnation = 14}}, node_id(1))
             ->is_voter(node_id(4)));
}

TEST_CASE("a change that has been made succeeds again") {
  CHECK((plan(kAdd, {node_id(2), "b"}) == planned_cluster()));
  CHECK((plan(kRemove, {node_id(5)}) == planned_cluster()));
}

TEST_CASE("an ID or a URL has only one use") {
  for (const MemberRecord& member : std::vector<MemberRecord>{
           {node_id(5), "e"}, {node_id(2), "x"}, {node_id(6), "b"}, {node_id(2), "b", true}})
    CHECK(plan(kAdd, member).error().code == Code::kAlreadyExists);
  CHECK(plan(kRemove, {node_id(9)}).error().code == Code::kNotFound);
  CHECK(plan(kStart, {.id = node_id(2), .incarnation = 99}).error().code == Code::kCorruption);
  CHECK(plan(kStart, {.id = node_id(3), .incarnation = 99})->find(node_id(3))->incarnation == 99);
}

TEST_CASE("a change needs a responsive majority of the new voters") {
  const auto allows = [](const ChangeRequest& request, const std::vector<raft::NodeId>& ids) {
    return check_quorum_after(*plan(request.kind, request.member), request, ids).has_value();
  };
  const ChangeRequest promotion{kPromote, {.id = node_id(4), .incarnation = 14}};
  CHECK(allows(promotion, {node_id(1), node_id(2), node_id(4)}));
  CHECK(!allows(promotion, {node_id(1), node_id(4)}));
  CHECK(!allows(promotion, {node_id(1), node_id(2), node_id(3)}));
  CHECK(allows({kRemove, {node_id(3)}}, {node_id(1), node_id(2)}));
  CHECK(!allows({kRemove, {node_id(2)}}, {node_id(1), node_id(2), node_id(4)}));
}

TEST_CASE("a reset is refused while a quorum runs or a peer has a newer log") {
  const auto at = [](std::uint64_t id, std::uint64_t index) {
    return Description{node_id(id), planned_cluster(), {raft::Index(index), raft::Term(2)}};
  };
  CHECK(check_reset(at(1, 10), {}));
  CHECK(check_reset(at(1, 10), {at(4, 10)}));
  CHECK(!check_reset(at(1, 10), {at(4, 11)}));
  CHECK(!check_reset(at(1, 10), {at(2, 9)}));
  Description recreated = at(2, 99);
  recreated.incarnation = 99;
  CHECK(check_reset(at(1, 10), {recreated}));
  Description stranger = at(2, 99);
  stranger.membership.cluster_id = 8;
  CHECK(check_reset(at(1, 10), {stranger}));

  Description later = at(6, 20);  // The voters 6 and 7 have replaced 2 and 3.
  later.membership.members = {{node_id(1), "a"}, {node_id(6), "f"}, {node_id(7), "g"}};
  CHECK(check_reset(at(1, 10), {later}).error().message.contains("enough members"));
  later.membership.members.push_back({node_id(8), "h"});
  CHECK(check_reset(at(1, 10), {later}).error().message.contains("node 6 has a newer log"));
}

TEST_CASE("a node stops only on the word of a credible peer") {
  const Description good{node_id(1), planned_cluster(), {}, 11};
  const Description peer{node_id(2), planned_cluster(), {}, 12};
  const auto removes_good = [](Description one) {
    one.membership.remove(node_id(1));
    return one;
  };
  const auto after_reset = [](Description one) {
    one.membership = plan_reset(one.membership, {one.id, "b", false, false, one.incarnation}, 9);
    return one;
  };
  CHECK(check_standing(good, peer));
  CHECK(check_standing(good, removes_good(peer)).error().code == Code::kNotFound);
  CHECK(check_standing(good, after_reset(peer)).error().code == Code::kNotFound);
  CHECK(check_standing(after_reset(good), removes_good(peer)));
  Description regrown = after_reset(peer);  // It has reused the ID 4, and never knew the node 6.
  regrown.membership.members.push_back({node_id(4), "x", false, false, 77});
  CHECK(!check_standing(good, regrown));
  CHECK(!check_standing(
      good,
      {node_id(7), after_reset({node_id(4), regrown.membership, {}, 77}).membership, {}, 17}));
  CHECK(!check_standing({node_id(6), planned_cluster(), {}, 16}, regrown));

  Description recreated{node_id(2), planned_cluster(), {}, 99};
  for (MemberRecord& member : recreated.membership.members) member.incarnation = 0;
  CHECK(check_standing(recreated, good).error().code == Code::kCorruption);
  CHECK(!check_reset(recreated, {good}));
  CHECK(check_standing(good, removes_good(recreated)));
  CHECK(check_standing(good, after_reset(recreated)));
  CHECK(check_standing(good, after_reset({node_id(6), after_reset(recreated).membership, {}, 16})));
  CHECK(check_standing(good, {node_id(6), after_reset(recreated).membership, {}, 16}));
  recreated.membership.members[0].incarnation = 98;  // The whole cluster was created again.
  CHECK(check_standing(good, recreated));
  CHECK(check_standing(recreated, good));
}

TEST_CASE("a reset stops only the clusters that it descends from") {
  const auto reset = [](const Description& from, std::uint64_t id, std::uint64_t cluster_id) {
    const MemberRecord survivor{node_id(id), "b", false, false, 10 + id};
    return Description{survivor.id, plan_reset(from.membership, survivor, cluster_id), {}, 10 + id};
  };
  const Description former{node_id(4), planned_cluster(), {}, 14};
  const Description live = reset(former, 1, 8);
  const Description other = reset(reset(former, 2, 9), 6, 10);
  CHECK(!check_standing(former, live));
  CHECK(!check_standing(former, other));
  CHECK(check_standing(live, other));
  CHECK(check_standing(other, live));

  const Description lagging{node_id(1), {7, {}, {{node_id(1), "a"}, {node_id(5), "e"}}}};
  const Description removed = reset(former, 5, 11);  // Its log has an uncommitted removal.
  CHECK(!check_standing(lagging, removed));
  CHECK(check_standing(lagging,
                       {node_id(5), plan_reset(former.membership, {node_id(5), "e"}, 11, true)}));
  CHECK(check_standing(lagging, {node_id(5), reset(former, 2, 9).membership, {}, 15}));

  Description last = live;
  for (std::uint64_t cluster_id = 100; cluster_id < 101 + kMaxResets; ++cluster_id) {
    const Description next = reset(last, 1, cluster_id);
    CHECK(
        !check_standing(std::exchange(last, next), *decode_description(encode_description(next))));
  }
}

TEST_CASE("a state machine is hung only if it takes much longer than for its previous batch") {
  ApplyStall stall(10);
  const auto is_hung_within = [&](int ticks, std::uint64_t applied, std::uint64_t queued) {
    bool hung = false;
    while (ticks-- > 0) hung |= stall.is_hung(raft::Index(applied), raft::Index(queued));
    return hung;
  };
  CHECK(!is_hung_within(100, 1, 1));
  CHECK(!is_hung_within(10, 1, 9));
  CHECK(is_hung_within(5, 1, 9));
  CHECK(!is_hung_within(30, 2, 9));
  CHECK(!is_hung_within(1, 3, 9));
  CHECK(is_hung_within(11, 4, 9));
}

TEST_CASE("an acknowledgement is repeated unless it only responds to a new commit index") {
  RepeatedAcks acks;
  raft::Message ack;
  ack.type = raft::MessageType::kAppResp;
  ack.index = raft::Index(5);
  CHECK(!acks.is_redundant(ack, raft::Index(4)));
  CHECK(acks.is_redundant(ack, raft::Index(5)));
  CHECK(!acks.is_redundant(ack, raft::Index(5)));
  ack.index = raft::Index(6);
  CHECK(!acks.is_redundant(ack, raft::Index(6)));
}

TEST_CASE("a reset of a learner makes it a voter before it removes the others") {
  const Membership reset = plan_reset(planned_cluster(), {node_id(4), "d"}, 9);
  const auto steps = steps_between(planned_cluster().conf_state(), reset);
  REQUIRE(steps.size() == 4);
  CHECK(steps[0].type == raft::ConfChangeType::kAddNode);
  CHECK(reset.removed.size() == 4);
}

}  // namespace truss::replica
