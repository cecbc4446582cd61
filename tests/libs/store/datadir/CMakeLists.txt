truss_test(datadir
  SOURCES data_dir_test.cc
  LINK datadir)
