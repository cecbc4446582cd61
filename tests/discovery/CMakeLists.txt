truss_test(discovery
  SOURCES resolver_test.cc srv_test.cc
  LINK discovery)
