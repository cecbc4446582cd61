#pragma once

#include "truss/raft/types.h"

/// A Truss leader marks its heartbeats, in a field that etcd ignores. The mark makes two promises:
///
/// - The leader confirms no lease renewal without a quorum, so it can be replaced at any time. An
///   etcd leader confirms renewals until it notices that it has lost its quorum, and relies on its
///   followers to wait for an election timeout.
/// - The leader sends no entries in return for a heartbeat response that has `reject` set.
namespace truss::server {

inline void mark_heartbeat(raft::Message& heartbeat) { heartbeat.log_term = heartbeat.term; }
inline bool is_marked(const raft::Message& heartbeat) {
  return heartbeat.log_term == heartbeat.term;
}

}  // namespace truss::server
