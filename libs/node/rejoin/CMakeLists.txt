truss_library(rejoin
  SOURCES
    src/after_start.cc
    src/find_cluster.cc
    src/membership_client.cc
    src/own_state.cc
    src/preconditions.cc
    src/rejoin.cc
    src/replace_identity.cc
  PUBLIC common cluster client net server)
