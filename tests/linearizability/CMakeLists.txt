# What the process tests of clusters are made of, and the checker's own tests.
add_library(truss_cluster_checker OBJECT history.cc linearizability.cc register_search.cc)
target_link_libraries(truss_cluster_checker PUBLIC truss_common PRIVATE truss_flags)

truss_test(linearizability SOURCES linearizability_test.cc simulated_register.cc
  LINK truss_cluster_checker)

# Processes, links and load; each program's usage stands at its top.
add_library(truss_cluster_processes OBJECT links.cc load.cc members.cc requests.cc
  socket_owner.cc)
target_link_libraries(truss_cluster_processes
  PUBLIC truss_client truss_net truss_test_channels truss_test_servers truss_common PRIVATE truss_flags)

add_executable(truss_cluster_faults faults.cc faults_main.cc)
target_link_libraries(truss_cluster_faults
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

add_executable(truss_cluster_load load_main.cc)
target_link_libraries(truss_cluster_load
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

add_executable(truss_cluster_mix mixture.cc mixture_main.cc)
target_link_libraries(truss_cluster_mix
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

add_executable(truss_kill9 kill9/client.cc kill9/main.cc kill9/writer.cc)
target_link_libraries(truss_kill9 PRIVATE truss_net truss_test_servers truss_common truss_flags)

truss_for_processes(truss_cluster_processes truss_cluster_faults truss_cluster_load truss_cluster_mix truss_kill9)

truss_test(links SOURCES links_test.cc links.cc socket_owner.cc
  LINK tool common LABELS threads)
