#include "divergence/majority.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>

namespace truss::server {
namespace {

/// Each character describes a member. Equal letters have equal keys, a lowercase letter is a
/// learner, and `-` is a voter that has not responded.
std::vector<MemberData> members_with(std::string_view keys) {
  std::vector<MemberData> members;
  for (const char letter : keys) {
    MemberData& data = members.emplace_back(MemberData{raft::NodeId(members.size() + 1)});
    data.is_voter = letter < 'a';
    if (letter != '-') data.slots = {7, static_cast<std::uint32_t>(letter % 32)};
  }
  return members;
}

/// Adds a pair of an applied index and a revision to each member.
std::vector<MemberData> members_at(std::string_view keys,
                                   const std::vector<std::pair<std::uint64_t, int>>& positions) {
  std::vector<MemberData> members = members_with(keys);
  for (std::size_t i = 0; i < positions.size(); ++i) {
    members[i].report = {.applied = raft::Index(positions[i].first),
                         .revision = positions[i].second};
  }
  return members;
}

/// Returns `alarm`, or for each member `=` if it agrees, `x` if it differs, and otherwise `?`.
std::string verdict_on(const std::vector<MemberData>& members) {
  const MajorityVerdict verdict = judge_members(members);
  std::string text(members.size(), '?');
  for (const raft::NodeId id : verdict.agreeing) text[id.value() - 1] = '=';
  for (const raft::NodeId id : verdict.differing) text[id.value() - 1] = 'x';
  if (!verdict.is_split) return text;
  CHECK(text == std::string(members.size(), '?'));
  return "alarm";
}

std::string verdict_on(std::string_view keys) { return verdict_on(members_with(keys)); }

TEST_CASE("majority: a member differs if a majority of the voters is identical without it") {
  CHECK(verdict_on("AAA") == "===");
  CHECK(verdict_on("AAB") == "==x");
  CHECK(verdict_on("BAA") == "x==");
  CHECK(verdict_on("AAABC") == "===xx");
  CHECK(verdict_on("AAAB-") == "===x?");
}

TEST_CASE("majority: an incomplete comparison proves nothing") {
  CHECK(verdict_on("AA-") == "==?");
  CHECK(verdict_on("AB-") == "???");
  CHECK(verdict_on("A-") == "??");
  CHECK(verdict_on("---") == "???");
  CHECK(verdict_on("AAB--") == "?????");
  // The last voter cannot form a majority with any other, but it has not responded.
  CHECK(verdict_on("ABCD-") == "?????");
}

TEST_CASE("majority: the alarm needs every voter, and no identical majority") {
  CHECK(verdict_on("AB") == "alarm");
  CHECK(verdict_on("ABC") == "alarm");
  CHECK(verdict_on("AABB") == "alarm");
  CHECK(verdict_on("AABBC") == "alarm");
  CHECK(verdict_on("AA") == "==");
}

TEST_CASE("majority: learners are compared, but not counted") {
  CHECK(verdict_on("Ab") == "=x");
  CHECK(verdict_on("AABbb") == "==xxx");
  CHECK(verdict_on("ABaa") == "alarm");
  CHECK(verdict_on("AB-a") == "????");
}

TEST_CASE("majority: a member that is merely behind or ahead in the log does not differ") {
  CHECK(verdict_on(members_at("AA-", {{90, 50}, {90, 50}, {50, 10}})) == "==?");
  CHECK(verdict_on(members_at("AAA", {{90, 50}, {95, 50}, {91, 50}})) == "===");
  CHECK(verdict_on(members_at("AA-", {{90, 50}, {90, 50}, {0, 0}})) == "==?");
  CHECK_FALSE(revision_of_majority(members_at("---", {{90, 50}, {90, 50}, {50, 10}})));
}

TEST_CASE("majority: a revision that the log cannot explain is a difference") {
  CHECK(verdict_on(members_at("AA-", {{90, 50}, {90, 50}, {90, 49}})) == "==x");
  CHECK(verdict_on(members_at("AA-", {{90, 50}, {90, 50}, {50, 9}})) == "==x");
  CHECK(verdict_on(members_at("AAA", {{90, 51}, {90, 50}, {91, 50}})) == "x==");
  CHECK(verdict_on(members_at("A-", {{90, 50}, {90, 20}})) == "alarm");
  // Equal revisions do not make a majority identical.
  CHECK(verdict_on(members_at("---", {{90, 50}, {90, 50}, {90, 20}})) == "???");
  // Either of the first two members may be the wrong one.
  CHECK(verdict_on(members_at("AAA", {{90, 51}, {90, 50}, {95, 53}})) == "===");
}

TEST_CASE("majority: a conflict with one voter of an identical majority proves nothing") {
  // The last member is still computing its hashes, and the second one's revision is unknown.
  CHECK(verdict_on(members_at("AA-", {{90, 50}, {0, 0}, {90, 51}})) == "==?");
  // The complete comparison shows that the first member has missed a write.
  CHECK(verdict_on(members_at("AAA", {{90, 50}, {90, 51}, {90, 51}})) == "x==");
}

TEST_CASE("majority: voters with conflicting revisions are compared where a majority can be") {
  CHECK(revision_of_majority(members_at("---", {{90, 80}, {90, 50}, {91, 51}})) == 51);
  CHECK(revision_of_majority(members_at("---", {{90, 20}, {90, 50}, {91, 51}})) == 50);
  CHECK_FALSE(revision_of_majority(members_at("-----", {{90, 20}, {90, 50}})));
  CHECK_FALSE(revision_of_majority(members_at("--a", {{90, 50}, {90, 50}, {90, 20}})));
}

}  // namespace
}  // namespace truss::server
