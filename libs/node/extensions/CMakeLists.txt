truss_library(extensions
  SOURCES
    src/commit_check.cc
    src/database.cc
    src/divergence.cc
    src/lease_times.cc
    src/lost_commit.cc
    src/lost_entries.cc
    src/slow_watchers.cc
    src/space.cc
  PUBLIC common raft cluster schema lease)
