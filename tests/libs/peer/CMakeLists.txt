truss_test(peer
  SOURCES
    address_check_test.cc
    bodies_test.cc
    message_stream_test.cc
    msgapp_stream_test.cc
    peer_urls_test.cc
    probe_test.cc
    request_header_test.cc
    snapshot_chunks_test.cc
    snapshot_envelope_test.cc
    text_test.cc
  LINK peer common_testing truss_test_support)
target_include_directories(tests-peer PRIVATE ${PROJECT_SOURCE_DIR}/libs/peer/src)

truss_test(peer_loopback
  SOURCES
    endpoint_test.cc
    misbehaviour_test.cc
    queries_test.cc
    routes_test.cc
    snapshot_test.cc
    tls_test.cc
    transport_test.cc
  LINK peer tool common_testing truss_test_support OpenSSL::SSL
  LABELS threads)
target_include_directories(tests-peer_loopback PRIVATE ${PROJECT_SOURCE_DIR}/libs/peer/src ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)
