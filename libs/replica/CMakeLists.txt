truss_library(replica
  SOURCES
    src/log_directory.cc
    src/replica.cc
  PUBLIC common raft wal
  PRIVATE snap)
