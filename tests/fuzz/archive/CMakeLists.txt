truss_fuzz(archive
  SOURCES archive_fuzz.cc
  LINK archive snaptool bolt schema common common_testing
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus
  ROUNDS 1000)
target_include_directories(fuzz-archive PRIVATE ${CMAKE_SOURCE_DIR}/libs/tools/archive/src)
