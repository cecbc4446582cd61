# The private headers are on the path: sessions and their tables are tested without sockets.
set(packages absl::btree absl::flat_hash_map absl::flat_hash_set absl::inlined_vector)
truss_test(net SANITIZED
  SOURCES
    chain_check_test.cc
    drain_test.cc
    grpc_frame_test.cc
    grpc_session_life_test.cc
    grpc_session_reply_room_test.cc
    grpc_session_stream_test.cc
    grpc_session_test.cc
    grpc_text_test.cc
    gzip_test.cc
    http1_client_session_test.cc
    http1_parser_test.cc
    http1_session_body_test.cc
    http1_session_test.cc
    http2_web_test.cc
    http_url_test.cc
    long_headers_test.cc
    malformed_call_test.cc
    malformed_test.cc
    memory_account_test.cc
    memory_policy_test.cc
    receive_buffers_test.cc
    redirect_test.cc
    tls_stream_test.cc
    websocket_test.cc
  LINK net common_testing truss_asio truss_test_support PkgConfig::nghttp2 OpenSSL::SSL ${packages})
target_include_directories(tests-net PRIVATE ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)

truss_test(net_allocation SANITIZED
  SOURCES allocation_test.cc ../../../support/heap_count.cc
  LINK net truss_test_support PkgConfig::nghttp2 ${packages})
target_include_directories(tests-net_allocation PRIVATE ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)

truss_test(net_server SANITIZED
  SOURCES
    http_client_end_test.cc
    http_client_test.cc
    http_proxy_test.cc
    http_upload_test.cc
    io_thread_test.cc
    io_turn_test.cc
    server_http_test.cc
    server_life_test.cc
    server_test.cc
    tls_server_test.cc
    handshake_pool_test.cc
    handshake_timeouts_test.cc
    trust_store_test.cc
  LINK net common_testing truss_asio truss_test_support OpenSSL::SSL ${packages}
  LABELS threads)
target_include_directories(tests-net_server PRIVATE ${PROJECT_SOURCE_DIR}/libs/rpc/net/src)

add_executable(net-echo-server echo_server.cc)
target_link_libraries(net-echo-server PRIVATE truss_net truss_flags)

add_executable(net-http-speed http_speed.cc)
target_link_libraries(net-http-speed PRIVATE truss_net truss_flags)
