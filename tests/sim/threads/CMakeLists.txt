# This program replaces functions of the C library, so it contains no other tests.
truss_test(sim_threads SANITIZED
  SOURCES interleaving_test.cc seeded_threads.cc
  LINK common net truss_asio absl::btree absl::flat_hash_map)
target_include_directories(tests-sim_threads PRIVATE ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)
target_link_libraries(tests-sim_threads PRIVATE ${CMAKE_DL_LIBS})
