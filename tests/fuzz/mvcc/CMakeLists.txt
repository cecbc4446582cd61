truss_fuzz(mvcc
  SOURCES mvcc_fuzz.cc
  LINK lease mvcc schema bolt common common_testing
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)

truss_fuzz(mvcc_request
  SOURCES request_fuzz.cc
  LINK mvcc common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_request)

truss_fuzz(mvcc_checkpoint
  SOURCES checkpoint_fuzz.cc
  LINK mvcc common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_checkpoint)
target_include_directories(fuzz-mvcc_checkpoint PRIVATE ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src)
target_link_libraries(fuzz-mvcc_checkpoint PRIVATE absl::btree absl::flat_hash_map absl::inlined_vector)
