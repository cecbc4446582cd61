truss_test(api
  SOURCES
    auth_service_test.cc
    drain_round_test.cc
    gateway_json_test.cc
    gateway_timeout_test.cc
    guard_test.cc
    json_message_test.cc
    json_text_test.cc
    kv_codec_test.cc
    kv_service_test.cc
    leader_loss_test.cc
    lease_service_test.cc
    lock_service_test.cc
    maintenance_service_test.cc
    metrics_text_test.cc
    observation_test.cc
    proto_test.cc
    range_stream_test.cc
    random_message.cc
    urls_test.cc
    watch_service_test.cc
    wire_scan_test.cc
    json_pieces_test.cc
    usage_test.cc
    audit_log_test.cc
    read_admission_test.cc
    read_pool_test.cc
    unread_stream_test.cc
  LINK api server mvcc proto net common common_testing OpenSSL::Crypto)
truss_test(api_locks
  SOURCES one_holder_test.cc lock_failure_test.cc withdrawal_scope_test.cc
  LINK server_fixtures api server mvcc proto net common common_testing test_support OpenSSL::Crypto)
target_include_directories(tests-api_locks PRIVATE
  ${CMAKE_SOURCE_DIR}/libs/node/api/src ${CMAKE_SOURCE_DIR}/tests/libs/node/server)
truss_test(api_allocation
  SOURCES allocation_test.cc ../../../support/heap_count.cc
  LINK api server mvcc proto net common common_testing test_support OpenSSL::Crypto)
target_include_directories(tests-api_allocation PRIVATE
  ${CMAKE_SOURCE_DIR}/libs/node/api/src ${CMAKE_SOURCE_DIR}/tests/libs/node/server)
target_include_directories(tests-api PRIVATE
  ${CMAKE_SOURCE_DIR}/libs/node/api/src ${CMAKE_SOURCE_DIR}/tests/libs/node/server ${CMAKE_SOURCE_DIR}/tests/libs/rpc/net)
