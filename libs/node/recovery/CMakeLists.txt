truss_library(recovery
  SOURCES
    src/gradual_removal.cc
    src/growth_reserve.cc
    src/membership_client.cc
    src/pinned_directories.cc
    src/posix_volumes.cc
    src/rejoin.cc
    src/reserving_files.cc
    src/small_file_reserve.cc
  PUBLIC common cluster client net server)
