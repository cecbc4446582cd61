truss_fuzz(wal
  SOURCES wal_fuzz.cc ${CMAKE_SOURCE_DIR}/tests/libs/wal/reference_log.cc
  LINK wal common_testing
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
target_include_directories(fuzz-wal PRIVATE ${CMAKE_SOURCE_DIR}/tests/libs/wal)

truss_fuzz(raftpb
  SOURCES raftpb_fuzz.cc
  LINK raft
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_raftpb)
