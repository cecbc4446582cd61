truss_library(proxy
  SOURCES
    src/cluster_proxy.cc
    src/endpoint.cc
    src/gateway.cc
    src/grpc_proxy.cc
    src/http_routes.cc
    src/keep_alives.cc
    src/key_space.cc
    src/kv_proxy.cc
    src/leased_write.cc
    src/member_probes.cc
    src/forwarded_call.cc
    src/range_cache.cc
    src/registry.cc
    src/target_pool.cc
    src/traffic.cc
    src/upstream.cc
    src/shared_watches.cc
    src/upstream_watch_stream.cc
    src/watch_proxy.cc
    src/watch_terms.cc
    src/watch_backlog.cc
  PUBLIC common net
  PRIVATE json api client mvcc proto absl::flat_hash_map)
