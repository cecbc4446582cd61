truss_library(datadir
  SOURCES src/data_dir.cc src/sealed_wal.cc
  PUBLIC common)
