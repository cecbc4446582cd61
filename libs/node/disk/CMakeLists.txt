truss_library(disk
  SOURCES
    src/deletion_check.cc
    src/gradual_removal.cc
    src/growth_reserve.cc
    src/pinned_directories.cc
    src/posix_volumes.cc
    src/reserving_files.cc
  PUBLIC common server)
