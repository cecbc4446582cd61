#include "divergence/corruption.h"

#include <algorithm>
#include <map>

namespace truss::server {

void poll_hashes(PeerQueries& queries, const std::vector<Member>& members, ClusterId cluster,
                 std::int64_t revision, Duration timeout,
                 absl::AnyInvocable<void(std::vector<PeerHash>)> done, DecisiveHash decisive) {
  const auto question = [&queries, cluster, revision, timeout](const std::string& url,
                                                               auto answer) {
    queries.hash_kv(url, cluster, revision, timeout, std::move(answer));
  };
  poll_members<PeerHashKv>(members, question, std::move(done), std::move(decisive));
}

DecisiveHash differs_from(const mvcc::HashKv& own) {
  return [own](const Result<PeerHashKv>& answer) {
    return answer && answer->compact_revision == own.compact_revision && answer->hash != own.hash;
  };
}

std::vector<raft::NodeId> differing(const mvcc::HashKv& own, const std::vector<PeerHash>& others) {
  std::vector<raft::NodeId> out;
  for (const PeerHash& other : others) {
    if (differs_from(own)(other.answer)) out.push_back(other.member);
  }
  return out;
}

std::optional<CorruptionVerdict> judge_hashes(raft::NodeId self, const mvcc::HashKv& before,
                                              const mvcc::HashKv& after,
                                              const std::vector<PeerHash>& others) {
  if (before.hash != after.hash && before.current_revision == after.current_revision &&
      before.compact_revision == after.compact_revision) {
    return CorruptionVerdict{self,
                             "the leader computed two different hashes for the same revision"};
  }
  for (const PeerHash& other : others) {
    if (!other.answer) continue;
    const PeerHashKv& hash = *other.answer;
    if (hash.current_revision > after.current_revision) {
      return CorruptionVerdict{other.member,
                               "revision from follower must be less than or equal to leader's: " +
                                   std::to_string(hash.current_revision) + ", leader has " +
                                   std::to_string(after.current_revision)};
    }
    if (hash.compact_revision > after.compact_revision) {
      return CorruptionVerdict{
          other.member, "compact revision from follower must be less than or equal to leader's: " +
                            std::to_string(hash.compact_revision) + ", leader has " +
                            std::to_string(after.compact_revision)};
    }
    if (hash.compact_revision == before.compact_revision && hash.hash != before.hash) {
      return CorruptionVerdict{other.member, "same compact revision then hashes must match: " +
                                                 std::to_string(hash.hash) + ", leader has " +
                                                 std::to_string(before.hash) + ", at revision " +
                                                 std::to_string(before.hash_revision)};
    }
  }
  return std::nullopt;
}

CompactionVerdict judge_compaction(raft::NodeId self, const mvcc::HashKv& own,
                                   const std::vector<PeerHash>& others) {
  CompactionVerdict out;
  std::map<std::uint32_t, std::vector<raft::NodeId>> by_hash = {{own.hash, {self}}};
  for (const PeerHash& other : others) {
    if (!other.answer || other.answer->compact_revision != own.compact_revision) continue;
    ++out.compared;
    by_hash[other.answer->hash].push_back(other.member);
  }
  if (by_hash.size() == 1) return out;
  const std::size_t most = (others.size() + 1) / 2 + 1;
  const auto agreed = std::find_if(by_hash.begin(), by_hash.end(),
                                   [&](const auto& group) { return group.second.size() >= most; });
  if (agreed == by_hash.end()) {
    out.differing = {raft::kNoNode};
    return out;
  }
  by_hash.erase(agreed);
  for (const auto& [hash, members] : by_hash) {
    out.differing.insert(out.differing.end(), members.begin(), members.end());
  }
  return out;
}

}  // namespace truss::server
