truss_test(extensions
  SOURCES pinned_bytes_test.cc
  LINK extensions)
