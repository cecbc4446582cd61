#pragma once

#include <cstdint>
#include <vector>

#include "divergence/isolation.h"
#include "divergence/majority.h"
#include "serve/proposer.h"

namespace truss::server {

/// On the leader, acts on one comparison of the members' data. It tells each member whether it must
/// stop serving or may resume, and raises the CORRUPT alarm if no majority is identical. It keeps
/// no state, so the next comparison repeats whatever has been lost.
///
/// Lives on: upkeep executor.
class DivergenceResponse {
 public:
  DivergenceResponse(ThisMember& member, Isolation& isolation, Proposer& proposer,
                     const Maintenance& maintenance)
      : member_(member), isolation_(isolation), proposer_(proposer), maintenance_(maintenance) {}

  /// `members` were compared at `revision`. Returns whether the data of some member differs, or has
  /// differed until now.
  bool act(const std::vector<MemberData>& members, std::int64_t revision);

 private:
  void tell(const DataReport& report, bool differs, std::int64_t revision);
  void raise_alarm(std::int64_t revision);

  ThisMember& member_;
  Isolation& isolation_;
  Proposer& proposer_;
  const Maintenance& maintenance_;
};

}  // namespace truss::server
