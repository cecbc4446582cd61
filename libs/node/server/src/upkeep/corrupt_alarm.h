#pragma once

#include <string>

#include "serve/proposer.h"
#include "truss/apply/log_request.h"

namespace truss::server {

/// Proposes the CORRUPT alarm for `blamed`, which may be kNoNode. The outcome is not reported,
/// because the next comparison proposes the alarm again. Thread: any.
inline void propose_corrupt_alarm(Proposer& proposer, raft::NodeId blamed) {
  const std::string body =
      encode_body(AlarmRequest{AlarmAction::kActivate, {blamed, AlarmType::kCorrupt}});
  proposer.propose(Op::kAlarm, body, [](const Result<ApplyResponse>&) {});
}

}  // namespace truss::server
