# The cluster simulator. scripts/simulate runs bin/simulate, and tests-sim_cluster runs the regression seeds.
add_library(truss_simulator STATIC
  administrator.cc
  cluster.cc
  configuration.cc
  disk.cc
  durability_check.cc
  fault_model.cc
  faults.cc
  history_check.cc
  host.cc
  kv_client.cc
  member_process.cc
  membership_check.cc
  model.cc
  network.cc
  promises.cc
  raft_check.cc
  resource_check.cc
  rollback_check.cc
  scheduler.cc
  simulation.cc
  stalling_executor.cc
  trace.cc
  workloads.cc
  ../../libs/store/mvcc/checkpoint_comparison.cc
  disk_queue.cc
  service_check.cc)
truss_resolve(simulated sim_wire common common_testing disk rejoin server snap schema mvcc wal waltool)
target_link_libraries(truss_simulator PUBLIC ${simulated}
  PRIVATE truss_flags absl::btree absl::flat_hash_map absl::inlined_vector)
target_include_directories(truss_simulator PUBLIC ${PROJECT_SOURCE_DIR}/tests
  PRIVATE ${PROJECT_SOURCE_DIR}/libs/node/server/src ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src)
set_target_properties(truss_simulator PROPERTIES TRUSS_SPARED ON)

truss_command(simulate SOURCES campaign.cc main.cc LINK simulator)
if(NOT TRUSS_SANITIZE)
  target_link_libraries(simulate PRIVATE ${JEMALLOC_LIBRARY})
endif()
truss_test(sim_cluster SANITIZED
  SOURCES checks_test.cc simulation_test.cc service_check_test.cc
  LINK simulator test_support)
add_test(NAME sim_planted_bugs_apply COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.py --check)
add_test(NAME sim_output_error
  COMMAND sh -c "\"$0\" --seed 1 --trace > /dev/full; test $? = 2" $<TARGET_FILE:simulate>)
truss_test_needs(sim_planted_bugs_apply)
truss_test_needs(sim_output_error simulate)
