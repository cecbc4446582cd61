truss_test(replica
  SOURCES
    power_failure_test.cc
    replica_test.cc
  LINK replica common_testing truss_test_support)

# tests/e2e/cluster/test_counter_example.py runs this program.
truss_command(example-durable-counter SOURCES ${PROJECT_SOURCE_DIR}/examples/durable_counter.cc LINK replica peer bolt)
truss_for_processes(example-durable-counter)
