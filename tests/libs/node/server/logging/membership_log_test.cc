#include "logging/membership_log.h"

#include <doctest/doctest.h>

#include "truss/common/testing/memory_logger.h"

using namespace truss;
using namespace truss::server;

namespace {

Member logged_member(std::uint64_t id, std::string name, bool learner = false) {
  return {raft::NodeId(id), {"http://" + id_text(id)}, learner, std::move(name)};
}

struct NamedLog {
  std::string last() const { return output.lines().back(); }

  truss::testing::MemoryLogger output;
  NamingLogger logger{output};
};

}  // namespace

TEST_CASE("naming logger: each known ID gets its name") {
  NamedLog log;
  log.logger.learn(logged_member(0xa1, "one"));
  log.logger.learn(logged_member(0xb2, "two"));
  const auto text = [](const char* value) { return std::string_view(value); };

  log.logger.info("m", {{"peer-id", text("a1")}, {"to", text("b2")}, {"from", text("c3")}});
  CHECK(log.last() == "info: m peer-id=a1 peer-name=one to=b2 to-name=two from=c3");
  log.logger.info("m", {{"voter-ids", std::vector<std::string>{"b2", "c3"}}});
  CHECK(log.last() == "info: m voter-ids=[b2,c3] voter-names=[two,c3]");
  log.logger.info("a1 failed", {{"cause", text("slow link to member b2")}});
  CHECK(log.last() == "info: a1 failed cause=slow link to member b2 member-names=[a1=one,b2=two]");
  log.logger.info("m", {{"hash", text("a1b2")}});
  CHECK(log.last() == "info: m hash=a1b2");
  log.logger.info("m", {{"user", text("a1")}, {"user-name", text("given")}});
  CHECK(log.last() == "info: m user=a1 user-name=given");
}

TEST_CASE("naming logger: a peer URL stands in for a name, and old names are forgotten") {
  NamedLog log;
  const auto line = [&log] {
    log.logger.info("m", {{"to", std::string_view("a1")}});
    return log.last();
  };
  log.logger.learn(logged_member(0xa1, ""));
  CHECK(line() == "info: m to=a1 to-name=http://a1");
  log.logger.learn(logged_member(0xa1, "one"));
  log.logger.learn(logged_member(0xa1, ""));
  CHECK(line() == "info: m to=a1 to-name=one");
  for (std::size_t i = 0; i < NamingLogger::kMaxNames; ++i) {
    log.logger.learn(logged_member(0x1000 + i, "other"));
  }
  CHECK(line() == "info: m to=a1");
}

TEST_CASE("membership log: each difference between two member lists gives one line") {
  using enum MembershipLog::Source;
  NamedLog log;
  MembershipLog membership(log.logger, &log.logger, raft::NodeId(0xa1), "one", ClusterId(7));
  std::vector<Member> members = {logged_member(0xa1, "one")};
  membership.start(false, members, {});
  CHECK(log.output.contains("restarting local member local-member-id=a1 local-member-name=one"));
  CHECK(log.last().starts_with("info: recovered/added member from store"));
  const auto change = [&](MembershipLog::Source source) {
    const std::size_t before = log.output.lines().size();
    membership.record(members, raft::Index(9), source);
    membership.record(members, raft::Index(10), source);
    CHECK(log.output.lines().size() == before + 1);
    return log.last();
  };

  members.push_back(logged_member(0xb2, "", true));
  CHECK(change(kEntry).starts_with("info: added member added-peer-id=b2"));
  CHECK(log.output.contains("added-peer-is-learner=true index=9 source=raft entry"));
  members[1].name = "two";
  CHECK(change(kEntry).starts_with(
      "info: a member has published its name member-id=b2 member-name=two"));
  members[1].is_learner = false;
  CHECK(change(kReplayedEntry).starts_with("info: promote member promoted-member-id=b2"));
  CHECK(log.output.contains("source=replay"));
  members[1].peer_urls = {"http://new"};
  CHECK(change(kEntry).starts_with("info: updated member updated-remote-peer-id=b2"));
  members.pop_back();
  CHECK(change(kSnapshot).starts_with(
      "info: removed member removed-remote-peer-id=b2 removed-remote-peer-name=two"));
}
