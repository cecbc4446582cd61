truss_library(raft
  SOURCES
    src/codec.cc
    src/config.cc
    src/confchange.cc
    src/core.cc
    src/edge.cc
    src/contest.cc
    src/crashed_leader.cc
    src/election.cc
    src/follower.cc
    src/invariants.cc
    src/leader.cc
    src/log.cc
    src/progress.cc
    src/quorum.cc
    src/raw_node.cc
    src/reading.cc
    src/ready.cc
    src/reconfigure.cc
    src/replication.cc
    src/status.cc
    src/storage.cc
    src/term_gate.cc
    src/text.cc
    src/tracker.cc
    src/unstable.cc
  PUBLIC common)

# Its files call each other at every step: let them do so directly, not through the linkage table.
target_link_options(truss_raft PRIVATE $<$<CONFIG:Release>:-Wl,-Bsymbolic-functions>)
