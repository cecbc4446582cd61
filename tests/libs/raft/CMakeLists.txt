truss_test(raft_codec
  SOURCES codec_test.cc
  LINK raft truss_test_support)

add_library(truss_raft_trace_text STATIC trace_text.cc)
target_link_libraries(truss_raft_trace_text PUBLIC truss_raft PRIVATE truss_flags)

add_library(truss_raft_test_support STATIC cluster.cc elections.cc simulation.cc)
target_link_libraries(truss_raft_test_support PUBLIC truss_raft truss_raft_trace_text PRIVATE truss_flags)
truss_test(raft
  SOURCES
    confchange_test.cc
    contest_test.cc
    crashed_leader_test.cc
    edge_test.cc
    election_test.cc
    leading_test.cc
    log_test.cc
    membership_test.cc
    panic_test.cc
    progress_test.cc
    quorum_test.cc
    reading_test.cc
    ready_test.cc
    replication_test.cc
    restart_test.cc
    status_test.cc
    storage_test.cc
    storing_test.cc
    term_gate_test.cc
    voting_test.cc
  LINK raft_test_support)
target_include_directories(tests-raft PRIVATE ${CMAKE_SOURCE_DIR}/libs/raft/src)
truss_test(raft_allocation
  SOURCES allocation_test.cc ../../support/heap_count.cc
  LINK raft test_support)
truss_test(raft_simulation
  SOURCES simulation_test.cc
  LINK raft_test_support test_support)
truss_test(raft_elections
  SOURCES elections_test.cc
  LINK raft_test_support test_support)
add_test(NAME raft_simulation_long COMMAND tests-raft_simulation)
set_tests_properties(raft_simulation_long PROPERTIES
  LABELS long TIMEOUT 1200 ENVIRONMENT "TRUSS_SIM_SEED=1000;TRUSS_SIM_ROUNDS=20000")

# Not a test: raft_elections prints how long clusters are without a leader.
truss_command(raft_elections SOURCES elections_main.cc LINK raft_test_support)

# Not a test: raft_bench prints times; compare on the same machine, as ratios.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  truss_command(raft_bench SOURCES raft_bench.cc LINK raft benchmark::benchmark)
endif()
