#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "members/this_member.h"

namespace truss::server {

/// Asks at the URLs of a second voter before it is added. From then on nothing is committed without
/// it, not even its removal, so a mistyped URL would end all writes.
///
/// A member is started after it was added: a host that refuses the connection is as it should be.
/// And since a host may come into being only afterwards, a repeated request passes.
///
/// Thread: any.
class NewcomerCheck {
 public:
  explicit NewcomerCheck(const ThisMember& member) : member_(member) {}

  /// Calls `done` once, maybe inside the call. Errors: kFailedPrecondition with what was tried.
  void check(const std::vector<std::string>& urls, DoneCallback done);

 private:
  bool needed(const std::vector<std::string>& urls);
  Result<> judge(const std::vector<std::string>& urls,
                 const std::vector<Result<PeerMembers>>& answers);

  const ThisMember& member_;
  std::mutex mutex_;  ///< guards those below
  std::vector<std::string> refused_;
  MonoTime refused_at_;
};

}  // namespace truss::server
