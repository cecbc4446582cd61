truss_library(client
  SOURCES src/client.cc src/endpoint.cc
  PUBLIC common net
  PRIVATE proto)
