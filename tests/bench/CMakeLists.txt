# Compiled by who runs them; `benches` is all that needs no more than the tests do.
add_custom_target(benches)

# Servers to measure, and load for them.
add_library(truss_bench_load STATIC
  group.cc load.cc open_load.cc requests.cc subject.cc users.cc wire.cc)
target_link_libraries(truss_bench_load PUBLIC truss_client truss_measure truss_net truss_test_channels truss_test_servers truss_flags)

# A program to be run by hand or by tests/bench/run, not a test.
add_executable(truss_bench main.cc report.cc)
target_link_libraries(truss_bench PRIVATE truss_bench_load)
target_compile_definitions(truss_bench PRIVATE RAPIDJSON_NAMESPACE=truss_cereal_json)

# The least that a durable put can cost: no consensus, no tree.
add_executable(truss_floor floor.cc)
target_link_libraries(truss_floor PRIVATE truss_measure truss_flags)

add_executable(truss_wal_bench wal_bench.cc)
target_link_libraries(truss_wal_bench PRIVATE truss_wal truss_flags)

# The store alone: index, put, range, watch fan-out, restore. Run by hand.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(truss_mvcc_bench EXCLUDE_FROM_ALL mvcc_bench.cc)
  target_include_directories(truss_mvcc_bench PRIVATE ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src)
  target_link_libraries(truss_mvcc_bench PRIVATE truss_mvcc truss_bolt truss_schema truss_common
    truss_test_support absl::btree absl::inlined_vector benchmark::benchmark truss_flags)
endif()

add_subdirectory(bolt)
add_subdirectory(million)

# A fresh member's joining. Run by hand.
add_executable(truss_join_bench heartbeat_tap.cc join_main.cc)
target_link_libraries(truss_join_bench PRIVATE truss_cluster_processes truss_cluster_checker truss_bench_load truss_peer
  truss_raft)
target_compile_definitions(truss_join_bench PRIVATE RAPIDJSON_NAMESPACE=truss_cereal_json)
add_dependencies(benches truss_join_bench)
add_subdirectory(snapshots)

# An hour of mixed load and the memory meanwhile. Run by hand.
add_executable(truss_memory_bench memory_main.cc)
target_link_libraries(truss_memory_bench PRIVATE truss_bench_load)
add_dependencies(benches truss_bench truss_bolt_bench truss_bolt_free_pages truss_floor truss_make_db truss_memory_bench truss_wal_bench)
