set(simulated_cluster ../server/peer_cluster.cc ../server/sim_wire.cc ../server/wire_queries.cc)
truss_test(rejoin
  SOURCES rejoin_test.cc ${simulated_cluster}
  LINK rejoin server wal snap schema bolt common_testing test_support absl::flat_hash_map)
target_include_directories(tests-rejoin PRIVATE ${PROJECT_SOURCE_DIR}/tests/libs/node/server)
