truss_library(datadir
  SOURCES src/data_dir.cc src/database_owner.cc src/sealed_wal.cc
  PUBLIC common)
