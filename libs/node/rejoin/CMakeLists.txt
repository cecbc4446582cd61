truss_library(rejoin
  SOURCES
    src/membership_client.cc
    src/rejoin.cc
  PUBLIC common cluster client net server)
