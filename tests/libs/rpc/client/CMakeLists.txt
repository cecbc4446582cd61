# Real etcd is started by the load generator's own means.
truss_test(client
  SOURCES client_test.cc token_test.cc ../../../bench/subject.cc
  LINK client test_support test_servers)
