truss_test(replica
  SOURCES
    policy_test.cc
    power_failure_test.cc
    replica_test.cc
    retained_log_test.cc
  LINK replica snap common_testing truss_test_support)
truss_test(replica_node
  SOURCES
    node_power_failure_test.cc
    node_test.cc
  LINK replica peer tool common_testing truss_test_support
  LABELS threads)
foreach(test replica replica_node)
  target_include_directories(tests-${test} PRIVATE ${PROJECT_SOURCE_DIR}/libs/replica/src)
endforeach()

# tests/e2e/cluster/test_counter_example.py runs this program.
truss_command(example-durable-counter SOURCES ${PROJECT_SOURCE_DIR}/examples/durable_counter.cc LINK replica peer bolt)
truss_for_processes(example-durable-counter)

# tests/e2e/libraries runs these programs, and the first one also under the sanitizers.
truss_command(node-service SOURCES node_service.cc LINK replica bolt)
add_dependencies(e2e-programs node-service)
truss_command(example-job-queue SOURCES ${PROJECT_SOURCE_DIR}/examples/job_queue.cc LINK replica)
truss_command(example-key-value SOURCES ${PROJECT_SOURCE_DIR}/examples/key_value.cc LINK replica bolt)
truss_for_processes(example-job-queue example-key-value)
