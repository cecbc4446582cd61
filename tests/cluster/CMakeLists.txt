# What the process tests of clusters are made of, and the checker's own tests.
add_library(truss_cluster_checker OBJECT history.cc linearizability.cc register_search.cc)
target_link_libraries(truss_cluster_checker PUBLIC truss_common PRIVATE truss_flags)

truss_test(linearizability SOURCES linearizability_test.cc simulated_register.cc
  LINK truss_cluster_checker)

# Processes, links and load; each program's usage stands at its top.
add_library(truss_cluster_processes OBJECT links.cc load.cc members.cc requests.cc
  socket_owner.cc)
target_link_libraries(truss_cluster_processes
  PUBLIC truss_client truss_net truss_test_channels truss_tool truss_common PRIVATE truss_flags)

add_executable(truss_cluster_faults faults.cc faults_main.cc)
target_link_libraries(truss_cluster_faults
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

add_executable(truss_cluster_load load_main.cc)
target_link_libraries(truss_cluster_load
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

add_executable(truss_cluster_mix mixture.cc mixture_main.cc)
target_link_libraries(truss_cluster_mix
  PRIVATE truss_cluster_processes truss_cluster_checker truss_flags)

truss_for_processes(truss_cluster_processes truss_cluster_faults truss_cluster_load truss_cluster_mix)

truss_test(links SOURCES links_test.cc links.cc socket_owner.cc
  LINK tool common LABELS threads)

# cluster_test(NAME SCRIPT ARGUMENTS...): real processes. They take longest, so they begin first.
function(cluster_test name script)
  add_test(NAME cluster-${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(cluster-${name} PROPERTIES LABELS "${TRUSS_PROCESS_LABELS}" TIMEOUT 900 PROCESSORS 2 COST 200
    ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endfunction()

# The harness against the real thing: what it asks of ours, real etcd does.
cluster_test(faults-real faults.sh real 2)
cluster_test(faults-ours faults.sh ours 8)
cluster_test(netns netns.sh 6)
cluster_test(mixed mixed.sh quick)
cluster_test(rolling rolling.sh)
cluster_test(rolling-secure rolling.sh)
set_property(TEST cluster-rolling-secure APPEND PROPERTY ENVIRONMENT TRUSS_SECURE=1)
cluster_test(corruption corruption.sh)
cluster_test(users users.sh)
cluster_test(entries entries.sh)
cluster_test(agreement agreement.sh)
cluster_test(dead-name dead-name.sh)
cluster_test(descriptors descriptors.sh)
cluster_test(full-disk full-disk.sh)
cluster_test(lost-data lost-data.sh)
cluster_test(versions ../interop/versions/versions.sh quick)
set_tests_properties(cluster-versions PROPERTIES LABELS "interop;long" TIMEOUT 1800)
