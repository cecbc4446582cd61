truss_fuzz(replica
  SOURCES replica_fuzz.cc
  LINK replica snap
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
target_include_directories(fuzz-replica PRIVATE ${PROJECT_SOURCE_DIR}/libs/replica/src)
