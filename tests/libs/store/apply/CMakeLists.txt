truss_test(apply
  SOURCES applier_test.cc level_test.cc request_test.cc
  LINK apply common_testing test_support)
