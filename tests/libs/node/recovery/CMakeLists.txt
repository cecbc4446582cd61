truss_test(recovery
  SOURCES table_test.cc
  LINK recovery)
