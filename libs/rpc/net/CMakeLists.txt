find_path(WSLAY_INCLUDE wslay/wslay.h REQUIRED)
find_library(WSLAY_LIBRARY wslay REQUIRED)
add_library(truss_wslay INTERFACE)
target_include_directories(truss_wslay SYSTEM INTERFACE ${WSLAY_INCLUDE})
target_link_libraries(truss_wslay INTERFACE ${WSLAY_LIBRARY})

truss_library(net
  SOURCES
    src/io/asio_impl.cc
    src/io/block_pool.cc
    src/io/socket.cc
    src/grpc/call_state.cc
    src/tls/certificate.cc
    src/tls/certificate_subject.cc
    src/tls/certificate_validity.cc
    src/tls/chain_check.cc
    src/grpc/channel.cc
    src/tls/cipher_suites.cc
    src/io/connection.cc
    src/io/dialer.cc
    src/io/either_stream.cc
    src/grpc/grpc_client_session.cc
    src/grpc/grpc_frame.cc
    src/grpc/grpc_server_dismissal.cc
    src/grpc/grpc_server_reply.cc
    src/grpc/grpc_server_request.cc
    src/grpc/grpc_server_session.cc
    src/grpc/grpc_text.cc
    src/grpc/gzip.cc
    src/http/header_rules.cc
    src/http/http.cc
    src/http/http1_client_session.cc
    src/http/http1_parser.cc
    src/http/http1_server_session.cc
    src/http/http_client.cc
    src/http/http_exchange.cc
    src/http/http_proxy.cc
    src/http/http_routing.cc
    src/http/http_state.cc
    src/http/http_text.cc
    src/http/http_url.cc
    src/http/http2_exchange.cc
    src/http/http2_session.cc
    src/io/io_turns.cc
    src/io/io_thread.cc
    src/io/standby.cc
    src/io/listener.cc
    src/grpc/message_series.cc
    src/grpc/ping_policy.cc
    src/io/protocol_sniffer.cc
    src/http/redirect.cc
    src/io/rejection_log.cc
    src/tls/self_signed.cc
    src/server.cc
    src/http/service_table.cc
    src/grpc/status_fields.cc
    src/io/tcp_relay.cc
    src/tls/tls_context.cc
    src/tls/tls_files.cc
    src/tls/tls_stream.cc
    src/tls/tls_words.cc
    src/tls/tunnel_stream.cc
    src/http/url.cc
    src/http/websocket.cc
    src/http/chunk_lines.cc
    src/dns/address_order.cc
    src/dns/address_records.cc
    src/dns/dns_exchange.cc
    src/dns/dns_question.cc
    src/dns/lookup.cc
    src/dns/name_settings.cc
    src/dns/resolver.cc
    src/http/hpack_field.cc
    src/http/long_headers.cc
    src/io/busy_connections.cc
    src/io/handshake_pool.cc
  PUBLIC common
  PRIVATE truss_asio truss_http_parser PkgConfig::cares PkgConfig::isal PkgConfig::nghttp2 OpenSSL::SSL truss_wslay
    absl::btree absl::flat_hash_map absl::flat_hash_set absl::inlined_vector)
