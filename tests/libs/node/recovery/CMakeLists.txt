truss_test(recovery
  SOURCES table_test.cc wal_repair_test.cc
  LINK recovery common_testing)
