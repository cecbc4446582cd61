find_path(TRUSS_RAPIDJSON_INCLUDE rapidjson/rapidjson.h REQUIRED)

truss_library(cluster
  SOURCES
    src/ids.cc
    src/initial_cluster.cc
    src/member_json.cc
    src/peer_queries.cc
    src/release.cc
    src/membership.cc
  PUBLIC common raft
  PRIVATE OpenSSL::Crypto)
target_include_directories(truss_cluster SYSTEM PRIVATE ${TRUSS_RAPIDJSON_INCLUDE})
