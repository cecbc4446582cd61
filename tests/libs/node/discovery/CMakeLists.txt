truss_test(discovery
  SOURCES name_settings_test.cc resolver_test.cc srv_test.cc
  LINK discovery)
target_include_directories(tests-discovery PRIVATE ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)
