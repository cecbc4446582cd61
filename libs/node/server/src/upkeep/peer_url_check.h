#pragma once

#include <string>
#include <vector>

#include "state/this_member.h"

namespace truss::server {

/// Warns if the peer URLs that the cluster has stored for this member disagree with its flags,
/// which typically happens after the member's address has changed. As in etcd, the stored URLs stay
/// in effect and the member keeps running.
///
/// Advertised URLs are compared only if the operator set them. Listen URLs legitimately differ
/// behind a proxy or NAT, so they cause a warning only if connecting to the stored URLs fails and
/// there is a second sign of a mistake.
///
/// Lives on: upkeep executor. The warning is logged on the thread that completes the last query.
class PeerUrlCheck {
 public:
  /// The reason why the membership is as current as this member can get it.
  enum class State : std::uint8_t { kCaughtUp, kNoLeader };

  explicit PeerUrlCheck(const ThisMember& member) : member_(member) {}

  /// Runs the check, unless it has already run or this member is not in the membership yet.
  void check_once(State state);

 private:
  using Urls = std::vector<std::string>;

  void compare_advertised(const Urls& stored) const;
  void check_listeners(const Urls& stored, State state) const;

  const ThisMember& member_;
  bool checked_ = false;
};

}  // namespace truss::server
