truss_test(common
  SOURCES
    base64_test.cc
    byte_size_test.cc
    coding_test.cc
    error_test.cc
    escapes_test.cc
    fatal_exit_test.cc
    file_system_test.cc
    go_duration_test.cc
    go_sort_test.cc
    join_test.cc
    log_outputs_test.cc
    log_test.cc
    memory_meter_test.cc
    message_test.cc
    parse_number_test.cc
    pem_test.cc
    prefix_end_test.cc
    rename_over_test.cc
    resource_limits_test.cc
    text_file_test.cc
    text_test.cc
    url_test.cc
    values_test.cc
    zeros_test.cc
  LINK common common_testing)

truss_test(common_executor
  SOURCES dispatch_test.cc executor_test.cc log_queue_test.cc
  LINK common
  LABELS threads)
target_include_directories(tests-common_executor PRIVATE ${PROJECT_SOURCE_DIR}/libs/common/src)

truss_test(common_testing
  SOURCES
    sim_crash_test.cc
    sim_file_system_test.cc
    sim_runtime_test.cc
    sweep_test.cc
  LINK common common_testing)
