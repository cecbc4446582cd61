# `proto` stands for an application's own etcd messages, which must link next to the client's.
truss_test(client
  SOURCES client_test.cc coordination_test.cc failover_test.cc misuse_test.cc token_test.cc ../../../bench/subject.cc
  LINK client proto test_support test_servers
  LABELS threads)

# tests/e2e/cluster/test_client_library.py runs these programs.
add_executable(client_driver driver.cc)
add_executable(example-registry ${PROJECT_SOURCE_DIR}/examples/registry.cc)
foreach(program client_driver example-registry)
  target_link_libraries(${program} PRIVATE truss_client truss_flags)
  truss_for_processes(${program})
endforeach()
