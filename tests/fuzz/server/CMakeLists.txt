truss_fuzz(database_repair
  SOURCES database_repair_fuzz.cc
  LINK server schema
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
target_include_directories(fuzz-database_repair PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/server/src)

truss_fuzz(lease_times
  SOURCES lease_times_fuzz.cc
  LINK server schema snap
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/lease_times_corpus)
target_include_directories(fuzz-lease_times PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/server/src)
