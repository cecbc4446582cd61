truss_test(disk
  SOURCES gradual_removal_test.cc reserving_files_test.cc
  LINK disk wal bolt common_testing test_support)
