truss_test(wal BUSY
  SOURCES
    artefact_test.cc
    damage_test.cc
    defaults_test.cc
    hole_test.cc
    log_reader_test.cc
    maintenance_test.cc
    record_test.cc
    reference_log.cc
    repair_test.cc
    salvage_test.cc
    wal_test.cc
    write_volume_test.cc
  LINK wal common_testing truss_test_support)

truss_test(wal_crash BUSY
  SOURCES
    crash_test.cc
    fault_test.cc
  LINK wal common_testing truss_test_support)

truss_test(wal_threads
  SOURCES threads_test.cc
  LINK wal common_testing truss_test_support
  LABELS threads)

foreach(test wal wal_crash)
  target_include_directories(tests-${test} PRIVATE ${CMAKE_SOURCE_DIR}/libs/wal/src)
endforeach()
