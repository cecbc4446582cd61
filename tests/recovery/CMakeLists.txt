set(simulated_cluster ../server/peer_cluster.cc ../server/sim_wire.cc ../server/wire_queries.cc)
truss_test(recovery
  SOURCES gradual_removal_test.cc rejoin_test.cc reserving_files_test.cc ${simulated_cluster}
  LINK disk rejoin server wal snap schema bolt common_testing test_support absl::flat_hash_map)
target_include_directories(tests-recovery PRIVATE ${PROJECT_SOURCE_DIR}/tests/server)
