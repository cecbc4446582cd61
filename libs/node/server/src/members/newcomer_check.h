#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "state/this_member.h"

namespace truss::server {

/// Probes the peer URLs of a second voter before it is added. Once it is added, nothing commits
/// without it, not even its removal, so a mistyped URL would block all writes.
///
/// A member is started after it has been added, so a refused connection is expected and passes. A
/// host may also be created only afterwards, so a repeated request always passes.
///
/// Thread: any.
class NewcomerCheck {
 public:
  explicit NewcomerCheck(const ThisMember& member) : member_(member) {}

  /// Calls `done` once, possibly inside the call. Errors: kFailedPrecondition, listing each URL and
  /// what is wrong with it.
  void check(const std::vector<std::string>& urls, DoneCallback done);

 private:
  bool needed(const std::vector<std::string>& urls);
  Result<> check_responses(const std::vector<std::string>& urls,
                           const std::vector<Result<PeerMembers>>& answers);

  const ThisMember& member_;
  std::mutex mutex_;  ///< guards those below
  std::vector<std::string> refused_;
  MonoTime refused_at_;
};

}  // namespace truss::server
