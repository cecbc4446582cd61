truss_library(datadir
  SOURCES src/data_dir.cc
  PUBLIC common)
