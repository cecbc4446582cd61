truss_library(client
  SOURCES src/client.cc src/endpoint.cc src/error_kind.cc
  PUBLIC common net
  PRIVATE proto)
