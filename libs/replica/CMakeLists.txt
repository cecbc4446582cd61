truss_library(replica
  SOURCES
    src/log_directory.cc
    src/ready_loop.cc
    src/replica.cc
    src/retained_log.cc
    src/node/apply_queue.cc
    src/node/calls.cc
    src/node/change_decisions.cc
    src/node/change_requests.cc
    src/node/directory.cc
    src/node/node.cc
    src/node/node_loop.cc
    src/node/peer_checks.cc
    src/node/peer_search.cc
    src/node/policy.cc
    src/node/records.cc
    src/node/snapshots.cc
    src/node/submissions.cc
  PUBLIC common raft wal net
  PRIVATE snap peer)
