#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/log.h"
#include "truss/server/naming_logger.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// Logs who this member is, who the other members are, and each change of the member list. The
/// messages and their fields are those of etcd's membership.RaftCluster. It also passes the
/// members' names to the NamingLogger.
///
/// Thread: the one that starts the server, and then the apply executor.
class MembershipLog {
 public:
  /// How a change has reached this member.
  enum class Source : std::uint8_t {
    kEntry,
    kReplayedEntry,  ///< the member had applied the entry before its restart
    kSnapshot,       ///< the leader's snapshot, which may combine several changes
  };

  /// `names` may be null. `name` is the configured name of this member.
  MembershipLog(Logger& logger, NamingLogger* names, raft::NodeId self, const std::string& name,
                ClusterId cluster);

  /// Logs the start. `stored` are the members of the last snapshot, and `fetched` are those of the
  /// cluster that this member is about to join. `fresh` says that the data directory is new.
  void start(bool fresh, const std::vector<Member>& stored, const std::vector<Member>& fetched);
  /// Logs how `members`, the list after log index `index`, differs from the previous list.
  void record(const std::vector<Member>& members, raft::Index index, Source source);

 private:
  void learn_names(const std::vector<Member>& members);
  /// Logs one change, with the ID, the peer URLs and the role of `member` under the given keys.
  void write(std::string_view message, const Member& member, std::string_view id_key,
             std::string_view urls_key, std::string_view learner_key, Logger::Fields origin);

  Logger& logger_;
  NamingLogger* const names_;
  const std::string self_;
  const std::string cluster_;
  std::vector<Member> known_;
};

}  // namespace truss::server
