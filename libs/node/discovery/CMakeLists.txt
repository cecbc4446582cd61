find_path(TRUSS_RAPIDJSON_INCLUDE rapidjson/rapidjson.h REQUIRED)

truss_library(discovery
  SOURCES
    src/register.cc
    src/srv_cluster.cc
    src/srv_lookup.cc
    src/v2_registry.cc
    src/v3_registry.cc
  PUBLIC common client net)
target_include_directories(truss_discovery SYSTEM PRIVATE ${TRUSS_RAPIDJSON_INCLUDE})
