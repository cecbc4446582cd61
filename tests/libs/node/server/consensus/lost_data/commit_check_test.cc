#include "truss/recovery/commit_check.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <span>
#include <vector>

/// The rules that find a conflict between a message and a committed log, and its cause.
namespace truss::recovery::commit_check_test {

using enum raft::MessageType;
using commit_check::cause_of_conflict;
using commit_check::shows_quorum;

TEST_CASE("lost commit: a log has a conflict with a message exactly if no log can hold both") {
  // Every log of four entries with ascending terms from 2 to 4.
  std::vector<std::vector<raft::Term>> logs;
  for (std::uint64_t n = 0; n < 81; ++n) {
    std::vector<raft::Term> log;
    for (std::uint64_t digits = n; log.size() < 4; digits /= 3) log.emplace_back(2 + digits % 3);
    if (std::ranges::is_sorted(log)) logs.push_back(log);
  }
  for (const auto& own : logs) {
    for (std::uint64_t commit = 1; commit <= 4; ++commit) {
      const commit_check::CommittedLog log{
          {raft::Index(commit), own[commit - 1]},
          [&](raft::Index index) { return own[index.value() - 1]; },
          [](const raft::Entry&) { return false; }};
      for (std::uint64_t n = 0; n < 4 * 3; ++n) {
        raft::Message m;
        m.index = m.snapshot.metadata.index = raft::Index(1 + n % 4);
        m.log_term = m.snapshot.metadata.term = raft::Term(2 + n / 4);
        const bool possible = std::ranges::any_of(logs, [&](const auto& other) {
          return other[n % 4] == m.log_term &&
                 std::ranges::equal(std::span(own).first(commit), std::span(other).first(commit));
        });
        for (const raft::MessageType type : {kApp, kSnap, kHeartbeat}) {
          m.type = type;
          CHECK(commit_check::find_conflict(log, m).has_value() ==
                (!possible && type != kHeartbeat));
        }
        m.type = kApp;
        m.log_term = {};  // etcd sends this for a compacted entry.
        CHECK_FALSE(commit_check::find_conflict(log, m));
      }
    }
  }
}

TEST_CASE("lost commit: only a committed entry of the leader's own term shows its quorum") {
  // The leader of term 3 has four entries, and its own begin at index 3.
  const auto term_at = [](std::uint64_t index) { return raft::Term(index < 3 ? 2 : 3); };
  for (std::uint64_t commit = 1; commit <= 4; ++commit) {
    raft::Message m;
    m.term = raft::Term(3);
    m.commit = m.snapshot.metadata.index = raft::Index(commit);
    m.snapshot.metadata.term = term_at(commit);
    m.type = kSnap;
    CHECK(shows_quorum(m) == (commit >= 3));
    for (std::uint64_t previous = 4; previous >= 1; --previous) {
      m.index = raft::Index(previous);
      m.log_term = term_at(previous);
      m.entries.clear();
      for (std::uint64_t index = previous + 1; index <= 4; ++index) {
        raft::Entry& entry = m.entries.emplace_back();
        entry.index = raft::Index(index);
        entry.term = term_at(index);
      }
      m.type = kApp;
      CHECK(shows_quorum(m) == (commit >= 3 && commit >= previous));
      m.type = kHeartbeat;
      CHECK_FALSE(shows_quorum(m));
    }
    commit_check::Response response{.commit = {m.commit, term_at(commit)}, .leader_term = m.term};
    CHECK_FALSE(shows_quorum(response));
    response.leader = raft::NodeId(1);
    CHECK(shows_quorum(response) == (commit >= 3));
  }
}

TEST_CASE("lost commit: only a restore or a forced start explains a conflict") {
  using enum extensions::LogOrigin;
  using commit_check::Cause;
  for (const auto own : {kOther, kBootstrapped, kChosen}) {
    CHECK(cause_of_conflict(own, own, true) == Cause::kLostCommit);
    CHECK(cause_of_conflict(own, kOther, true) == Cause::kLostCommit);
    CHECK(cause_of_conflict(kOther, own, false) == Cause::kLostCommit);
  }
  CHECK(cause_of_conflict(kBootstrapped, kChosen, true) == Cause::kNotRestored);
  CHECK(cause_of_conflict(kChosen, kBootstrapped, true) == Cause::kFormerCluster);
  CHECK(cause_of_conflict(kChosen, kOther, false) == Cause::kFormerCluster);
}

}  // namespace truss::recovery::commit_check_test
