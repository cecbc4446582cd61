truss_fuzz(waltool
  SOURCES waltool_fuzz.cc
  LINK waltool tool wal raft common_testing
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/../wal/corpus
  ROUNDS 1000)
target_include_directories(fuzz-waltool PRIVATE ${CMAKE_SOURCE_DIR}/tests/libs/tools/waltool)

truss_fuzz(undo
  SOURCES undo_fuzz.cc
  LINK waltool common_testing
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_undo)
target_include_directories(fuzz-undo PRIVATE ${CMAKE_SOURCE_DIR}/tests/libs/tools/waltool)
