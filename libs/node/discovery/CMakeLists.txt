truss_library(discovery
  SOURCES
    src/register.cc
    src/srv_cluster.cc
    src/srv_lookup.cc
    src/v2_registry.cc
    src/v3_registry.cc
  PUBLIC common client net
  PRIVATE json)
