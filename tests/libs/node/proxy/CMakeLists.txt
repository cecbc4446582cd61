# The private headers are on the path: the parts are tested without sockets.
truss_test(proxy
  SOURCES
    key_space_test.cc
    leased_write_test.cc
    range_cache_test.cc
    target_pool_test.cc
    watch_terms_test.cc
    watch_backlog_test.cc
  LINK proxy mvcc proto absl::flat_hash_map)
target_include_directories(tests-proxy PRIVATE ${PROJECT_SOURCE_DIR}/libs/node/proxy/src)

truss_test(proxy_server
  SOURCES gateway_test.cc grpc_proxy_test.cc grpc_proxy_watch_test.cc
  LINK proxy net proto
  LABELS threads)
target_include_directories(tests-proxy_server PRIVATE ${PROJECT_SOURCE_DIR}/libs/node/proxy/src)

truss_test(proxy_model
  SOURCES model_clients.cc model_cluster.cc model_test.cc
  LINK proxy net proto test_support
  LABELS threads)
target_include_directories(tests-proxy_model PRIVATE ${PROJECT_SOURCE_DIR}/libs/node/proxy/src)
