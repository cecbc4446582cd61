truss_fuzz(display
  SOURCES display_fuzz.cc
  LINK display json mvcc tool common protobuf::libprotobuf
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus
  ROUNDS 1000)
target_include_directories(fuzz-display PRIVATE ${CMAKE_SOURCE_DIR}/tests/libs/tools/display)
