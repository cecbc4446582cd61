truss_library(snap
  SOURCES
    src/db_receiver.cc
    src/image.cc
    src/snap_file.cc
    src/snapshotter.cc
    src/state_file.cc
    src/v2_store_read.cc
    src/v2_store_write.cc
  PUBLIC common raft cluster
  PRIVATE json OpenSSL::Crypto)
