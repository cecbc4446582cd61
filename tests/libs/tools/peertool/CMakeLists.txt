truss_test(peertool
  SOURCES
    compare_test.cc
    doctor_test.cc
    metrics_text_test.cc
    plot_test.cc
    profile_test.cc
    report_test.cc
    screen_test.cc
    link_test.cc
    path_probe_test.cc
  LINK peertool net peer tool wal truss_test_support)
target_include_directories(tests-peertool PRIVATE ${PROJECT_SOURCE_DIR}/libs/tools/peertool/src)

truss_test(peerbench_rig
  SOURCES
    delay_proxy.cc
    doctor_probes_test.cc
    rig_test.cc
  LINK peertool net truss_test_support
  LABELS threads)
target_include_directories(tests-peerbench_rig PRIVATE ${PROJECT_SOURCE_DIR}/libs/tools/peertool/src)
set_tests_properties(peerbench_rig PROPERTIES COST 90)  # the longest under TSan: first

truss_test(peerbench_delay
  SOURCES
    delay_proxy.cc
    delay_test.cc
  LINK peertool truss_test_support
  LABELS long)  # it judges times
target_include_directories(tests-peerbench_delay PRIVATE ${PROJECT_SOURCE_DIR}/libs/tools/peertool/src)

truss_test(peerbench_freeze
  SOURCES
    delay_proxy.cc
    freeze_test.cc
  LINK peertool truss_test_support
  LABELS long)
target_include_directories(tests-peerbench_freeze PRIVATE ${PROJECT_SOURCE_DIR}/libs/tools/peertool/src)

# These tests judge measured latencies, so they need an idle machine.
set_tests_properties(peerbench_delay peerbench_freeze PROPERTIES RUN_SERIAL ON)
