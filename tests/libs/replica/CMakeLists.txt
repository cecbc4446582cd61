truss_test(replica
  SOURCES
    power_failure_test.cc
    replica_test.cc
  LINK replica common_testing truss_test_support)
