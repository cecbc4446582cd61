# `proto` stands for an application's own etcd messages, which must link next to the client's.
truss_test(client
  SOURCES client_test.cc coordination_test.cc failover_test.cc misuse_test.cc token_test.cc ../../../bench/subject.cc
          connection_test.cc
  LINK client proto test_support test_servers
  LABELS threads)

# tests/e2e/cluster/test_client_library.py and test_library_hosts.py run these programs.
add_executable(client_driver driver.cc)
add_executable(example-registry ${PROJECT_SOURCE_DIR}/examples/registry.cc)
add_executable(library_host host.cc)
target_link_libraries(library_host PRIVATE truss_peer truss_replica truss_bolt)
foreach(program library_host client_driver example-registry)
  target_link_libraries(${program} PRIVATE truss_client truss_flags)
endforeach()
truss_for_processes(library_host example-registry)
add_dependencies(e2e-programs client_driver)  # Its tests also run under the sanitizers.
